//! Finds one object's ties to the old cloud, with rules for each kind.

use super::addresses;
use super::fields::{Search, entries, text, volume_source};
use super::found::{self, Condition, ObjectFindings};
use super::vendors::{self, is_vendor_name, matches_any};
use crate::cursor::items;
use crate::kind::group;
use serde_json::Value;

/// The built-in kinds that can have ties.
pub(super) const KINDS: &str = "Pod Deployment ReplicaSet ReplicationController StatefulSet DaemonSet Job CronJob \
    Service PersistentVolume PersistentVolumeClaim StorageClass ServiceAccount ConfigMap Ingress IngressClass \
    Gateway GatewayClass";

/// Objects that describe the old cluster itself.
const CLUSTER_OBJECTS: [&str; 6] = [
    "ConfigMap kube-public/cluster-info",
    "ConfigMap kube-system/cluster-autoscaler-status",
    "ConfigMap kube-system/kube-proxy",
    "ConfigMap kube-system/kubeadm-config",
    "ConfigMap kube-system/kubelet-config",
    "Service default/kubernetes",
];

/// The name of a kind, with its API group unless it belongs to Kubernetes.
pub(super) fn kind_name(api_version: &str, kind: &str) -> String {
    match group(api_version) {
        group if vendors::is_third_party_group(group) => format!("{kind}.{group}"),
        _ => kind.to_owned(),
    }
}

fn title(kind: &str, namespace: &str, name: &str) -> String {
    match namespace {
        "" => format!("{kind} {name}"),
        _ => format!("{kind} {namespace}/{name}"),
    }
}

/// Returns an object's `Kind namespace/name` and its findings, unless the object only describes the old cluster.
pub(super) fn scan(kind: &str, object: &Value) -> Option<(String, ObjectFindings)> {
    let (metadata, spec) = (&object["metadata"], &object["spec"]);
    let namespace = text(&metadata["namespace"]);
    let name = metadata.get("name").unwrap_or(&metadata["generateName"]);
    let object_title = title(kind, namespace, text(name));
    let owner = items(&metadata["ownerReferences"]).find(|it| it["controller"] == true);
    let owner_kind = owner
        .map(|it| kind_name(text(&it["apiVersion"]), text(&it["kind"])))
        .unwrap_or_default();
    let is_node_owned = owner_kind == "Node";
    if CLUSTER_OBJECTS.contains(&object_title.as_str())
        || (is_node_owned
            && (namespace.is_empty() || matches_any(vendors::PLATFORM_NAMESPACES, namespace)))
    {
        return None;
    }
    let mut out = ObjectFindings::default();
    if is_node_owned && kind == "Pod" {
        out.add(found::STATIC_POD, "static pod".to_owned());
    } else if matches!(kind, "Pod" | "ReplicaSet" | "Job") {
        out.owner = owner.map(|it| title(&owner_kind, namespace, text(&it["name"])));
    }
    let pod = spec.pointer("/template/spec").unwrap_or(spec);
    let is_old_revision = out.owner.is_some() && spec["replicas"] == 0;
    if matches_any(vendors::PLATFORM_NAMESPACES, namespace)
        && has_image(pod, vendors::PLATFORM_IMAGES)
    {
        out.add(found::COMPONENT, "runs an image of the platform".to_owned());
    } else if !is_old_revision {
        out.runs_twice =
            runs_twice(kind, object, pod).filter(|_| kind != "Job" || !owner_kind.contains("Job"));
        let mut search = Search {
            is_pod: kind == "Pod",
            is_daemon: kind == "DaemonSet" || owner_kind == "DaemonSet",
            out: &mut out,
        };
        search.scan_settings(&metadata["labels"]);
        search.scan_settings(&metadata["annotations"]);
        scan_content(kind, object, &mut search);
    }
    Some((object_title, out))
}

