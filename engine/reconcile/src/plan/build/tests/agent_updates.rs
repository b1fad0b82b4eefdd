//! Outdated agents are updated on one machine at a time, and only in a healthy cluster.

use super::*;
use quorate_model::call::{AgentKind, AgentVersion};
use quorate_model::resource::Kind;

fn with_workers(count: u32) -> Manifest {
    let mut manifest = Manifest::clone(&small_manifest(&[
        ("cp", "a", 3, &["control-plane"]),
        ("w", "a", count, &["worker"]),
    ]));
    manifest.spec.failover = serde_json::from_str("{}").unwrap();
    manifest
}

fn with_old_agents(manifest: &Manifest, desired: Option<&str>) -> Observation {
    let mut observed = built(manifest);
    for report in observed.machines.values_mut().flatten() {
        report.software.agents = vec![AgentVersion {
            agent: AgentKind::Failover,
            installed: "old".to_owned(),
            desired: desired.map(str::to_owned),
        }];
    }
    observed
}

#[test]
fn each_update_requires_the_one_before_and_witnesses_come_last() {
    let manifest = with_workers(2);
    let plan = planned(&manifest, &with_old_agents(&manifest, Some("new")));
    let order = ["w/1", "w/2", "cp/1", "cp/2", "cp/3"].map(|it| format!("update shop/{it}/agents"));
    assert_eq!(titles(&plan), order);
    for pair in order.windows(2) {
        assert_requires(&plan, &pair[1], &pair[0]);
    }
    for desired in [Some("old"), None] {
        assert!(planned(&manifest, &with_old_agents(&manifest, desired)).is_empty());
    }
}

#[test]
fn a_large_cluster_is_updated_in_several_plans() {
    let manifest = with_workers(12);
    let plan = planned(&manifest, &with_old_agents(&manifest, Some("new")));
    assert_eq!((plan.steps.len(), plan.later.len()), (10, 5));
}

#[test]
fn updates_wait_for_other_changes_and_for_failed_nodes() {
    let manifest = with_workers(2);
    let mut observed = with_old_agents(&manifest, Some("new"));
    let growing = planned(&with_workers(3), &observed);
    observed.cluster.as_mut().unwrap().as_mut().unwrap().nodes[4].ready = false;
    for plan in [growing, planned(&manifest, &observed)] {
        assert!(plan.steps.iter().all(|it| !it.resource.is_agents()));
        assert_eq!(plan.later.len(), 5);
    }
}

#[test]
fn repairs_that_replace_the_binaries_of_witnesses_take_turns() {
    let manifest = with_workers(1);
    let mut observed = with_old_agents(&manifest, Some("new"));
    let reports = observed.machines.values_mut().flatten();
    for (kind, fingerprint) in reports.flat_map(|it| &mut it.installed) {
        if *kind == Kind::FailoverAgent {
            *fingerprint = 0;
        }
    }
    let plan = planned(&manifest, &observed);
    assert_follows(
        &plan,
        "update shop/cp/2/failover",
        "update shop/cp/1/failover",
    );
}
