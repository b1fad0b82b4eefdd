//! Lists that take several pages, and one check of a large cluster.
//!
//! `QUORATE_NODES=1000` sets the number of its nodes; with `--nocapture` the test prints how long each part takes.

use super::*;
use crate::api::Scope;
use crate::fake::{FakeApi, TestPki, control_plane, manifest, serve_api};
use flate2::{Compression, write::GzEncoder};
use quorate_manifest::manifest::Manifest;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::random::mix;
use quorate_model::resource::ResourceId;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_reconcile::engine::Preview;
use serde_json::{Value, json};
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

const PODS_OF_NODE: usize = 50;
const PODS_OF_WORKLOAD: usize = 25;

fn addresses() -> [(ResourceId, Ipv4Addr); 1] {
    [(control_plane(1), Ipv4Addr::new(192, 0, 2, 1))]
}

/// A pod of about 8 kB, with words in capitals for what differs between pods.
fn pod_pattern() -> String {
    let variable =
        |at| json!({"name": format!("SETTING_{at}"), "value": format!("value-{at}-of-appAPP")});
    let field = |at| {
        (
            format!("k:{{\"name\":\"SETTING_{at}\"}}"),
            json!({".": {}, "f:name": {}, "f:value": {}}),
        )
    };
    let condition = |kind| json!({"type": kind, "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"});
    let toleration = |key| json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300});
    let fields = Value::from_iter((0..55).map(field));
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
                            "env": Value::from_iter((0..55).map(variable)),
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

/// Fills the server with nodes, pods, and a budget for each workload. That of `app0` lets no pod go.
fn fill(api: &FakeApi, nodes: usize) {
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
    let pods = nodes * PODS_OF_NODE;
    for app in 0..pods / PODS_OF_WORKLOAD {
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
    let (pattern, size) = (pod_pattern(), PAGE_OBJECTS as usize);
    let pod = |at: usize| {
        let pod = pattern.replace("APP", &(at / PODS_OF_WORKLOAD).to_string());
        let pod = pod.replace("NODE", &(at % nodes + 1).to_string());
        pod.replace("UID", &format!("{:016x}", mix(at as u64)))
    };
    let page = |number: usize| {
        let end = pods.min((number + 1) * size);
        let next = match end < pods {
            true => (number + 1).to_string(),
            false => String::new(),
        };
        let items = Vec::from_iter((number * size..end).map(pod)).join(",");
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        let json = format!(r#"{{"metadata": {{"continue": "{next}"}}, "items": [{items}]}}"#);
        gzip.write_all(json.as_bytes()).unwrap();
        gzip.finish().unwrap()
    };
    let pages: Vec<_> = (0..pods.div_ceil(size)).map(page).collect();
    let sent: usize = pages.iter().map(Vec::len).sum();
    println!(
        "{pods} pods: {} MB of JSON, {} MB compressed",
        pods * pod(0).len() / 1_000_000,
        sent / 1_000_000
    );
    api.store.lock().unwrap().pod_pages = pages;
}

/// A manifest whose workers have this size.
fn with_workers(size: &Value) -> Arc<Manifest> {
    let pool = |name: &str, role: &str| json!({"name": name, "provider": "htz", "region": "fsn1", "machineType": "cx33", "image": "u", "roles": [role]});
    let mut pools = [pool("cp", "control-plane"), pool("w", "worker")];
    pools[0]["count"] = json!(1);
    crate::fake::merge(&mut pools[1], size);
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"kubernetes": {"version": "1.35.2"}, "providers": [{"name": "htz", "type": "hetzner"}], "nodePools": pools},
    });
    Arc::new(serde_json::from_value(manifest).unwrap())
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn check_of_a_large_cluster_sees_all_pods() {
    if !TestPki::is_available() {
        return;
    }
    let nodes = std::env::var("QUORATE_NODES").map_or(30, |it| it.parse().unwrap());
    let (api, access) = serve_api(Manifest::clone(&manifest())).await;
    fill(&api, nodes);
    let begun = Instant::now();
    let view = access
        .kubernetes(&addresses(), Scope::WithPods)
        .await
        .unwrap();
    println!("observation: {:.1?}", begun.elapsed());
    assert_eq!(view.nodes.len(), nodes);
    assert!(
        view.nodes
            .iter()
            .all(|node| node.pods as usize == PODS_OF_NODE)
    );
    let blocked = view.nodes.iter().filter(|node| !node.budgets.is_empty());
    assert_eq!(blocked.count(), PODS_OF_WORKLOAD);

    let fixed = with_workers(&json!({"count": nodes}));
    let topology = Topology::resolve(&fixed, &TopologyInputs::default()).unwrap();
    let mut observed = Observation::as_desired(&Desired::of(Arc::new(topology)));
    let cluster = observed.cluster.as_mut().unwrap().as_mut().unwrap();
    cluster.nodes.retain(|node| node.control_plane);
    cluster.nodes.extend(view.nodes);
    cluster.pods = view.pods.map(Box::new);
    let scaled = with_workers(&json!({"autoscale": {"min": 1, "max": nodes}}));
    let begun = Instant::now();
    let preview = Preview::of(&scaled, &observed).unwrap();
    println!("autoscaler, plan and check: {:.1?}", begun.elapsed());
    assert!(preview.plan.is_empty());
    let kept = &preview.scaling.kept;
    assert!(
        !kept.is_empty() && kept.iter().all(|it| it.why.contains("default/app0")),
        "{kept:?}"
    );
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn list_has_all_its_pages_or_fails() {
    if !TestPki::is_available() {
        return;
    }
    let (api, access) = serve_api(Manifest::clone(&manifest())).await;
    let client = access.api(&addresses()).await.unwrap();
    for number in 0..=PAGE_OBJECTS {
        api.node(&format!("other-{number}"), "10.88.0.4", json!({}));
    }
    assert_eq!(
        Pages::nodes(&client).await.unwrap().len(),
        PAGE_OBJECTS as usize + 1
    );

    fill(&api, 11);
    let pods = || Pages::pods(&client, ListParams::default());
    api.store.lock().unwrap().pod_pages.truncate(1);
    assert_eq!(
        pods().await.unwrap_err().class,
        ErrorClass::Retryable,
        "its token has expired"
    );
    let first = api.store.lock().unwrap().pod_pages[0].clone();
    api.store.lock().unwrap().pod_pages.push(first);
    assert!(
        pods()
            .await
            .unwrap_err()
            .detail
            .contains("returned the same page twice")
    );
    api.store.lock().unwrap().pod_pages[0].truncate(1_000);
    assert_eq!(pods().await.unwrap_err().class, ErrorClass::Invalid);
}
