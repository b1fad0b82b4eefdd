use super::ceph_objects::{CLUSTER, OPERATOR, deployment_path};
use super::*;
use k8s_openapi::jiff::Timestamp;

impl Lab {
    fn set_provider(&self, number: u32, provider: &str) {
        let labels = json!({"topology.kubernetes.io/region": provider});
        self.set(&node_path(number), "metadata.labels", labels);
    }

    async fn update(&self, target: ResourceId) -> CallResult {
        let mut call = call(Verb::Update, &worker(1), &[control_plane(1)]);
        (call.target, call.kind) = (target, Kind::StorageNode);
        self.access.change_storage_node(&call).await
    }

    fn monitor_was_created(&self, name: &str, at: &str) {
        let path = deployment_path(&format!("rook-ceph-mon-{name}"));
        self.set(&path, "metadata.creationTimestamp", at);
    }
}

/// Monitor `a` and the newer monitor `b` are at the same provider, and the provider of worker 4 has no monitor.
async fn crowded() -> Lab {
    let lab = Lab::with_ceph().await;
    for (number, provider) in (1..).zip(["aws", "aws", "gcp", "az"]) {
        lab.set_provider(number, provider);
    }
    lab.monitor_was_created("b", "2021-01-01T00:00:00Z");
    lab
}

#[tokio::test]
async fn newer_of_two_monitors_at_a_provider_is_moved_once() {
    let lab = crowded().await;
    assert_eq!(lab.data().await.details.monitor_to_move, Some(worker(2)));
    assert_eq!(lab.update(worker(1).monitor()).await, Ok(Reply::Done));
    assert_eq!(lab.ceph_changes().len(), 0);
    assert_eq!(lab.update(worker(2).monitor()).await, Ok(Reply::Done));
    assert_eq!(lab.ceph_changes(), ["ceph mon remove b"]);
    lab.monitors("ac", "ac");
    assert_eq!(lab.update(worker(2).monitor()).await, Ok(Reply::Done));
    assert_eq!(lab.ceph_changes().len(), 0);
}

#[tokio::test]
async fn monitor_stays_unless_all_are_stable_and_another_provider_has_a_free_node() {
    let obstacles: [Change; 8] = [
        |lab| lab.monitors("abc", "ab"),
        |lab| lab.make_unreachable(3),
        |lab| lab.make_unreachable(4),
        |lab| lab.set_provider(4, "gcp"),
        |lab| lab.monitor_was_created("c", &Timestamp::now().to_string()),
        |lab| lab.set(&node_path(4), "spec.unschedulable", true),
        |lab| lab.set(CLUSTER, "spec.placement", Value::Null),
        |lab| lab.set(CLUSTER, "spec.mon.count", 5),
    ];
    for (number, obstacle) in obstacles.into_iter().enumerate() {
        let lab = crowded().await;
        obstacle(&lab);
        assert_eq!(lab.data().await.details.monitor_to_move, None, "{number}");
        assert_eq!(lab.update(worker(2).monitor()).await, Ok(Reply::Done));
        assert_eq!(lab.ceph_changes().len(), 0, "{number}");
    }
}

#[tokio::test]
async fn operator_restarts_once_for_a_worker_without_an_osd() {
    let lab = crowded().await;
    let restart = async || lab.update(ResourceId::rook_operator("shop")).await;
    let overlooked = async || lab.data().await.details.without_osd;
    assert_eq!(restart().await, Ok(Reply::Done));
    assert!(!lab.has_written());

    lab.remove(&deployment_path("rook-ceph-osd-4"));
    let mut operator = lab.api.get(OPERATOR).unwrap();
    // The second iteration simulates a deletion that did not reach the API server.
    for _ in 0..2 {
        lab.api.put(OPERATOR, operator.clone());
        assert_eq!(overlooked().await, [worker(4)].into());
        assert_eq!(restart().await.unwrap_err().class, ErrorClass::Busy);
        assert_eq!(lab.api.get(OPERATOR), None);
    }
    assert_eq!(restart().await.unwrap_err().class, ErrorClass::Busy);

    operator["metadata"]["name"] = json!("rook-ceph-operator-x2");
    let successor = format!("{OPERATOR}2");
    lab.api.put(&successor, operator);
    assert_eq!(restart().await, Ok(Reply::Done));
    assert!(lab.api.get(&successor).is_some());
    assert_eq!(overlooked().await.len(), 0, "it may have no empty disk");
}
