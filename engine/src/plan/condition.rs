//! The condition of each machine, from three sources: its provider, the machine itself, and the
//! cluster.
//!
//! The sources may disagree. An unreachable machine is not a lost one, and an error of a provider
//! proves nothing about its machines.

use super::index::{ObservationIndex, unreachable_provider};
use crate::call::MachineState;
use crate::graph::Desired;
use crate::manifest::Role;
use crate::observation::{Observation, ProviderView};
use crate::quorum::FailureTolerance;
use crate::resource::ResourceId;
use crate::topology::Node;
use std::collections::{BTreeMap, BTreeSet};

/// What a plan has to do about a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MachineCondition {
    /// Nothing: it answers.
    Fine,
    /// It exists and was never prepared: prepare it.
    Unprepared,
    /// It does not exist: create it.
    Missing,
    /// It is lost, for this reason: remove what is left of it, and create it again.
    Lost(String),
    /// Its state is not certain, for this reason: leave it alone.
    Held(String),
}

/// The conditions of all desired machines.
pub(super) fn conditions(
    desired: &Desired,
    observed: &Observation,
    index: &ObservationIndex<'_>,
) -> BTreeMap<ResourceId, MachineCondition> {
    let outages = outages(desired, observed);
    let nodes = desired.topology.nodes.iter();
    nodes
        .map(|node| {
            let condition = condition(node, (observed, index), &outages);
            let condition = match condition {
                MachineCondition::Lost(_) | MachineCondition::Missing => {
                    let reason = reason_to_keep_member(observed, &node.id);
                    let reason = reason.or_else(|| reason_to_keep_data(node, observed, index));
                    reason.map_or(condition, |reason| {
                        MachineCondition::Held(reason.to_owned())
                    })
                }
                MachineCondition::Fine
                | MachineCondition::Unprepared
                | MachineCondition::Held(_) => condition,
            };
            (node.id.clone(), condition)
        })
        .collect()
}

/// Why the etcd member of a lost machine cannot be removed yet, and so the machine not be replaced.
///
/// Until an election the others still name the member that led, and a leader notices late that it
/// has lost its quorum. An observation from this moment is no reason to act: the next one shows who
/// leads.
fn reason_to_keep_member(observed: &Observation, machine: &ResourceId) -> Option<&'static str> {
    let members = &observed.cluster()?.members;
    let member = members.iter().find(|member| member.machine == *machine)?;
    if member.leader {
        return Some("its member of etcd led, and the others have not elected a leader yet");
    }
    let has_quorum = FailureTolerance::of(members).spare_voters() >= 0;
    (!has_quorum).then_some("etcd has no quorum to remove its member")
}

/// Why the machine of a lost control plane is not deleted while the cluster does not answer: it may run again,
/// and be the member that the quorum lacks.
fn reason_to_keep_data(
    node: &Node,
    observed: &Observation,
    index: &ObservationIndex<'_>,
) -> Option<&'static str> {
    let is_silent = observed.history.initialised && observed.cluster().is_none();
    let may_have_data = node.has_role(Role::ControlPlane)
        && observed.history.prepared.contains(&node.id)
        && index.is_listed(&node.id);
    (is_silent && may_have_data)
        .then_some("the cluster does not answer, and may need the data of etcd on it")
}

fn condition(
    node: &Node,
    (observed, index): (&Observation, &ObservationIndex<'_>),
    outages: &BTreeMap<&str, usize>,
) -> MachineCondition {
    let existing = node.existing.as_deref();
    if let Some(other) = existing.and_then(|address| index.hosts.other_at(&node.id, address)) {
        let number = other.as_str().rsplit('/').next().unwrap_or_default();
        return MachineCondition::Held(format!(
            "its address is that of {other}: hosts go by their order in the list, or by their \
             numbers, so give this one `number: {number}`"
        ));
    }
    if observed.answers(&node.id) {
        return MachineCondition::Fine;
    }
    let prepared = observed.history.prepared.contains(&node.id);
    if node.existing.is_some() {
        return match prepared || observed.machines.contains_key(&node.id) {
            true => MachineCondition::Held("a host of one's own that does not answer".to_owned()),
            false => MachineCondition::Unprepared,
        };
    }
    match index.provider_view(&node.provider, &node.id) {
        ProviderView::Unreachable(error) => {
            MachineCondition::Held(unreachable_provider(&node.provider, error))
        }
        ProviderView::Absent if index.works(&node.id) => MachineCondition::Held(format!(
            "{} does not list it, yet the cluster says it works",
            node.provider
        )),
        ProviderView::Absent if prepared => {
            MachineCondition::Lost(format!("gone from {}", node.provider))
        }
        ProviderView::Absent => MachineCondition::Missing,
        ProviderView::Listed(machine) => match machine.state {
            MachineState::Stopped => MachineCondition::Lost("it was stopped".to_owned()),
            MachineState::Error => MachineCondition::Lost("it failed to come up".to_owned()),
            MachineState::Building => MachineCondition::Unprepared,
            MachineState::Running if !prepared => MachineCondition::Unprepared,
            MachineState::Running => unreachable_machine(node, (observed, index), outages),
        },
    }
}

/// The condition of a machine that does not answer, although its provider reports that it runs.
fn unreachable_machine(
    node: &Node,
    (observed, index): (&Observation, &ObservationIndex<'_>),
    outages: &BTreeMap<&str, usize>,
) -> MachineCondition {
    if let Some(machines) = outages.get(node.provider.as_str()) {
        return MachineCondition::Held(format!(
            "none of the {machines} machines at {} answers: an outage or a partition, which \
             heals; {machines} machines did not break at once",
            node.provider
        ));
    }
    if index.works(&node.id) {
        return MachineCondition::Held(
            "it does not answer here, yet the cluster says it works".to_owned(),
        );
    }
    if observed.history.lost.contains(&node.id) {
        return MachineCondition::Lost(
            "it has not answered for longer than the patience".to_owned(),
        );
    }
    MachineCondition::Held("it does not answer; it is replaced if that lasts".to_owned())
}

/// Providers with at least two prepared machines of which none answers, and the number of these
/// machines.
fn outages<'a>(desired: &'a Desired, observed: &Observation) -> BTreeMap<&'a str, usize> {
    let mut machines: BTreeMap<&str, BTreeSet<&ResourceId>> = BTreeMap::new();
    for node in &desired.topology.nodes {
        if observed.history.prepared.contains(&node.id) {
            machines.entry(&node.provider).or_default().insert(&node.id);
        }
    }
    machines.retain(|_, ids| ids.len() > 1 && ids.iter().all(|id| !observed.answers(id)));
    machines
        .into_iter()
        .map(|(provider, ids)| (provider, ids.len()))
        .collect()
}