fn scan_content(kind: &str, object: &Value, search: &mut Search<'_>) {
    let spec = &object["spec"];
    let group = kind.split_once('.').map_or("", |it| it.1);
    match kind {
        "Service" => scan_service(spec, search.out),
        "PersistentVolume" => search.out.add(found::DATA, describe_volume(spec)),
        "PersistentVolumeClaim" => {
            if let Some(name) = spec["volumeName"].as_str().filter(|it| !it.is_empty()) {
                let volume = format!("PersistentVolume {name}");
                let detail = format!(
                    "{} on {volume}",
                    describe_size(&spec["resources"]["requests"])
                );
                search
                    .out
                    .ties
                    .insert((found::DATA, detail, Condition::Missing(volume)));
            }
            search.scan_field("spec", spec);
        }
        "StorageClass" => {
            let provisioner = text(&object["provisioner"]);
            if !matches_any(vendors::PORTABLE_PROVISIONERS, provisioner) {
                search
                    .out
                    .add(found::STORAGE_CLASS, format!("provisioner {provisioner}"));
            }
        }
        "IngressClass" | "GatewayClass" => {
            let name = text(spec.get("controller").unwrap_or(&spec["controllerName"]));
            if is_vendor_name(name) || matches_any("azure/* k8s.io/ingress-gce", name) {
                search.out.add(found::INGRESS, format!("controller {name}"));
            }
        }
        "ConfigMap" => {
            for (key, value) in entries(&object["data"]) {
                addresses::scan(key, text(value), search.out);
            }
        }
        _ if matches_any(vendors::PROVISIONING_GROUPS, group) => {
            search
                .out
                .add(found::PROVISIONED, "manages a cloud resource".to_owned());
        }
        _ if is_vendor_name(group) => search.out.add(
            found::RESOURCE,
            "custom resource of the platform".to_owned(),
        ),
        _ => search.scan_field("spec", spec),
    }
}

fn describe_size(resources: &Value) -> String {
    match &resources["storage"] {
        Value::Number(bytes) => format!("{bytes} bytes"),
        other => other.as_str().unwrap_or("data").to_owned(),
    }
}

fn describe_volume(spec: &Value) -> String {
    let source = volume_source(spec).unwrap_or_else(|| "unknown storage".to_owned());
    let claim = &spec["claimRef"];
    let claim_title = match text(&claim["name"]) {
        "" => "no claim".to_owned(),
        name => title("claim", text(&claim["namespace"]), name),
    };
    format!(
        "{} on {source} ({claim_title})",
        describe_size(&spec["capacity"])
    )
}

fn scan_service(spec: &Value, out: &mut ObjectFindings) {
    if spec["type"] == "ExternalName" {
        return addresses::scan("externalName", text(&spec["externalName"]), out);
    }
    if matches!(text(&spec["type"]), "LoadBalancer" | "NodePort") {
        let advice = if spec["type"] == "NodePort" {
            found::NODE_PORT
        } else {
            found::LB_ADDRESS
        };
        out.add(advice, format!("type {}", text(&spec["type"])));
    }
    for field in ["loadBalancerClass", "loadBalancerIP", "externalIPs"] {
        let values = items(&spec[field]).chain([&spec[field]]).map(text);
        for value in values.filter(|it| !it.is_empty()) {
            out.add(found::LB_SETTING, format!("{field} {value}"));
        }
    }
    if entries(&spec["selector"]).next().is_none() {
        out.add(found::ENDPOINTS, "no selector".to_owned());
    }
}

fn has_image(pod: &Value, patterns: &str) -> bool {
    items(&pod["containers"]).any(|it| matches_any(patterns, text(&it["image"])))
}

fn runs_twice(kind: &str, object: &Value, pod: &Value) -> Option<(String, &'static str)> {
    const RUN_IN_ONE_CLUSTER: &str =
        "Run it in one cluster at a time, unless two instances can share the work.";
    let spec = &object["spec"];
    match kind {
        _ if spec["suspend"] == true => None,
        "CronJob" | "CronWorkflow.argoproj.io" => Some((
            format!(
                "schedule {}",
                text(spec.get("schedule").unwrap_or(&spec["schedules"][0]))
            ),
            "Create it with `suspend: true`, and resume it after you have suspended it in the old cluster.",
        )),
        "Job" => Some((
            "starts again when it is created".to_owned(),
            "Leave it out of the new cluster, unless it is safe to repeat.",
        )),
        "ScaledObject.keda.sh" | "ScaledJob.keda.sh" => {
            let mut types = items(&spec["triggers"]).map(|it| text(&it["type"]));
            let source = types.find(|it| !matches_any("cpu memory cron prometheus", it))?;
            Some((format!("scales a consumer of {source}"), RUN_IN_ONE_CLUSTER))
        }
        "Schedule.velero.io" | "ScheduledBackup.postgresql.cnpg.io" => Some((
            "writes backups".to_owned(),
            "Give each cluster its own backup location.",
        )),
        _ if has_image(pod, "*/external-dns */external-dns:* */external-dns@*") => Some((
            "changes DNS records".to_owned(),
            "Stop it before you point DNS records to the new load balancers, or it can change them back.",
        )),
        _ => None,
    }
}
