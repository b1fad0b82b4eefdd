//! The plan that destroys a cluster.
//!
//! The plan needs neither a running cluster nor the manifest's pools: it deletes every resource that providers list
//! with the cluster's labels, and resets existing hosts.

use super::draft::{PlanDraft, StepRef};
use super::reasons::{BlockCause, BlockReason};
use super::{Plan, WaitCondition};
use quorate_model::call::Verb;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::{BTreeMap, BTreeSet};

const DESTROY_REASON: &str = "the cluster is being destroyed";

/// Plans the removal of everything that was observed. `hosts` are the existing hosts on which Quorate may have
/// installed something.
#[must_use]
pub fn destroy(observed: &Observation, hosts: &BTreeSet<ResourceId>) -> Plan {
    let mut draft = PlanDraft::default();
    let mut last_steps = BTreeMap::new();
    for (provider, response) in &observed.providers {
        match response {
            Ok(_) => remove_at_provider(&mut draft, observed, provider, &mut last_steps),
            Err(error) => {
                let id = ResourceId::new(format!("provider.{provider}"));
                let cause = BlockCause::UnreachableProvider(provider.clone());
                let message = format!(
                    "the provider's API is unreachable ({error}), so its resources are not deleted"
                );
                draft.block(&id, BlockReason { cause, message });
            }
        }
    }
    for machine in hosts {
        reset_host(&mut draft, observed, machine);
    }
    draft.finish(None)
}

/// Deletes DNS records first, so that no client is directed to a deleted machine; then all machines in parallel; then
/// their networks and firewalls.
fn remove_at_provider(
    draft: &mut PlanDraft,
    observed: &Observation,
    provider: &str,
    last_steps: &mut BTreeMap<ResourceId, StepRef>,
) {
    let resources: Vec<_> = observed
        .listed()
        .filter(|(name, _)| *name == provider)
        .map(|(_, resource)| resource.clone())
        .collect();
    for record in resources.iter().filter(|r| r.kind == Kind::RecordSet) {
        let delete = draft.step_without_spec(
            Verb::Delete,
            (&record.id, record.kind, provider),
            DESTROY_REASON,
        );
        after_other_provider(draft, last_steps, &record.id, delete, delete);
    }
    let mut deletion_waits: Vec<StepRef> = Vec::new();
    for machine in resources.iter().filter(|r| r.kind == Kind::Machine) {
        let target = (&machine.id, machine.kind, provider);
        let delete = draft.step_without_spec(Verb::Delete, target, DESTROY_REASON);
        let why = "the provider deletes it in the background";
        let wait = draft.step_without_spec(Verb::Await, target, why);
        draft.wait_until(wait, WaitCondition::Absent);
        draft.after(wait, delete);
        after_other_provider(draft, last_steps, &machine.id, delete, wait);
        deletion_waits.push(wait);
    }
    let is_shared = |kind: Kind| !matches!(kind, Kind::RecordSet | Kind::Machine);
    for resource in resources.iter().filter(|r| is_shared(r.kind)) {
        let delete = draft.step_without_spec(
            Verb::Delete,
            (&resource.id, resource.kind, provider),
            DESTROY_REASON,
        );
        for wait in &deletion_waits {
            draft.after(delete, *wait);
        }
        after_other_provider(draft, last_steps, &resource.id, delete, delete);
    }
}

/// Two providers may list a resource of the same name, if its pool moved between them. The two resources are deleted
/// one after the other, because the journal allows only one change at a time per resource ID.
fn after_other_provider(
    draft: &mut PlanDraft,
    last_steps: &mut BTreeMap<ResourceId, StepRef>,
    id: &ResourceId,
    first: StepRef,
    last: StepRef,
) {
    if let Some(earlier) = last_steps.insert(id.clone(), last) {
        draft.after_end(first, earlier);
    }
}

/// Removes what Quorate installed on an existing host.
fn reset_host(draft: &mut PlanDraft, observed: &Observation, machine: &ResourceId) {
    match observed.machines.get(machine) {
        Some(Ok(report)) if report.installed.is_empty() && !report.marked => {}
        Some(Ok(_)) => {
            draft.step_without_spec(
                Verb::Delete,
                (&machine.child("host"), Kind::Host, ""),
                DESTROY_REASON,
            );
        }
        Some(Err(error)) if observed.history.prepared.contains(machine) => {
            draft.block(
                machine,
                format!("the host is unreachable ({error}), so it is not reset"),
            );
        }
        Some(Err(_)) | None => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{id, provider_resource, retryable, titles};
    use quorate_model::call::MachineReport;

    #[test]
    fn destroy_removes_machines_before_networks_and_blocks_unreachable_ones() {
        let own = [1, 2, 3, 4].map(|n| ResourceId::new(format!("shop/own/{n}")));
        let mut observed = Observation::default();
        let list = vec![
            provider_resource(id("network.a/x"), Kind::Network),
            provider_resource(id("w/1"), Kind::Machine),
            provider_resource(id("w/2"), Kind::Machine),
        ];
        observed.providers.insert("a".to_owned(), Ok(list));
        let error = retryable("refused");
        observed
            .providers
            .insert("b".to_owned(), Err(error.clone()));
        let view = MachineReport {
            installed: vec![(Kind::Host, 1)],
            ..MachineReport::default()
        };
        observed.machines.insert(own[0].clone(), Ok(view));
        observed
            .machines
            .insert(own[1].clone(), Ok(MachineReport::default()));
        observed.machines.insert(own[2].clone(), Err(error));
        let started = MachineReport {
            marked: true,
            ..MachineReport::default()
        };
        observed.machines.insert(own[3].clone(), Ok(started));
        observed.history.prepared.insert(own[2].clone());
        let plan = destroy(&observed, &own.iter().cloned().collect());
        assert_eq!(
            titles(&plan),
            [
                "delete shop/w/1",
                "await shop/w/1",
                "delete shop/w/2",
                "await shop/w/2",
                "delete shop/network.a/x",
                "delete shop/own/1/host",
                "delete shop/own/4/host",
            ]
        );
        assert_eq!(plan.steps[4].after, [1, 3], "both are gone first");
        let blocked: Vec<_> = plan
            .blocked
            .iter()
            .map(|blocked| blocked.resource.as_str())
            .collect();
        assert_eq!(blocked, ["provider.b", "shop/own/3"]);
    }
}
