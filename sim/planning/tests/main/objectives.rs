//! Objectives of small clusters: which are met, and which component decides the result.

use crate::common::{assert_contains, table_of};
use crate::small_cluster::small_cluster;
use quorate_model::random::Seed;
use quorate_planning::failures::failure_table_for_search;
use quorate_planning::objectives::{ObjectiveResult, loss_objectives};
use quorate_planning::recovery::Elections;
use serde_json::{Value, json};

/// Evaluates the objective to recover within `rto` from the loss of any node.
fn recovery(mut parts: Value, rto: &str) -> ObjectiveResult {
    parts["resilience"] = json!({"rto": rto});
    let design = small_cluster(&parts);
    let table = table_of(&design);
    let mut objectives = loss_objectives(&design, &table);
    assert_eq!(objectives.len(), 1);
    let mut elections = Elections::default();
    let table = failure_table_for_search(&design, Seed(1), &mut elections, &mut |_, _| ());
    let searched = loss_objectives(&design, &table);
    assert_eq!(searched, objectives, "the search for advice judges alike");
    objectives.remove(0)
}

#[test]
fn dns_names_without_a_working_health_check_never_recover() {
    let check = json!({"interval": "10s", "threshold": 3, "timeout": "2s"});
    let named = |kind: &str, checks: &[&Value]| {
        let names = checks.iter().enumerate().map(|(at, check)| {
            json!({"provider": "names", "zone": "example.com", "hostname": format!("api{at}"),
                   "loadBalancer": "api", "ttl": "60s", "healthCheck": check})
        });
        let parts = json!({
            "providers": [{"name": "htz", "type": "hetzner"}, {"name": "aws", "type": "aws"},
                          {"name": "gcp", "type": "gcp"}, {"name": "names", "type": kind}],
            "loadBalancers": [{"name": "api", "pools": ["lb-h", "lb-a"],
                               "roles": [{"name": "api", "kind": "api", "port": 6443}]}],
            "dns": names.collect::<Vec<Value>>()});
        recovery(parts, "2m")
    };
    let checked = named("cloudflare", &[&check]);
    // 32 s until the check has failed three times, and 60 s in the caches of resolvers.
    assert!(checked.met, "{checked:?}");
    assert_contains(&checked.achieved, "DNS stops returning failed addresses");
    for unchecked in [
        named("cloudflare", &[&Value::Null]),
        named("cloudflare", &[&check, &Value::Null]),
        named("rfc2136", &[&check]), // its name server has no health checks
    ] {
        assert!(!unchecked.met, "{unchecked:?}");
        assert_contains(
            &unchecked.achieved,
            "DNS keeps returning the failed address",
        );
    }
}

#[test]
fn recovery_waits_for_the_pods_that_a_workload_needs() {
    let orders = |replicas: u32, needed: u32| {
        let workload = json!({
            "name": "orders", "replicas": replicas, "minAvailable": needed,
            "requests": {"cpu": "100m", "memory": "128Mi"},
            "spread": {"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"}});
        recovery(json!({"workloads": [workload]}), "5m")
    };
    for missed in [orders(1, 1), orders(2, 2)] {
        assert!(!missed.met, "{missed:?}");
        assert_contains(&missed.achieved, "every workload has the pods");
        // Up to 56 s until the node is NotReady, 300 s of toleration, and the pod's start.
        let takes = (missed.shortfall + 1.0) * 300.0;
        assert!((355.0..385.0).contains(&takes), "{takes} s: {missed:?}");
    }
    let one_is_enough = orders(2, 1);
    assert!(one_is_enough.met, "{one_is_enough:?}");
}

#[test]
fn recovery_follows_the_timers_that_a_manifest_sets() {
    let kubernetes = json!({
        "version": "1.35.2",
        "apiServer": {"extraArgs": {"default-unreachable-toleration-seconds": "30"}},
        "controllerManager": {"extraArgs": {"node-monitor-grace-period": "20s"}}});
    let workload = json!({"name": "orders", "requests": {"cpu": "100m", "memory": "128Mi"}});
    let parts = json!({"kubernetes": kubernetes, "workloads": [workload]});
    // Up to 26 s until the node is NotReady, 30 s of toleration, and the pod's start.
    let takes = (recovery(parts, "10s").shortfall + 1.0) * 10.0;
    assert!((55.0..85.0).contains(&takes), "{takes} s");
}

/// Evaluates the objective to survive the loss of any two domains of a kind, with all control plane nodes at one
/// provider.
fn two_losses(control_planes: u32, kind: &str) -> ObjectiveResult {
    let pool = json!({"name": "cp", "provider": "htz", "region": "fsn1", "machineType": "cx33",
                      "image": "debian-12", "count": control_planes, "roles": ["control-plane"]});
    let design = small_cluster(&json!({"nodePools": [pool], "resilience": {"surviveTwo": kind}}));
    let table = table_of(&design);
    let mut objectives = loss_objectives(&design, &table);
    assert_eq!(objectives.len(), 1);
    objectives.remove(0)
}

#[test]
fn five_members_survive_the_loss_of_any_two() {
    let five = two_losses(5, "node");
    assert_eq!(five.objective, "survive the loss of any two nodes at once");
    assert!(five.met, "{five:?}");
    assert_eq!(five.achieved, "none of 10 pairs causes an outage");
    let three = two_losses(3, "node");
    assert!(!three.met && three.shortfall == 3.0, "{three:?}");
    assert_contains(&three.achieved, "node shop/cp/1 + node shop/cp/2");
}

#[test]
fn loss_of_two_providers_cannot_be_evaluated_with_one() {
    let alone = two_losses(5, "provider");
    assert!(!alone.met, "{alone:?}");
    assert_eq!(
        alone.achieved,
        "the verdict is unknown: the design has fewer than two providers"
    );
}
