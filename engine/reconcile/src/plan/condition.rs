//! The condition of each machine, from three sources: its provider, the machine itself, and the
//! cluster.
//!
//! The sources may disagree. An unreachable machine is not a lost one, and an error of a provider
//! proves nothing about its machines.

mod repairs;

use super::index::{ObservationIndex, unreachable_provider};
use super::reasons::BlockReason;
use crate::data_guard::DataGuard;
use crate::quorum::FailureTolerance;
use quorate_manifest::manifest::Role;
use quorate_model::call::MachineState;
use quorate_model::graph::Desired;
use quorate_model::observation::{LifeSign, Observation, ProviderView, Revival};
use quorate_model::resource::ResourceId;
use quorate_model::topology::Node;
use repairs::{CommonCauses, is_spot, limit_repairs, reason_to_keep_replicas};
use std::collections::BTreeMap;

/// What a plan has to do about a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MachineCondition {
    /// Nothing: it answers.
    Fine,
    /// It exists and was never prepared: prepare it.
    Unprepared,
    /// It does not exist: create it.
    Missing,
    /// It is switched off: start it. The next plan sees what is on it.
    Stopped,
    /// It runs and has not answered for a while: restart it. The next plan sees whether that has helped.
    Silent,
    /// It is lost, for this reason: remove what is left of it, and create it again.
    Lost(String),
    /// Its state is not certain, for this reason: leave it alone.
    Held(BlockReason),
}

impl MachineCondition {
    pub(super) fn blocked(reason: impl Into<BlockReason>) -> Self {
        Self::Held(reason.into())
    }

    /// Whether this plan changes nothing on the machine, and cannot count on it.
    pub(super) fn is_blocked(&self) -> bool {
        matches!(self, Self::Held(_) | Self::Stopped | Self::Silent)
    }
}

/// The conditions of all desired machines.
pub(super) fn conditions(
    desired: &Desired,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    data_guard: Option<&DataGuard<'_>>,
) -> BTreeMap<ResourceId, MachineCondition> {
    let outages = CommonCauses::find(desired, observed, index);
    let nodes = desired.topology.nodes.iter();
    let mut conditions = nodes
        .map(|node| {
            let condition = condition(desired, node, observed, index, &outages);
            if !matches!(
                condition,
                MachineCondition::Lost(_) | MachineCondition::Missing
            ) {
                return (node.id.clone(), condition);
            }
            let reason = reason_to_keep_member(observed, &node.id)
                .or_else(|| reason_to_keep_data(node, observed, index))
                .map(BlockReason::from)
                .or_else(|| reason_to_keep_replicas(desired, node, observed, index, data_guard));
            (
                node.id.clone(),
                reason.map_or(condition, MachineCondition::Held),
            )
        })
        .collect();
    limit_repairs(desired, observed, index, data_guard, &mut conditions);
    conditions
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
        return Some(
            "its etcd member was the leader, and the others have not elected a leader yet",
        );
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
    let is_unreachable = observed.history.initialised && observed.cluster().is_none();
    let may_have_data = node.has_role(Role::ControlPlane)
        && observed.history.prepared.contains(&node.id)
        && index.is_listed(&node.id);
    (is_unreachable && may_have_data)
        .then_some("the cluster is unreachable, and may need the etcd data on this machine")
}

