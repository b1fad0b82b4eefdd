//! Tests of several controllers that form one application, and of several that only appear to.

use super::tests::fixture::*;
use crate::LossVerdict::DoesNotSurvive;
use crate::{LossOptions, LossVerdict};
use quorate_kubernetes::software::Requirements;
use quorate_placement::label;
use serde_json::json;

/// Adds Rook's daemons of one type, each with a Deployment that is pinned to its node.
fn ceph(mut dump: Dump, daemon: &str, nodes: &str) -> Dump {
    for (id, node) in nodes.split(' ').enumerate() {
        let path = format!("rook/rook-ceph-{daemon}-{id}");
        let labels = format!("app=rook-ceph-{daemon},ceph_daemon_id={id}");
        let pinned = json!({"nodeSelector": {label::HOSTNAME: node}});
        dump = dump.run(deployment(&path).labels(&labels).pod(pinned), node);
        if daemon == "mon" {
            dump = dump.service(&path, &labels);
        }
    }
    dump
}

/// Returns a dump with one controller for the zone of each list of nodes.
fn per_zone(app: fn(&str) -> App, labels: &str, zones: &[&str]) -> Dump {
    let zones = zones.iter().enumerate();
    zones.fold(small(), |dump, (id, nodes)| {
        let app = app(&format!("shop/part-{id}")).image("part");
        let app = app.labels(&format!("{labels},zone={id}"));
        dump.run(app.beside(nodes), nodes)
    })
}

#[test]
fn monitors_of_rook_need_a_majority() {
    let agents = ceph(small(), "crashcollector", "a1 b1");
    expect(&ceph(agents, "mon", "a1 b1 c1").assess(), &[]);
    let found = ceph(small(), "mon", "a1 a1 c1").assess();
    let monitors = [
        "node-a1 Ceph rook/rook-ceph-mon",
        "zone-a Ceph rook/rook-ceph-mon",
    ];
    expect(&found, &monitors);
    expect_cause(&found, "node-a1", "mon", "1 of 3 Ceph monitors");
    assert!(accepts(&["Deployment rook/rook-ceph-mon-0"], &found));
    assert!(!accepts(&["Deployment rook/rook-ceph-osd-0"], &found));
}

#[test]
fn osds_survive_the_loss_of_one_node_among_three() {
    let on = |nodes| ceph(small(), "osd", nodes).assess();
    expect(&on("a1 a1 a1 b1 c1"), &[]);
    expect(
        &on("a1 a2 b1 b1 c1 c1"),
        &["zone-a Ceph rook/rook-ceph-osd?"],
    );
    expect_verdict(&on("a1 b1"), "node-a1", "osd", LossVerdict::Unknown);
    // The fourth OSD is pending.
    expect_verdict(&on("a1 b1 c1 "), "node-a1", "osd", LossVerdict::Unknown);
}

#[test]
fn manager_of_rook_leaves_only_logs_on_its_node() {
    let logs = json!({"volumes": [{"name": "log", "hostPath": {"path": "/var/lib/rook/log"}}]});
    let with = |labels| {
        small()
            .run(deployment("rook/a").labels(labels).pod(logs.clone()), "a1")
            .assess()
    };
    expect(&with("app=rook-ceph-mgr"), &[]);
    assert_eq!(with("app=other").verdict, LossVerdict::Unknown);
}

#[test]
fn rollout_group_survives_the_loss_of_one_stateful_set() {
    let on = |zones: &[&str]| {
        per_zone(stateful, "rollout-group=ingester", zones)
            .service("shop/ingester-zone-a", "rollout-group=ingester,zone=0")
            .assess()
    };
    expect(&on(&["a1 a2", "b1 b1", "c1 c1"]), &[]);
    let found = on(&["a1", "a2", "b1 b1 b1", "c1"]);
    expect(&found, &["zone-a RolloutGroup shop/ingester?"]);
}

