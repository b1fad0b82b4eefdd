//! Decides which broken machines are repaired now: only a few at a time, none during an outage, and none whose data is
//! still needed.

use super::MachineCondition;
use crate::data_guard::{DataGuard, DataRefusal, Disruption};
use crate::plan::index::ObservationIndex;
use crate::plan::reasons::BlockReason;
use quorate_manifest::manifest::{Role, StorageEngine};
use quorate_model::call::MachineState;
use quorate_model::graph::Desired;
use quorate_model::observation::{Observation, ProviderView, Revival};
use quorate_model::resource::ResourceId;
use quorate_model::topology::Node;
use std::collections::BTreeMap;

/// Counts of the prepared machines at one provider, or in the cluster.
#[derive(Debug, Clone, Copy, Default)]
struct MachineCounts {
    machines: usize,
    /// Machines that respond over SSH.
    responding: usize,
    /// Machines that should be running but show no sign of life.
    unreachable: usize,
}

/// Outages: so many machines have failed that the cause must be shared, and replacing them would not help.
pub(super) struct Outages<'a> {
    /// The description of the outage at each provider that has one.
    at_providers: BTreeMap<&'a str, String>,
    /// The description of an outage across the remaining providers together.
    elsewhere: Option<String>,
}

impl<'a> Outages<'a> {
    pub(super) fn find(
        desired: &'a Desired,
        observed: &Observation,
        index: &ObservationIndex<'_>,
    ) -> Self {
        let limits = desired.topology.manifest.spec.repair;
        let mut providers: BTreeMap<&str, MachineCounts> = BTreeMap::new();
        let nodes = desired.topology.nodes.iter();
        for node in nodes.filter(|node| observed.history.prepared.contains(&node.id)) {
            let count = providers.entry(&node.provider).or_default();
            count.machines += 1;
            if observed.responds(&node.id) {
                count.responding += 1;
            } else if should_run(desired, node, index) && !index.is_healthy(&node.id) {
                count.unreachable += 1;
            }
        }
        let describe_outage = |count: MachineCounts, scope: &str| {
            let (unreachable, machines) = (count.unreachable, count.machines);
            limits.is_outage(unreachable, machines).then(|| {
                format!(
                    "{unreachable} of the {machines} machines {scope} are unreachable: this counts as \
                     an outage, so none is restarted or replaced; spec.repair.maxUnhealthy sets \
                     the limit"
                )
            })
        };
        let mut at_providers = BTreeMap::new();
        // The outage of one provider must not stop repairs at the others, which carry its load.
        let mut others = MachineCounts::default();
        for (provider, count) in providers {
            let machines = count.machines;
            let outage = match count.responding {
                0 if machines > 1 => Some(format!(
                    "all {machines} machines at {provider} are unreachable: this counts as an \
                     outage or a network partition, so Quorate waits for it to end"
                )),
                _ => describe_outage(count, &format!("at {provider}")),
            };
            if let Some(outage) = outage {
                at_providers.insert(provider, outage);
            } else {
                others.machines += count.machines;
                others.unreachable += count.unreachable;
            }
        }
        let scope = if at_providers.is_empty() {
            "of the cluster"
        } else {
            "at the other providers"
        };
        Self {
            elsewhere: describe_outage(others, scope),
            at_providers,
        }
    }

    /// Returns the description of the outage that an unreachable machine belongs to, if any.
    pub(super) fn affecting(&self, node: &Node) -> Option<&String> {
        let at_provider = self.at_providers.get(node.provider.as_str());
        at_provider.or(self.elsewhere.as_ref())
    }
}

/// Whether the provider may reclaim the machine at any time.
pub(super) fn is_spot(desired: &Desired, node: &Node) -> bool {
    desired.topology.manifest.spec.node_pools[node.pool].spot
}

/// Whether the machine exists and has been neither stopped by a person, nor preempted, nor partly deleted.
fn should_run(desired: &Desired, node: &Node, index: &ObservationIndex<'_>) -> bool {
    let view = index.provider_view(&node.provider, &node.id);
    let runs = |state| matches!(state, MachineState::Running | MachineState::Error);
    let is_listed =
        matches!(view, ProviderView::Listed(it) if runs(it.state) && !it.partly_deleted);
    (is_listed && !is_spot(desired, node)) || node.existing.is_some()
}