fn condition(
    desired: &Desired,
    node: &Node,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    outages: &CommonCauses<'_>,
) -> MachineCondition {
    let existing = node.existing.as_deref();
    if let Some(other) = existing.and_then(|address| index.hosts.other_at(&node.id, address)) {
        return MachineCondition::blocked(address_of_another(desired, observed, node, other));
    }
    if observed.answers(&node.id) {
        return MachineCondition::Fine;
    }
    let prepared = observed.history.prepared.contains(&node.id);
    if node.existing.is_some() {
        return if prepared || observed.machines.contains_key(&node.id) {
            MachineCondition::blocked("the existing host is unreachable")
        } else {
            MachineCondition::Unprepared
        };
    }
    match index.provider_view(&node.provider, &node.id) {
        ProviderView::Unreachable(error) => {
            MachineCondition::Held(unreachable_provider(&node.provider, error))
        }
        ProviderView::Absent if index.works(&node.id) => MachineCondition::blocked(format!(
            "{} does not list the machine, but the cluster reports it as healthy",
            node.provider
        )),
        ProviderView::Absent if prepared => {
            MachineCondition::Lost(format!("gone from {}", node.provider))
        }
        ProviderView::Absent => MachineCondition::Missing,
        ProviderView::Listed(machine) => {
            let is_spot = is_spot(desired, node);
            // An adopted machine that did not answer then is not known as prepared.
            let is_new = !prepared
                && index.node(&node.id).is_none()
                && (observed.cluster().is_some() || !observed.history.initialised);
            match (machine.state, outages.of(node)) {
                (MachineState::Stopped, _) if is_spot || is_new => {
                    MachineCondition::Lost("it was stopped".to_owned())
                }
                (MachineState::Stopped, _) => MachineCondition::Stopped,
                (MachineState::Error, Some(outage)) if prepared && !is_spot => {
                    MachineCondition::blocked(outage.clone())
                }
                (MachineState::Error, _)
                    if index.works(&node.id) || observed.login_error(&node.id).is_some() =>
                {
                    let provider = &node.provider;
                    MachineCondition::blocked(format!(
                        "{provider} reports the machine as failed, but it is running"
                    ))
                }
                (MachineState::Error, _) => {
                    MachineCondition::Lost("it has failed, or is being deleted".to_owned())
                }
                (MachineState::Building | MachineState::Running, _) if !prepared => {
                    MachineCondition::Unprepared
                }
                (MachineState::Building, _) => MachineCondition::blocked(format!(
                    "{} is starting or changing the machine",
                    node.provider
                )),
                (MachineState::Running, outage) => match (observed.login_error(&node.id), outage) {
                    (Some(error), _) => MachineCondition::blocked(format!(
                        "Quorate cannot log in, so the machine is neither restarted nor replaced: {}",
                        error.detail
                    )),
                    (None, Some(outage)) => MachineCondition::blocked(outage.clone()),
                    (None, None) => unreachable_machine(node, observed, index, is_spot),
                },
            }
        }
    }
}

/// What to do about a static host that the state knows under another id.
fn address_of_another(
    desired: &Desired,
    observed: &Observation,
    host: &Node,
    other: &ResourceId,
) -> String {
    // Two hosts with one address, in the manifest or in the state, are no renumbered host. They cannot
    // work: the address is also their endpoint in the mesh.
    let listed = desired.topology.node(other);
    let recorded = |id: &ResourceId| observed.history.peers.get(id).and_then(|peer| peer.public);
    if listed.is_some_and(|it| it.existing == host.existing)
        || recorded(&host.id) == recorded(other)
    {
        return format!(
            "the host shares its IP address with {other}, and a different `sshPort` does not \
             separate them in the mesh: list both hosts, each with its own `address`"
        );
    }
    let (pool, number) = other.as_str().rsplit_once('/').unwrap_or_default();
    if host.id.as_str().starts_with(&format!("{pool}/")) {
        format!(
            "its address belongs to {other}: hosts are identified by their position in the list \
             unless they have a number, so give this host `number: {number}`"
        )
    } else {
        format!(
            "its address belongs to {other}: to move a host to another node pool, first apply \
             the manifest without it"
        )
    }
}

/// The condition of a machine that does not answer, although its provider reports that it runs.
fn unreachable_machine(
    node: &Node,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    is_spot: bool,
) -> MachineCondition {
    let held = |why: &str| MachineCondition::blocked(why);
    if index.works(&node.id) {
        return held("Quorate cannot reach the machine, but the cluster reports it as healthy");
    }
    if let Some(sign) = observed.life_signs.get(&node.id) {
        return match sign {
            LifeSign::HealthCheck => {
                held("the machine is unreachable over SSH, but passes its health check")
            }
            LifeSign::Handshake(_) => held(
                "the machine is unreachable over SSH, but a peer has had a WireGuard handshake \
                 with it in the last three minutes",
            ),
            LifeSign::Unknown(why) => MachineCondition::blocked(format!(
                "the machine is unreachable over SSH, and its repair is blocked because {why}"
            )),
        };
    }
    let history = &observed.history;
    let is_lost = history.lost.contains(&node.id);
    let is_node = node.has_role(Role::ControlPlane) || node.has_role(Role::Worker);
    match history
        .revivals
        .get(&node.id)
        .or(is_lost.then_some(&Revival::Due))
    {
        Some(Revival::Booting) => held("the machine was started, but is not reachable yet"),
        Some(revival) if is_lost && (is_spot || *revival == Revival::Failed) => {
            MachineCondition::Lost(
                "it was unreachable for longer than the repair timeout".to_owned(),
            )
        }
        // Only its ssh may be broken, and a restart would stop what it serves.
        Some(Revival::Due) if is_node && history.initialised && observed.cluster().is_none() => {
            held(
                "both the machine and the cluster are unreachable, so the node's health is unknown",
            )
        }
        Some(Revival::Due) if !is_spot => MachineCondition::Silent,
        Some(Revival::Due | Revival::Failed) | None => {
            held("the machine is unreachable; `quorate run` replaces it if it stays unreachable")
        }
    }
}
