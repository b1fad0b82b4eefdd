//! Outdated agents are updated on one machine at a time, and only in a healthy cluster.

use super::*;
use quorate_model::call::{AgentKind, AgentVersion, SoftwareReport};
use quorate_model::resource::Kind;

fn with_workers(count: u32) -> Manifest {
    let mut manifest = small_cluster(3, count);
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

fn software<'a>(observed: &'a mut Observation, machine: &str) -> &'a mut SoftwareReport {
    &mut report_of(observed, &id(machine)).software
}

#[test]
fn each_plan_updates_one_machine_and_witnesses_come_last() {
    let manifest = with_workers(2);
    let mut observed = with_old_agents(&manifest, Some("new"));
    for machine in ["w/1", "w/2", "cp/1", "cp/2", "cp/3"] {
        let expected = format!("update shop/{machine}/agents");
        assert_eq!(titles(&planned(&manifest, &observed)), [expected]);
        software(&mut observed, machine).agents.clear();
    }
    for desired in [Some("old"), None] {
        assert!(planned(&manifest, &with_old_agents(&manifest, desired)).is_empty());
    }
}

#[test]
fn a_machine_that_uses_a_relay_keeps_its_agents() {
    let manifest = with_workers(2);
    let mut observed = with_old_agents(&manifest, Some("new"));
    software(&mut observed, "w/1").uses_relays = true;
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), ["update shop/w/2/agents"]);
    assert!(plan.postponed.iter().any(|it| it.reason.contains("relay")));
}

#[test]
fn updates_wait_for_other_changes_and_for_failed_nodes() {
    let manifest = with_workers(2);
    let mut observed = with_old_agents(&manifest, Some("new"));
    let growing = planned(&with_workers(3), &observed);
    view(&mut observed).nodes[4].ready = false;
    for plan in [growing, planned(&manifest, &observed)] {
        assert!(plan.steps.iter().all(|it| !it.resource.is_agents()));
        assert_eq!(plan.postponed.len(), 5);
    }
}

#[test]
fn repairs_that_replace_the_binaries_of_witnesses_run_one_at_a_time() {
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
