use crate::ClusterAccess;
use crate::fake::{addresses, assert_contains, assert_error, serve_api_with_etcd};
use quorate_fake_cluster::{FakeApi, FakeRunner, TestEtcd, call, control_plane};
use quorate_model::call::{ApiError, Call, ErrorClass, Reply, Verb};
use quorate_model::resource::ResourceId;
use serde_json::{Value, json};

const NODE: &str = "/api/v1/nodes/shop-w-1";

/// A control plane node with real etcd, an API server with one worker, and a call to drain that worker.
async fn start_lab() -> (
    TestEtcd,
    FakeApi,
    ClusterAccess<FakeRunner>,
    Call,
    ResourceId,
) {
    let (etcd, api, access) = serve_api_with_etcd().await;
    api.node("shop-w-1", "10.88.0.4", json!({}));
    let worker = ResourceId::new("shop/w/1");
    let call = call(Verb::Drain, &worker, &[control_plane(1)]);
    (etcd, api, access, call, worker)
}

/// Sets the labels of a node, which are given as pairs of a key and a value.
async fn label(
    access: &ClusterAccess<FakeRunner>,
    machine: &ResourceId,
    labels: Value,
) -> Result<(), ApiError> {
    let metadata = serde_json::from_value(json!({"labels": labels, "taints": []})).unwrap();
    access.label(&addresses(), machine, &metadata).await
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn drain_evicts_pods_in_rounds() {
    if !TestEtcd::is_available() {
        return;
    }
    for old in [false, true] {
        let (_etcd, api, access, call, worker) = start_lab().await;
        api.store.lock().unwrap().is_before_1_22 = old;
        let daemon = json!([{"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "d", "uid": "u",
            "controller": true}]);
        api.pod("web-1", "shop-w-1", json!({}));
        api.pod("db-1", "shop-w-1", json!({}));
        api.pod(
            "agent",
            "shop-w-1",
            json!({"metadata": {"ownerReferences": daemon}}),
        );
        api.pod("elsewhere", "shop-w-2", json!({}));
        api.store.lock().unwrap().protected_pods = vec!["db-1".to_owned()];

        let error = access.drain(&call, &worker).await.unwrap_err();
        assert_error(&error, ErrorClass::Busy, "default/db-1");
        assert_contains(&error.detail, "db-1-pdb");
        assert_eq!(api.get(NODE).unwrap()["spec"]["unschedulable"], true);
        assert_eq!(
            api.get("/api/v1/namespaces/default/pods/web-1"),
            None,
            "the pod is evicted"
        );

        api.store.lock().unwrap().protected_pods.clear();
        let error = access.drain(&call, &worker).await.unwrap_err();
        assert_eq!(
            error.class,
            ErrorClass::Busy,
            "the pod is being deleted: {error}"
        );
        assert_eq!(access.drain(&call, &worker).await, Ok(Reply::Done));
        for pod in ["agent", "elsewhere"] {
            let path = format!("/api/v1/namespaces/default/pods/{pod}");
            assert!(api.get(&path).is_some(), "{pod} stays");
        }
        label(&access, &worker, json!([])).await.unwrap();
        let node = api.get(NODE).unwrap();
        assert_eq!(node["spec"]["unschedulable"], false, "it takes pods again");
        assert_eq!(
            node["metadata"]["annotations"].get("quorate.dev/drained"),
            None
        );
    }
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn drain_does_not_wait_for_pods_of_an_unreachable_node() {
    if !TestEtcd::is_available() {
        return;
    }
    let (_etcd, api, access, call, worker) = start_lab().await;
    let terminating = json!({"metadata": {"deletionTimestamp": "2026-11-22T15:44:00Z"}});
    api.pod("web-1", "shop-w-1", terminating);
    let error = access.drain(&call, &worker).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Busy, "{error}");
    let mut node = api.get(NODE).unwrap();
    node["status"]["conditions"][0]["status"] = json!("Unknown");
    api.put(NODE, node);
    assert_eq!(access.drain(&call, &worker).await, Ok(Reply::Done));
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn pods_are_spread_again_after_a_drain() {
    if !TestEtcd::is_available() {
        return;
    }
    let (_etcd, api, access, call, _) = start_lab().await;
    for (node, provider) in [("shop-w-1", "a"), ("shop-w-2", "b")] {
        api.node(node, "10.88.0.4", json!({"quorate.dev/provider": provider}));
    }
    let rule = json!({"maxSkew": 1, "topologyKey": "quorate.dev/provider",
        "whenUnsatisfiable": "DoNotSchedule"});
    for name in ["web-1", "web-2", "db-1", "db-2"] {
        let (workload, _) = name.split_once('-').unwrap();
        let more = json!({
            "metadata": {"labels": {"app.kubernetes.io/name": workload}},
            "spec": {"topologySpreadConstraints": [rule]},
        });
        api.pod(name, "shop-w-2", more);
    }
    api.store.lock().unwrap().protected_pods = vec!["db-1".to_owned()];
    let client = access.api(&call.addresses).await.unwrap();
    let again = super::rebalance::rebalance_pods(&client, &["db", "web"], "shop-w-1");
    again.await.unwrap();
    let left = ["web-1", "web-2", "db-1", "db-2"].map(|name| {
        let path = format!("/api/v1/namespaces/default/pods/{name}");
        api.get(&path).is_some()
    });
    assert_eq!(left, [false, true, true, true], "the budget keeps db-1");
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn node_is_labelled_and_deleted() {
    if !TestEtcd::is_available() {
        return;
    }
    let (_etcd, api, access, call, worker) = start_lab().await;
    let provider = || json!([["quorate.dev/provider", "own"]]);
    label(&access, &worker, provider()).await.unwrap();
    let labels = &api.get(NODE).unwrap()["metadata"]["labels"];
    let expected = json!({"quorate.dev/provider": "own", "node-role.kubernetes.io/worker": ""});
    assert_eq!(*labels, expected);
    let before = api.store.lock().unwrap().bodies.len();
    label(&access, &worker, provider()).await.unwrap();
    assert_eq!(
        api.store.lock().unwrap().bodies.len(),
        before,
        "nothing is left to change"
    );
    let nobody = ResourceId::new("shop/w/7");
    let error = label(&access, &nobody, provider()).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Busy, "{error}");

    let map = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config";
    let status = "apiEndpoints:\n  shop-w-1:\n    bindPort: 6443\nkind: ClusterStatus\n";
    api.put(
        map,
        json!({"metadata": {"name": "kubeadm-config"}, "data": {"ClusterStatus": status}}),
    );
    assert_eq!(access.delete_node(&call, &worker).await, Ok(Reply::Done));
    assert_eq!(api.get(NODE), None);
    let left = &api.get(map).unwrap()["data"]["ClusterStatus"];
    assert_eq!(*left, "apiEndpoints:\nkind: ClusterStatus\n");
    assert_eq!(
        access.delete_node(&call, &worker).await,
        Ok(Reply::Done),
        "absent is success"
    );
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn delete_token_removes_only_that_token() {
    if !TestEtcd::is_available() {
        return;
    }
    let (_etcd, api, access, call, _) = start_lab().await;
    let path = |id: &str| format!("/api/v1/namespaces/kube-system/secrets/bootstrap-token-{id}");
    for id in ["abcdef", "fedcba"] {
        let name = format!("bootstrap-token-{id}");
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}});
        api.put(&path(id), secret);
    }
    // The second time there is nothing to delete.
    for _ in 0..2 {
        let token = "abcdef.0123456789abcdef";
        access.delete_token(&call.addresses, token).await;
        assert_eq!(api.get(&path("abcdef")), None);
        assert!(api.get(&path("fedcba")).is_some());
    }
    let requests = api.store.lock().unwrap().requests.join("\n");
    assert!(!requests.contains("0123456789abcdef"), "{requests}");
}
