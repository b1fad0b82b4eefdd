//! The condition of each machine, from three sources: its provider, the machine itself, and the
//! cluster.
//!
//! The sources may disagree. An unreachable machine is not necessarily lost, and a provider's API error says nothing
//! about the state of its machines.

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
use repairs::{Outages, is_spot, limit_repairs, reason_to_keep_replicas};
use std::collections::BTreeMap;

/// The condition of a machine, which determines what the plan does with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MachineCondition {
    /// The machine responds, and needs no action.
    Reachable,
    /// The machine exists but was never prepared. The plan prepares it.
    Unprepared,
    /// The machine does not exist. The plan creates it.
    Missing,
    /// The machine is powered off. The plan starts it, and the next plan observes what is installed.
    Stopped,
    /// The machine is running but has been unreachable for a while. The plan restarts it; the next one checks again.
    Unreachable,
    /// The machine is lost, for the given reason. The plan removes what is left of it and recreates it.
    Lost(String),
    /// The machine's state is uncertain, for the given reason. The plan does not change it.
    Blocked(BlockReason),
}

impl MachineCondition {
    pub(super) fn blocked(reason: impl Into<BlockReason>) -> Self {
        Self::Blocked(reason.into())
    }

    /// Whether this plan can neither change anything on the machine nor depend on it.
    pub(super) fn is_blocked(&self) -> bool {
        matches!(self, Self::Blocked(_) | Self::Stopped | Self::Unreachable)
    }
}

/// The conditions of all desired machines.
pub(super) fn conditions(
    desired: &Desired,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    data_guard: Option<&DataGuard<'_>>,
) -> BTreeMap<ResourceId, MachineCondition> {
    let outages = Outages::find(desired, observed, index);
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
                .or_else(|| reason_to_keep_etcd_data(node, observed, index))
                .map(BlockReason::from)
                .or_else(|| reason_to_keep_replicas(desired, node, observed, index, data_guard));
            (
                node.id.clone(),
                reason.map_or(condition, MachineCondition::Blocked),
            )
        })
        .collect();
    limit_repairs(desired, observed, index, data_guard, &mut conditions);
    conditions
}

/// Returns why a lost machine's etcd member cannot be removed yet, which blocks the machine's replacement.
///
/// Until the next election, the other members still report the old leader, and a leader is slow to notice that it has
/// lost its quorum. An observation from that interval is not safe to act on; the next one shows the actual leader.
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

/// Returns why a lost control plane machine is kept while the cluster is unreachable: it may recover, and its etcd
/// member may be needed to restore the quorum.
fn reason_to_keep_etcd_data(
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
    outages: &Outages<'_>,
) -> MachineCondition {
    let existing = node.existing.as_deref();
    if let Some(other) = existing.and_then(|address| index.hosts.other_at(&node.id, address)) {
        return MachineCondition::blocked(address_conflict_message(desired, observed, node, other));
    }
    if observed.responds(&node.id) {
        return MachineCondition::Reachable;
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
            MachineCondition::Blocked(unreachable_provider(&node.provider, error))
        }
        ProviderView::Absent if index.is_healthy(&node.id) => MachineCondition::blocked(format!(
            "{} does not list the machine, but the cluster reports it as healthy",
            node.provider
        )),
        ProviderView::Absent if prepared => {
            MachineCondition::Lost(format!("gone from {}", node.provider))
        }
        ProviderView::Absent => MachineCondition::Missing,
        ProviderView::Listed(machine) => {
            let is_spot = is_spot(desired, node);
            // A machine that was unreachable during its adoption is not recorded as prepared.
            let is_new = !prepared
                && index.node(&node.id).is_none()
                && (observed.cluster().is_some() || !observed.history.initialised);
            let outage = outages.affecting(node).filter(|_| !machine.partly_deleted);
            match (machine.state, outage) {
                (MachineState::Stopped, _) if is_spot || is_new => {
                    MachineCondition::Lost("it was stopped".to_owned())
                }
                (MachineState::Stopped, _) => MachineCondition::Stopped,
                (MachineState::Error, Some(outage)) if prepared && !is_spot => {
                    MachineCondition::blocked(outage.clone())
                }
                (MachineState::Error, _)
                    if index.is_healthy(&node.id) || observed.login_error(&node.id).is_some() =>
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

/// Returns the block message for an existing host whose address the state records under another id.
fn address_conflict_message(
    desired: &Desired,
    observed: &Observation,
    host: &Node,
    other: &ResourceId,
) -> String {
    // If two hosts share an address, in the manifest or in the state, the conflict is not just a host whose ID has
    // changed. Such hosts cannot work, because the address is also their mesh endpoint.
    let declared = desired.topology.node(other);
    let recorded = |id: &ResourceId| observed.history.peers.get(id).and_then(|peer| peer.public);
    if declared.is_some_and(|it| it.existing == host.existing)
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

/// Returns the condition of a machine that is unreachable although its provider reports it as running.
fn unreachable_machine(
    node: &Node,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    is_spot: bool,
) -> MachineCondition {
    let blocked = |why: &str| MachineCondition::blocked(why);
    if index.is_healthy(&node.id) {
        return blocked("Quorate cannot reach the machine, but the cluster reports it as healthy");
    }
    if let Some(sign) = observed.life_signs.get(&node.id) {
        return match sign {
            LifeSign::HealthCheck => {
                blocked("the machine is unreachable over SSH, but passes its health check")
            }
            LifeSign::Handshake(_) => blocked(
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
        Some(Revival::Booting) => blocked("the machine was started, but is not reachable yet"),
        Some(revival) if is_lost && (is_spot || *revival == Revival::Failed) => {
            MachineCondition::Lost(
                "it was unreachable for longer than the repair timeout".to_owned(),
            )
        }
        // Perhaps only SSH is broken, and a restart would interrupt the node's workloads.
        Some(Revival::Due) if is_node && history.initialised && observed.cluster().is_none() => {
            blocked(
                "both the machine and the cluster are unreachable, so the node's health is unknown",
            )
        }
        Some(Revival::Due) if !is_spot => MachineCondition::Unreachable,
        Some(Revival::Due | Revival::Failed) | None => {
            blocked("the machine is unreachable; `quorate run` replaces it if it stays unreachable")
        }
    }
}
