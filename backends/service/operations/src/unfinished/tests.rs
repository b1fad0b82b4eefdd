//! Which records count as unfinished. `cli/tests/sessions/unfinished.sh` tests the commands.

use super::*;
use crate::migration_record::ShareFile;
use crate::recover::RECOVER_COMMAND;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::traffic::TrafficShare;
use quorate_reconcile::migration::{MigrationRecord, ShiftGoal};
use serde_json::{from_value, json};
use std::fs;
use std::path::Path;

fn manifest() -> Manifest {
    let text = b"{ apiVersion: quorate.dev/v1, kind: Cluster, metadata: { name: shop }, spec: {
        providers: [], nodePools: [], addons: [{ name: db, chart: { path: db } }],
        loadBalancers: [{ name: edge, pools: [lb], roles: [
          { name: http, kind: ingress, port: 80, targetPort: 30080, oldCluster: { addresses: [203.0.113.1] } }] }] } }";
    quorate_manifest::manifest::load(text, None)
        .manifest
        .unwrap()
}

fn open(dir: &Path, command: &str) -> StateStore {
    StateStore::open(&dir.join("state"), "shop", command).unwrap()
}

fn commands(operations: &[UnfinishedOperation]) -> String {
    let command = |it: &UnfinishedOperation| {
        let blocks = if it.blocks_changes { " (blocks)" } else { "" };
        format!("{}{blocks}", it.command.as_deref().unwrap_or("unknown"))
    };
    operations.iter().map(command).collect()
}

fn advice(store: &StateStore) -> String {
    commands(&recorded(store, &manifest(), &str::to_owned))
}

#[test]
fn shift_is_unfinished_until_a_later_one_has_ended() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), "test");
    let without_goal = r#"{"uid":null,"share":{"epoch":1,"step":1,"percent":10},"journal":[]}"#;
    let mut record: MigrationRecord = serde_json::from_str(without_goal).unwrap();
    store.save_migration(&record).unwrap();
    assert_eq!(advice(&store), "");
    record.shift = Some(ShiftGoal {
        epoch: 1,
        percent: 50,
    });
    store.save_migration(&record).unwrap();
    assert_eq!(advice(&store), "traffic shift 50");
    let mut without_old_cluster = manifest();
    without_old_cluster.spec.load_balancers.clear();
    assert_eq!(recorded(&store, &without_old_cluster, &str::to_owned), []);
    for (epoch, step, expected) in [(2, 1, "traffic shift 0"), (3, 0, "")] {
        let rollback = TrafficShare {
            epoch,
            step,
            percent: 0,
        };
        ShareFile::of(&store, &record).write(rollback).unwrap();
        assert_eq!(advice(&store), expected);
    }
    fs::write(dir.path().join("state/share-0000000000000000.json"), "{").unwrap();
    assert_eq!(advice(&store), "unknown");
}

#[test]
fn restore_blocks_changes_only_while_etcd_may_be_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), "test");
    for (done, expected) in [
        (1, "etcd restore"),
        (2, "etcd restore (blocks)"),
        (4, "etcd restore (blocks)"),
        (5, "etcd restore"),
        (6, "unknown (blocks)"),
    ] {
        let record = json!({"id": "1", "cluster": "shop", "source": {"snapshot": "s.db"}, "onto": "shop/cp/1",
                            "planes": {"shop/cp/1": "10.88.0.1"}, "gone": [], "done": done});
        fs::write(dir.path().join("state/restore.json"), record.to_string()).unwrap();
        assert_eq!(advice(&store), expected, "{done}");
    }
}

#[test]
fn declined_or_abandoned_recovery_is_never_advised() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), RECOVER_COMMAND);
    let write = |restored: bool| {
        let record = json!({"snapshot": "s", "restored": restored});
        fs::write(dir.path().join("state/recover.json"), record.to_string()).unwrap();
    };
    write(false);
    assert_eq!(advice(&store), "");
    store.start_run("{}".to_owned(), None).unwrap();
    assert_eq!(advice(&store), "recover --identity FILE (blocks)");
    drop(store);
    let mut store = open(dir.path(), "quorate apply");
    store.start_run("{}".to_owned(), None).unwrap();
    assert_eq!(advice(&store), "");
    write(true);
    assert_eq!(advice(&store), "recover --identity FILE");
}

#[test]
fn observation_shows_ca_rotations_and_addons() {
    let release = |status: &str| {
        json!({"installed": {"db": {"fingerprint": 1}},
               "releases": {"db": {"namespace": "db", "revision": 2, "status": status, "is_own": false}}})
    };
    for (stage, addons, expected) in [
        ("alone", release("deployed"), None),
        (
            "alone",
            release("pending-upgrade"),
            Some((OperationKind::Addon, false)),
        ),
        (
            "alone",
            json!({"installed": {"db": {"fingerprint": 1}, "removed": {}}}),
            None,
        ),
        ("used", json!({}), Some((OperationKind::CaRotation, false))),
        (
            "alone",
            json!({"installed": {"db": {}}}),
            Some((OperationKind::Addon, false)),
        ),
        (
            "alone",
            json!({"unknown": "timeout"}),
            Some((OperationKind::Addon, true)),
        ),
    ] {
        let cluster = json!({"members": [], "nodes": [], "pending_pods": 0, "addons": addons});
        let cas = json!({"issued_s": 1, "expires_s": 2, "age": "fresh", "stage": stage});
        let mut seen = Observation {
            cluster: Some(Ok(from_value(cluster).unwrap())),
            ..Observation::default()
        };
        let report = from_value(json!({"installed": [], "authorities": cas})).unwrap();
        seen.machines
            .insert(ResourceId::new("shop/cp/1"), Ok(report));
        let found = observed(&seen, &manifest(), &str::to_owned);
        assert!(
            found.iter().map(|it| (it.kind, it.unknown)).eq(expected),
            "{found:?}"
        );
    }
}

#[test]
fn observation_shows_an_interrupted_renewal() {
    let mut seen = Observation::default();
    let report = from_value(json!({"installed": [], "is_renewing": true})).unwrap();
    seen.machines
        .insert(ResourceId::new("shop/cp/1"), Ok(report));
    let found = observed(&seen, &manifest(), &str::to_owned);
    assert_eq!(found[0].kind, OperationKind::CertificateRenewal);
}
