//! Drains that overlap.

use crate::needs::tests::fixture::*;
use crate::{Assessment, LossKind, LossOptions};
use serde_json::json;

fn pool() -> Dump {
    Dump::new().nodes("a1 b1 c1", "", "quorate.dev/pool=all")
}

fn assess_upgrade(dump: &Dump) -> Assessment {
    dump.assess_with(&LossOptions {
        survive: vec![LossKind::Upgrade],
        ..LossOptions::default()
    })
}

/// A Deployment whose pods need eight minutes to start.
fn slow_app() -> App {
    let probe = json!({"containers": [{"readinessProbe": {"initialDelaySeconds": 450}}]});
    deployment("shop/web").pod(probe).declare("rto", "10s")
}

#[test]
fn only_a_budget_makes_a_drain_wait_for_the_last_one() {
    let dump = pool().run(slow_app(), "a1 b1");
    let allowing = |pods| {
        dump.clone()
            .budget("shop/web", "app=web", "maxUnavailable", pods)
    };
    for (dump, advice) in [
        (dump.clone(), "add a PodDisruptionBudget"),
        (allowing(2), "allow fewer evictions"),
    ] {
        let found = assess_upgrade(&dump);
        expect(&found, &["upgrade-all Deployment shop/web"]);
        let hit = hit(&found, "upgrade-all", "web");
        assert_eq!(hit.back_after_seconds, Some(480));
        assert!(hit.cause.ends_with(advice), "{}", hit.cause);
        let fixes = crate::fixes(&read(&dump.0), &LossOptions::default(), &found);
        assert!(
            fixes[0].summary.ends_with("`maxUnavailable: 1`."),
            "{fixes:?}"
        );
    }
    expect(&assess_upgrade(&allowing(1)), &[]);
}

#[test]
fn pod_in_another_pool_keeps_serving() {
    let dump = pool().nodes("c2", "", "quorate.dev/pool=other");
    expect(&assess_upgrade(&dump.run(slow_app(), "a1 b1 c2")), &[]);
}

#[test]
fn members_of_a_quorum_come_back_one_after_the_other() {
    let found = assess_upgrade(&pool().run(stateful("db/zookeeper").disks(), "a1 b1 c1"));
    let hit = hit(&found, "upgrade-all", "zookeeper");
    assert_eq!(hit.back_after_seconds, Some(30 + 30 + 30));
}

#[test]
fn operator_releases_its_primary_only_when_a_standby_is_ready() {
    let found = assess_upgrade(&pool().cloudnative_pg("a1 b1", "c1"));
    assert!(!hit(&found, "upgrade-all", "orders").cause.contains("drain"));
}
