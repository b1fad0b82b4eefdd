//! OpenShift's guard pods, catalog pods and ReplicationControllers, and names that change.

use super::tests::fixture::*;
use crate::LossVerdict;
use serde_json::{Value, json};

/// The ReplicationController of a DeploymentConfig.
fn revision(number: u32) -> App {
    let App(mut own) = app("v1/ReplicationController", &format!("shop/web-{number}"));
    own["spec"]["selector"] = own["spec"]["selector"]["matchLabels"].take();
    own["metadata"]["ownerReferences"] = json!([{"apiVersion": "apps.openshift.io/v1", "kind": "DeploymentConfig", "name": "web", "controller": true}]);
    App(own)
}

/// Returns a dump with one pod without a controller.
fn bare(metadata: &Value, node: &str) -> Dump {
    let mut dump = small().run(app("v1/Pod", "shop/bare"), node);
    merge(&mut dump.0.last_mut().unwrap()["metadata"], metadata);
    dump
}

#[test]
fn guard_pods_only_pace_drains() {
    let within = |namespace: &str| {
        let path = format!("{namespace}/guard");
        small()
            .run(app("v1/Pod", &path), "a1 a2 b1")
            .budget(&path, "app=guard", "minAvailable", 2)
            .assess()
    };
    expect(&within("openshift-etcd"), &[]);
    assert_eq!(within("shop").verdict, LossVerdict::DoesNotSurvive);
}

#[test]
fn catalog_pod_is_replaced_without_a_controller() {
    let found = bare(&json!({"labels": {"olm.catalogSource": "community"}}), "a1")
        .service("shop/community", "olm.catalogSource=community")
        .assess();
    expect(&found, &[]);
    expect_seconds(&found, "node-a1", "bare-0", 385);
}

#[test]
fn replication_controller_acts_like_a_replica_set() {
    let dump = small().run(revision(7), "a1 a2");
    let found = dump.assess();
    expect(&found, &[]);
    assert_eq!(found.unknowns, []);
    expect_seconds(&found, "zone-a", "web-7", 395);
    let objects = read(&dump.0);
    let selector = &objects.controllers.values().next().unwrap().selector;
    assert_eq!(selector.as_ref().unwrap().match_labels["app"], "web-7");
}

#[test]
fn replication_controller_of_an_earlier_saved_dump_has_only_a_name() {
    let mut dump = small().run(revision(7), "a1 a2");
    *dump.0.last_mut().unwrap() = json!({"apiVersion": "v1", "kind": "ReplicationController", "metadata": {"namespace": "shop", "name": "web-7"}});
    assert_eq!(dump.assess().verdict, LossVerdict::Survives);
}

#[test]
fn baseline_matches_after_a_rollout_and_after_a_pod_or_its_node_is_replaced() {
    let generated = json!({"name": "shell-x7k2p", "generateName": "shell-"});
    for (dump, exact, stable) in [
        (
            small().run(revision(7).in_zone_a(), "a1"),
            "ReplicationController shop/web-7",
            "ReplicationController shop/web-*",
        ),
        (
            bare(&generated, "a1"),
            "Pod shop/shell-x7k2p",
            "Pod shop/shell-*",
        ),
        (
            bare(&json!({"name": "probe-b1"}), "b1"),
            "Pod shop/probe-b1",
            "Pod shop/probe-*",
        ),
    ] {
        let found = dump.assess();
        assert!(
            accepts(&[exact], &found) && accepts(&[stable], &found),
            "{exact}"
        );
    }
    for name in ["shell-x7k2p", "shell-7", "shell-b1"] {
        let found = bare(&json!({"name": name}), "a1").assess();
        assert!(!accepts(&["Pod shop/shell-*"], &found), "{name}");
    }
}
