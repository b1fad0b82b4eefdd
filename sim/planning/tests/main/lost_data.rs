//! Permanent data loss: a workload does not recover without its volume, and the report says what can be restored.

use crate::availability::{few_samples, only_failures, subject};
use crate::common::{loss_row, table_of};
use crate::small_cluster::small_cluster;
use quorate_model::domains::DomainKind;
use quorate_planning::availability::{SubjectKind, availability};
use quorate_planning::failures::LossRow;
use quorate_planning::failures::impact::ImpactLevel;
use serde_json::{Value, json};

/// Builds a cluster with one stateful pod, and returns the row for the loss of that pod's node.
fn loss_of_its_node(storage: &Value) -> LossRow {
    let design = small_cluster(&json!({
        "storage": storage,
        "workloads": [{"name": "orders", "replicas": 1, "data": {"size": "10Gi"},
                       "requests": {"cpu": "100m", "memory": "128Mi"}}]}));
    let rows = table_of(&design).domains.into_iter();
    let mut nodes = rows.filter(|row| row.domains[0].kind == DomainKind::Node);
    let moves = |row: &LossRow| row.impact.volumes[0].level != ImpactLevel::Unaffected;
    let found = nodes.find(|row| moves(row) && row.recovery.workloads.is_none_or(|t| t.p50 > 0.0));
    found.expect("its pod is on a node")
}

#[test]
fn workload_without_its_volume_never_recovers() {
    let lost = loss_of_its_node(&Value::Null);
    assert_eq!(lost.impact.workloads[0].level, ImpactLevel::Down);
    assert_eq!((lost.recovery.workloads, lost.recovery.pods), (None, None));
    let restore = "you: restore 1 volume from backups if the lost machines never come back";
    assert!(lost.actions.iter().any(|act| act == restore), "{lost:?}");

    let replicated =
        loss_of_its_node(&json!({"engine": "longhorn", "replicas": 2, "spread": "node"}));
    assert_eq!(
        replicated.impact.workloads[0].level,
        ImpactLevel::Unaffected
    );
    let until = replicated.recovery.workloads.expect("its pod moves").p50;
    assert!(until > 600.0, "{until} s until its volume is detached");
}

#[test]
fn etcd_is_restored_from_a_snapshot_only_if_there_are_any() {
    for (every, restores) in [("0s", false), ("6h", true)] {
        let design = small_cluster(&json!({
            "kubernetes": {"version": "1.35.2", "etcd": {"snapshots": {"every": every}}},
            "nodePools": [{"name": "cp", "provider": "htz", "region": "fsn1", "machineType": "cx33",
                           "image": "debian-12", "count": 3, "roles": ["control-plane"]}]}));
        let row = loss_row(&design, DomainKind::Provider, "htz");
        let mut acts = row.actions.iter();
        assert_eq!(acts.any(|act| act.contains("its last snapshot")), restores);
    }
}

#[test]
fn ceph_writes_with_two_of_three_replicas() {
    let pool = |name: &str, provider: &str, region: &str, role: &str| {
        json!({"name": name, "provider": provider, "region": region, "machineType": "any", "count": 1,
               "image": "debian-12", "roles": [role], "capacity": {"cpu": 4, "memory": "8Gi"},
               "disks": [{"size": "100Gi"}]})
    };
    let design = small_cluster(&json!({
        "providers": [{"name": "az", "type": "azure"}, {"name": "aws", "type": "aws"},
                      {"name": "gcp", "type": "gcp"}],
        "nodePools": [pool("cp", "az", "westeurope", "control-plane"),
                      pool("w-z", "az", "westeurope", "worker"),
                      pool("w-a", "aws", "eu-central-1", "worker"),
                      pool("w-g", "gcp", "europe-west3", "worker")],
        "storage": {"engine": "rook-ceph", "replicas": 3, "spread": "node"},
        "workloads": [{"name": "orders", "replicas": 1, "data": {"size": "10Gi"},
                       "requests": {"cpu": "100m", "memory": "128Mi"}}]}));
    let (provider, node) = (5e-4, 1e-3);
    let found = availability(&design, &only_failures(provider, node), &few_samples());
    let volume = subject(&found, SubjectKind::Volume, "orders").unavailability;
    let down = provider + (1.0 - provider) * node;
    let two_or_three = 3.0 * down * down * (1.0 - down) + down * down * down;
    assert!(
        (volume / two_or_three - 1.0).abs() < 1e-9,
        "{volume} {two_or_three}"
    );
}
