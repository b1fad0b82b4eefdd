//! Fills the API server with the nodes and pods of a large cluster.

use crate::FakeApi;
use flate2::{Compression, write::GzEncoder};
use quorate_model::random::mix;
use serde_json::{Value, json};
use std::io::Write as _;

/// How many pods [`fill`] puts on each node.
pub const PODS_PER_NODE: usize = 50;
/// How many pods belong to one workload, and share its PodDisruptionBudget.
pub const PODS_PER_WORKLOAD: usize = 25;
/// The page size that kubectl and the cluster adapter request.
const PAGE_SIZE: usize = 500;

/// Returns a template for a pod of about 8 kB. `APP`, `NODE` and `UID` are placeholders that [`fill`] replaces.
fn pod_template() -> String {
    let env_var = |index| json!({"name": format!("SETTING_{index}"), "value": format!("value-{index}-of-appAPP")});
    let managed_field = |index| {
        (
            format!("k:{{\"name\":\"SETTING_{index}\"}}"),
            json!({".": {}, "f:name": {}, "f:value": {}}),
        )
    };
    let condition = |kind| json!({"type": kind, "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"});
    let toleration = |key| json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300});
    let fields = Value::from_iter((0..55).map(managed_field));
    let conditions = ["Initialized", "Ready", "ContainersReady", "PodScheduled"].map(condition);
    let tolerations = [
        "node.kubernetes.io/not-ready",
        "node.kubernetes.io/unreachable",
    ]
    .map(toleration);
    json!({
        "metadata": {
            "name": "appAPP-7d9-UID", "namespace": "default", "uid": "UID-UID",
            "labels": {"app": "appAPP", "pod-template-hash": "7d9"},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "appAPP-7d9",
                                 "uid": "APP", "controller": true}],
            "managedFields": [{"manager": "kube-controller-manager", "fieldsV1": {"f:env": fields}}],
        },
        "spec": {
            "nodeName": "shop-w-NODE", "priority": 0, "tolerations": tolerations,
            "containers": [{"name": "app", "image": "registry.example.com/appAPP:1",
                            "env": Value::from_iter((0..55).map(env_var)),
                            "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}}}],
            "volumes": [{"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}],
        },
        "status": {
            "phase": "Running", "conditions": conditions,
            "containerStatuses": [{"name": "app", "ready": true, "restartCount": 0, "image": "appAPP:1",
                                   "imageID": "sha256:APP", "containerID": "containerd://UIDUIDUIDUID"}],
        },
    })
    .to_string()
}

/// Fills the server with nodes, pods, and a PodDisruptionBudget per workload. The budget of `app0` allows no eviction.
pub fn fill(api: &FakeApi, nodes: usize) {
    for node in 1..=nodes {
        let (name, path) = (
            format!("shop-w-{node}"),
            format!("/api/v1/nodes/shop-w-{node}"),
        );
        api.node(&name, "10.88.0.4", json!({"kubernetes.io/hostname": name}));
        let mut object = api.get(&path).unwrap();
        object["status"]["allocatable"]["pods"] = json!("110");
        api.put(&path, object);
    }
    let pods = nodes * PODS_PER_NODE;
    for app in 0..pods / PODS_PER_WORKLOAD {
        let budget = json!({
            "metadata": {"name": format!("app{app}"), "namespace": "default"},
            "spec": {"selector": {"matchLabels": {"app": format!("app{app}")}}},
            "status": {"disruptionsAllowed": app.min(1), "currentHealthy": 25, "desiredHealthy": 24, "expectedPods": 25},
        });
        api.put(
            &format!("/apis/policy/v1/namespaces/default/poddisruptionbudgets/app{app}"),
            budget,
        );
    }
    let (template, page_size) = (pod_template(), PAGE_SIZE);
    let pod = |index: usize| {
        let pod = template.replace("APP", &(index / PODS_PER_WORKLOAD).to_string());
        let pod = pod.replace("NODE", &(index % nodes + 1).to_string());
        pod.replace("UID", &format!("{:016x}", mix(index as u64)))
    };
    let page = |number: usize| {
        let end = pods.min((number + 1) * page_size);
        let continue_token = if end < pods {
            (number + 1).to_string()
        } else {
            String::new()
        };
        let items = Vec::from_iter((number * page_size..end).map(pod)).join(",");
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        let json =
            format!(r#"{{"metadata": {{"continue": "{continue_token}"}}, "items": [{items}]}}"#);
        gzip.write_all(json.as_bytes()).unwrap();
        gzip.finish().unwrap()
    };
    let pages: Vec<_> = (0..pods.div_ceil(page_size)).map(page).collect();
    let compressed_bytes: usize = pages.iter().map(Vec::len).sum();
    println!(
        "{pods} pods: {} MB of JSON, {} MB compressed",
        pods * pod(0).len() / 1_000_000,
        compressed_bytes / 1_000_000
    );
    api.store.lock().unwrap().pod_pages = pages;
}