/// Returns why a lost machine must not be deleted, or a missing one not recreated: its data may be needed.
pub(super) fn reason_to_keep_replicas(
    desired: &Desired,
    node: &Node,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    data_guard: Option<&DataGuard<'_>>,
) -> Option<BlockReason> {
    let spec = &desired.topology.manifest.spec;
    let approval = &spec.volumes;
    let exists = index.is_listed(&node.id);
    let Some(data_guard) = data_guard else {
        let history = &observed.history;
        if !history.initialised || !node.has_role(Role::Worker) {
            return None;
        }
        if !exists {
            // The machine could not join now, and the storage system would mistake it for its predecessor of that name.
            let why = "will be created once the cluster is reachable and reports the state of its \
                 storage";
            return spec.storage.is_some().then(|| why.into());
        }
        let may_have_data =
            history.prepared.contains(&node.id) && !DataGuard::may_lose_all(&node.id, approval);
        let why = "the cluster is unreachable, and the node may have the last replica of a volume";
        return may_have_data.then(|| why.into());
    };
    let disruption = if exists {
        Disruption::Destroy
    } else {
        Disruption::Forget
    };
    match data_guard.allow(&node.id, disruption, approval) {
        Ok(_) => None,
        // Rook's operator may need the new machine before Ceph can be read again.
        Err(DataRefusal::Unreadable(_))
            if !exists && data_guard.data().engine == Some(StorageEngine::RookCeph) =>
        {
            None
        }
        Err(refusal) => {
            let prefix = if exists {
                "cannot be replaced"
            } else {
                "the machine is gone, and cannot be recreated"
            };
            let reason = BlockReason::from_refusal(&refusal, &node.id);
            Some(reason.map_message(|why| format!("{prefix}: {why}")))
        }
    }
}

/// Blocks the repairs that exceed the concurrency limit. Control plane nodes have priority over other machines, and
/// replacements over restarts.
pub(super) fn limit_repairs(
    desired: &Desired,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    data_guard: Option<&DataGuard<'_>>,
    conditions: &mut BTreeMap<ResourceId, MachineCondition>,
) {
    let max_concurrent = desired.topology.manifest.spec.repair.max_concurrent as usize;
    let rank = |node: &Node| match conditions[&node.id] {
        MachineCondition::Lost(_) if index.is_listed(&node.id) => Some(0),
        MachineCondition::Unreachable => Some(1),
        _ => None,
    };
    let nodes = desired.topology.nodes.iter();
    let mut broken: Vec<_> = nodes
        .filter_map(|node| Some((rank(node)?, !node.has_role(Role::ControlPlane), node)))
        .collect();
    broken.sort_by_key(|(rank, is_not_control_plane, _)| (*is_not_control_plane, *rank));
    let revivals = observed.history.revivals.values();
    let mut repairs = revivals.filter(|it| **it == Revival::Booting).count();
    let mut data_repair: Option<&ResourceId> = None;
    for (rank, _, node) in broken {
        let has_data = rank == 0
            && data_guard
                .is_some_and(|data_guard| data_guard.must_serialize(&node.id, Disruption::Destroy));
        let is_limited = observed.history.prepared.contains(&node.id)
            && !is_spot(desired, node)
            && !index.is_partly_deleted(&node.id);
        let why = match data_repair {
            Some(first) if has_data => {
                format!("the node has volume replicas, so it will be replaced after {first}")
            }
            _ if is_limited && repairs >= max_concurrent => format!(
                "the machine is unreachable, and waits for its repair: spec.repair.maxConcurrent \
                 is {max_concurrent}"
            ),
            _ => {
                repairs += usize::from(is_limited);
                data_repair = data_repair.or(has_data.then_some(&node.id));
                continue;
            }
        };
        conditions.insert(node.id.clone(), MachineCondition::blocked(why));
    }
}