#[test]
fn two_pods_of_redis_cluster_may_be_a_whole_shard() {
    let redis = || stateful("cache/redis-cluster").disks();
    let on = |app, nodes| small().nodes("d1 e1 f1", "", "").run(app, nodes).assess();
    expect(&on(redis(), "a1 b1 c1 d1 e1 f1"), &[]);
    let packed = "a1 a2 b1 c1 d1 e1";
    expect(
        &on(redis(), packed),
        &["zone-a StatefulSet cache/redis-cluster?"],
    );
    expect(&on(redis().declare("needs", "4"), packed), &[]);
    assert_eq!(on(redis(), "a1 b1 c1").verdict, LossVerdict::Unknown);
}

#[test]
fn deployments_for_each_zone_behind_one_service_are_replicas() {
    let behind =
        |zones: &[&str]| per_zone(deployment, "tier=web", zones).service("shop/web", "tier=web");
    let dump = behind(&["a1", "b1"]);
    expect(&dump.assess(), &[]);
    let all = LossOptions {
        min_available: Some(100),
        ..LossOptions::default()
    };
    let found = dump.assess_with(&all);
    expect_verdict(&found, "zone-a", "Group shop/web", DoesNotSurvive);
    for alone in [
        dump.service("shop/first", "zone=0"),
        behind(&["a1", "a2", "b1"]),
        per_zone(deployment, "tier=web", &["a1", "b1"]).headless("shop/web", "tier=web"),
    ] {
        let found = alone.assess();
        expect_verdict(&found, "zone-a", "part-0", DoesNotSurvive);
    }
}

#[test]
fn stateful_sets_that_may_be_shards_do_not_pass_until_they_are_declared_a_group() {
    let sets = per_zone(stateful, "tier=db", &["a1", "b1", "c1"]);
    let verdict = |dump: &Dump| hit(&dump.assess(), "zone-a", "part-0").verdict;
    assert_eq!(verdict(&sets), DoesNotSurvive);
    let mut owned = sets.clone();
    for set in owned.0.iter_mut().filter(|it| it["kind"] == "StatefulSet") {
        set["metadata"]["ownerReferences"] = json!([{"apiVersion": "example.com/v1", "kind": "Store", "name": "db", "controller": true}]);
    }
    let addressed = owned.clone().service("shop/first", "zone=0");
    assert_eq!(verdict(&addressed), DoesNotSurvive);
    let file = Requirements::read("workloads: [{match: shop/part-*, group: db}]");
    let declared = LossOptions {
        requirements: file.unwrap(),
        ..LossOptions::default()
    };
    for dump in [
        owned,
        sets.clone().headless("shop/db", "tier=db"),
        sets.budget("shop/db", "tier=db", "maxUnavailable", 1),
    ] {
        let found = dump.assess();
        assert_eq!(found.verdict, LossVerdict::Unknown);
        expect_cause(&found, "zone-a", "part-0", "quorate.dev/group");
        expect(&dump.assess_with(&declared), &[]);
    }
}

#[test]
fn declared_group_is_evaluated_like_one_stateful_set() {
    let zones = ["a1", "a2", "c1"];
    let found = per_zone(|it| stateful(it).declare("group", "db"), "", &zones).assess();
    expect(&found, &["zone-a Group shop/db?"]);
    let voter = |it: &str| {
        stateful(it)
            .declare("group", "db")
            .declare("needs", "majority")
    };
    let found = per_zone(voter, "", &zones).assess();
    expect(&found, &["zone-a Group shop/db"]);
    assert!(!accepts(&["StatefulSet shop/part-0"], &found));
}

#[test]
fn deployments_of_one_elasticsearch_on_openshift_form_a_cluster() {
    let labels = "cluster-name=logs,es-node-master=true,es-node-data=true";
    let on = |zones: &[&str]| per_zone(deployment, labels, zones).assess();
    expect(&on(&["a1", "b1", "c1"]), &[]);
    expect(
        &on(&["a1", "a2", "c1"]),
        &["zone-a Elasticsearch shop/logs"],
    );
}
