use super::*;
use crate::placement::tests::{design, lost_nodes};
use quorate_manifest::manifest::{Manifest, Role};
use serde_json::json;
use std::sync::Arc;

/// Returns the data that is lost when `lost` of the three members are lost.
fn lost_data(lost: usize, interval: &str) -> Option<LostEtcdData> {
    let plain = design(
        &[("workers", "a", "hel1", 1, 2, None)],
        &json!([]),
        &json!(null),
    );
    let mut text = serde_json::to_value(&*plain.manifest).unwrap();
    text["spec"]["kubernetes"]["etcd"]["snapshots"] = json!({"every": interval, "keep": 3});
    let manifest: Manifest = serde_json::from_value(text).unwrap();
    let design = Design::of(&Arc::new(manifest)).unwrap();
    let lost = lost_nodes(design.nodes_with_role(Role::ControlPlane).take(lost));
    lost_etcd_data(&design, &lost, "loss", Seed(1))
}

#[test]
fn no_data_lost_with_a_quorum() {
    assert_eq!(lost_data(0, "6h"), None);
    assert_eq!(lost_data(1, "6h"), None);
}

#[test]
fn surviving_disk_misses_writes_in_flight() {
    let data = lost_data(2, "6h").unwrap();
    assert_eq!(data.from, RestoreSource::SurvivingDisk);
    let writes = data.writes.unwrap();
    assert!(writes.p99 > 0.0 && writes.p99 < 0.1, "{writes:?}");
}

#[test]
fn snapshot_age_is_uniform() {
    let data = lost_data(3, "6h").unwrap();
    assert_eq!(data.from, RestoreSource::Snapshot);
    // Uniform over six hours: 3 h, 5.4 h and 5.94 h.
    let RecoveryTimes { p50, p90, p99 } = data.writes.unwrap();
    for (seen, hours) in [(p50, 3.0), (p90, 5.4), (p99, 5.94)] {
        let seen = seen / 3_600.0;
        assert!((seen - hours).abs() < 0.25, "{seen} h, {hours} h expected");
    }
}

#[test]
fn all_data_lost_without_snapshots() {
    let data = lost_data(3, "0s").unwrap();
    assert_eq!((data.from, data.writes), (RestoreSource::Nothing, None));
}
