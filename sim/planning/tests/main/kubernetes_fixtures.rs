//! Kubernetes objects, and designs that import them. Each workload is in a namespace with the workload's name.

use crate::common::{design_of, manifest_with};
use quorate_kubernetes::{ObjectFile, import};
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::Manifest;
use quorate_planning::design::Design;
use serde_json::{Value, json};

pub(super) fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "spec": spec,
        "metadata": {"name": name, "namespace": name}})
}

pub(super) fn selector(name: &str) -> Value {
    json!({"matchLabels": {"app": name}})
}

/// A Deployment, StatefulSet or DaemonSet.
pub(super) fn controller(kind: &str, name: &str, replicas: u64, cpu: &str) -> Value {
    let container = json!({"name": name, "image": "app", "resources": {"requests": {"cpu": cpu}}});
    let mut spec = json!({"selector": selector(name), "template": {
        "metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}});
    if kind != "DaemonSet" {
        spec["replicas"] = replicas.into();
    }
    object("apps/v1", kind, name, &spec)
}

/// A webhook for the pods of these workloads, and its Service, which selects the workload `policy`.
pub(super) fn webhook(failure_policy: &str, admitted: &[&str]) -> [Value; 2] {
    let service = json!({"selector": {"app": "policy"}, "ports": [{"port": 443}]});
    let webhook = json!({"name": "policy.example.com", "failurePolicy": failure_policy,
        "clientConfig": {"service": {"name": "policy", "namespace": "policy"}},
        "objectSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": admitted}]},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]});
    [
        object("v1", "Service", "policy", &service),
        webhook_configuration("Validating", &[webhook]),
    ]
}

pub(super) fn webhook_configuration(kind: &str, webhooks: &[Value]) -> Value {
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": format!("{kind}WebhookConfiguration"),
        "metadata": {"name": "policy"}, "webhooks": webhooks})
}

/// A pool of workers with four cores, in an account that is named after the pool.
pub(super) fn pool(name: &str, zone: &str, count: u64) -> Value {
    json!({"name": name, "provider": name, "region": "us-east-1", "zone": format!("us-east-1{zone}"),
        "machineType": "m6i.xlarge", "image": "debian-12", "count": count, "roles": ["worker"]})
}

/// Adds the workloads of one object, or of a list of objects, to a manifest.
pub(super) fn import_objects(manifest: &mut Manifest, objects: &Value) -> Vec<Finding> {
    let text = objects.to_string();
    let file = ObjectFile {
        name: "objects.json",
        namespace: None,
        bytes: text.as_bytes(),
    };
    import(manifest, &[file])
}

/// A design with these pools and objects, and a control plane node in a separate zone.
pub(super) fn design_with(workers: &[Value], objects: &[Value]) -> Design {
    let mut pools = [&[pool("control", "f", 1)], workers].concat();
    pools[0]["roles"] = json!(["control-plane"]);
    let providers = pools
        .iter()
        .map(|it| json!({"name": it["name"], "type": "aws"}));
    let providers: Vec<Value> = providers.collect();
    let kubernetes = json!({"version": "1.35.2", "etcd": {"heartbeat": "300ms"}});
    let spec = json!({"kubernetes": kubernetes, "providers": providers, "nodePools": pools});
    let mut manifest = manifest_with(&spec);
    let findings = import_objects(&mut manifest, &json!(objects));
    assert!(
        findings.iter().all(|it| it.severity != Severity::Error),
        "{findings:#?}"
    );
    design_of(manifest)
}
