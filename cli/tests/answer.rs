//! Tests the analysis of an existing cluster: the result for each workload in every format, the baseline, and metrics.

mod baseline;
mod formats;

use crate::harness::{WorkDir, assert_has};
use serde_json::{Value, json};

const ZONE: &str = "topology.kubernetes.io/zone";

/// Flags that write every report of `quorate chaos`, each to a file named after its flag.
const REPORTS: &str =
    "--json json --md md --junit junit --sarif sarif --html html --metrics metrics";

/// A Node whose zone is the first letter of its name.
fn node(name: &str, cpu: u32) -> Value {
    json!({"apiVersion": "v1", "kind": "Node",
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, ZONE: &name[..1]}},
        "status": {"allocatable": {"cpu": cpu.to_string(), "memory": "64Gi", "pods": "110"},
            "conditions": [{"type": "Ready", "status": "True"}]}})
}

/// A pod of the Deployment `shop/APP` that requests one core.
fn pod(app: &str, node: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": format!("{app}-5d9-{node}"), "namespace": "shop",
            "labels": {"app": app, "pod-template-hash": "5d9"},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{app}-5d9"), "controller": true}]},
        "spec": {"nodeName": node, "containers": [{"name": "c", "resources": {"requests": {"cpu": "1"}}}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}})
}

/// A pod that can run only in the zone of its node.
fn pinned(app: &str, node: &str) -> Value {
    let mut pod = pod(app, node);
    pod["spec"]["nodeSelector"] = json!({ZONE: &node[..1]});
    pod
}

fn deployments(objects: &[Value]) -> Vec<Value> {
    let pods: Vec<&Value> = objects.iter().filter(|it| it["kind"] == "Pod").collect();
    let app = |pod: &Value| pod["metadata"]["labels"]["app"].clone();
    let all = pods.chunk_by(|one, next| app(one) == app(next)).map(|pods| {
        let (labels, mut spec) = (json!({"app": app(pods[0])}), pods[0]["spec"].clone());
        spec.as_object_mut().unwrap().remove("nodeName");
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": labels["app"], "namespace": "shop"},
            "spec": {"replicas": pods.len(), "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": spec}}})
    });
    all.collect()
}

fn widget() -> Value {
    json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w", "namespace": "shop"}})
}

/// Three nodes in three zones, followed by `objects`.
fn cluster(objects: &[Value]) -> Vec<Value> {
    [&["a1", "b1", "c1"].map(|name| node(name, 16)), objects].concat()
}

/// Returns a temporary directory that contains the file `dump`.
fn dir_with_dump(objects: &[Value]) -> WorkDir {
    let dir = WorkDir::new();
    write_dump(&dir, objects);
    dir
}

/// Writes `dump`, adding the pods' Deployments and the objects that show that a dump covers the whole cluster.
fn write_dump(dir: &WorkDir, objects: &[Value]) {
    let rest = [
        json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration", "metadata": {"name": "none"}}),
        json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": "v1.apps"}}),
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "done", "namespace": "kube-system"}, "status": {"phase": "Succeeded"}}),
    ];
    let items = [objects, &deployments(objects), &rest].concat();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    dir.write("dump", &format!("{list:#}"));
}

fn sarif_results(dir: &WorkDir) -> Vec<Value> {
    let sarif = dir.json("sarif");
    sarif["runs"][0]["results"].as_array().unwrap().clone()
}

#[test]
fn advice_to_state_that_there_are_no_webhooks_helps() {
    let mut agent = pod("agent", "b1");
    agent["metadata"]["namespace"] = "kube-system".into();
    let dir = dir_with_dump(&[]);
    let bundle = json!(cluster(&[pod("web", "a1"), agent]));
    dir.write("dump", &bundle.to_string());
    assert_has(&dir.run("chaos dump", 3), "pass `--no-webhooks`");
    dir.run("chaos dump --no-webhooks", 0);
}
