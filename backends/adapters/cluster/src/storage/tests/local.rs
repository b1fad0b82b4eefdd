mod changes;
mod databases;
mod retained;

use super::*;
use quorate_model::call::VolumeSystem;

fn bound_to(mut spec: Value, key: &str, values: &[&str]) -> Value {
    let rule = json!({"key": key, "operator": "In", "values": values});
    spec["nodeAffinity"] =
        json!({"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}});
    spec
}

pub(super) fn local_on(name: &str) -> Value {
    bound_to(
        json!({"local": {"path": "/d"}}),
        node_lookup::HOSTNAME,
        &[name],
    )
}

pub(super) fn user_of(claim: &str) -> Value {
    json!({"spec": {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": claim}}]}})
}

#[tokio::test]
async fn local_volume_counts_once_it_was_claimed() {
    let lab = Lab::start().await;
    lab.volume("db", "Bound", local_on(&node(1)));
    lab.volume("old", "Released", local_on(&node(2)));
    lab.volume("spare", "Available", local_on(&node(3)));
    let data = lab.data().await;
    let [db, old] = &data.volumes[..] else {
        panic!("{data:?}")
    };
    assert_eq!(
        (db.system, db.desired, db.needed),
        (VolumeSystem::Local, 1, 0)
    );
    assert_eq!((replicas_text(db).as_str(), db.bytes), ("1:Good", 1 << 30));
    assert_eq!(db.claims, ["default/db"]);
    assert_eq!(replicas_text(old), "2:Good");
    assert!(old.claims.is_empty());
    assert_eq!((data.engine, data.nodes.len()), (None, 0));
}

#[tokio::test]
async fn local_volume_stays_on_a_node_that_is_unreachable_or_deleted() {
    let lab = Lab::start().await;
    lab.volume("db", "Bound", local_on(&node(1)));
    lab.make_unreachable(1);
    assert_eq!(lab.replicas_of("pv-db").await, ["1:Unknown"]);
    lab.remove(&node_path(1));
    assert_eq!(lab.replicas_of("pv-db").await, ["1:Unknown"]);
}

#[tokio::test]
async fn host_path_without_affinity_is_where_its_pods_run_or_else_anywhere() {
    let lab = Lab::start().await;
    lab.volume("db", "Bound", json!({"hostPath": {"path": "/d"}}));
    let anywhere = ["1:Unknown", "2:Unknown", "3:Unknown", "4:Unknown"];
    assert_eq!(lab.replicas_of("pv-db").await, anywhere);
    lab.api.pod("a", &node(2), user_of("db"));
    lab.api.pod("b", &node(3), user_of("db"));
    lab.api.pod("c", &node(4), user_of("other"));
    assert_eq!(lab.replicas_of("pv-db").await, ["2:Good", "3:Good"]);
}

#[tokio::test]
async fn affinity_by_another_label_finds_the_node() {
    let lab = Lab::start().await;
    lab.set(&node_path(3), "metadata.labels.disk", "fast");
    let driver = |name: &str| json!({"csi": {"driver": name, "volumeHandle": "h"}});
    let path = json!({"local": {"path": "/d"}});
    lab.volume("path", "Bound", bound_to(path, "disk", &["fast"]));
    let lvm = bound_to(
        driver("topolvm.io"),
        "topology.topolvm.io/node",
        &[&node(2)],
    );
    lab.volume("lvm", "Bound", lvm);
    let zone = bound_to(
        driver("ebs.csi.aws.com"),
        "topology.kubernetes.io/zone",
        &["a"],
    );
    lab.volume("ebs", "Bound", zone);
    let data = lab.data().await;
    assert_eq!(volume_replicas_of(&data, "pv-path"), ["3:Good"]);
    assert_eq!(volume_replicas_of(&data, "pv-lvm"), ["2:Good"]);
    assert_eq!(data.volumes.len(), 2);
}

#[tokio::test]
async fn local_volume_is_stranded_while_its_pod_is_pending_on_a_newer_node() {
    let lab = Lab::start().await;
    let created =
        |day| json!({"metadata": {"creationTimestamp": format!("2026-01-0{day}T00:00:00Z")}});
    lab.volume("db", "Bound", local_on(&node(1)));
    lab.edit("/api/v1/persistentvolumes/pv-db", created(2));
    for (day, phase, expected) in [
        (1, "Pending", false),
        (3, "Pending", true),
        (3, "Running", false),
    ] {
        lab.edit(&node_path(1), created(day));
        let mut pod = user_of("db");
        pod["status"] = json!({"phase": phase});
        lab.api.pod("a", &node(1), pod);
        assert_eq!(
            lab.data().await.stranded.contains("pv-db"),
            expected,
            "{day} {phase}"
        );
    }
}
