//! Which broken machines are repaired now: none in an outage, none whose data are needed, and only a
//! few at a time.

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

/// The prepared machines of a provider, or of the cluster.
#[derive(Debug, Clone, Copy, Default)]
struct Unreachability {
    machines: usize,
    /// Those that answer over ssh.
    answering: usize,
    /// Those that should run, and show no sign of life.
    silent: usize,
}

/// Failures of so many machines that they have a common cause, which new machines would not remove.
pub(super) struct CommonCauses<'a> {
    at_providers: BTreeMap<&'a str, String>,
    elsewhere: Option<String>,
}

impl<'a> CommonCauses<'a> {
    pub(super) fn find(
        desired: &'a Desired,
        observed: &Observation,
        index: &ObservationIndex<'_>,
    ) -> Self {
        let limits = desired.topology.manifest.spec.repair;
        let mut providers: BTreeMap<&str, Unreachability> = BTreeMap::new();
        let nodes = desired.topology.nodes.iter();
        for node in nodes.filter(|node| observed.history.prepared.contains(&node.id)) {
            let count = providers.entry(&node.provider).or_default();
            count.machines += 1;
            if observed.answers(&node.id) {
                count.answering += 1;
            } else if should_run(desired, node, index) && !index.works(&node.id) {
                count.silent += 1;
            }
        }
        let too_many = |count: Unreachability, place: &str| {
            let (silent, machines) = (count.silent, count.machines);
            limits.is_outage(silent, machines).then(|| {
                format!(
                    "{silent} of the {machines} machines {place} are unreachable: this counts as \
                     an outage, so none is restarted or replaced; spec.repair.maxUnhealthy sets \
                     the limit"
                )
            })
        };
        let mut at_providers = BTreeMap::new();
        // The outage of one provider must not stop repairs at the others, which carry its load.
        let mut others = Unreachability::default();
        for (provider, count) in providers {
            let machines = count.machines;
            let outage = match count.answering {
                0 if machines > 1 => Some(format!(
                    "all {machines} machines at {provider} are unreachable: this counts as an \
                     outage or a network partition, so Quorate waits for it to end"
                )),
                _ => too_many(count, &format!("at {provider}")),
            };
            if let Some(outage) = outage {
                at_providers.insert(provider, outage);
            } else {
                others.machines += count.machines;
                others.silent += count.silent;
            }
        }
        let place = if at_providers.is_empty() {
            "of the cluster"
        } else {
            "at the other providers"
        };
        Self {
            elsewhere: too_many(others, place),
            at_providers,
        }
    }

    /// The outage that a silent machine is part of.
    pub(super) fn of(&self, node: &Node) -> Option<&String> {
        let at_provider = self.at_providers.get(node.provider.as_str());
        at_provider.or(self.elsewhere.as_ref())
    }
}

/// Whether the provider may take a machine back at any time.
pub(super) fn is_spot(desired: &Desired, node: &Node) -> bool {
    desired.topology.manifest.spec.node_pools[node.pool].spot
}

/// Whether a machine exists, and neither a person nor the spot market has stopped it.
fn should_run(desired: &Desired, node: &Node, index: &ObservationIndex<'_>) -> bool {
    let view = index.provider_view(&node.provider, &node.id);
    let runs = |state| matches!(state, MachineState::Running | MachineState::Error);
    let is_listed = matches!(view, ProviderView::Listed(machine) if runs(machine.state));
    (is_listed && !is_spot(desired, node)) || node.existing.is_some()
}

/// Why a lost machine is not deleted, or one that is gone not made again: its data may be needed.
pub(super) fn reason_to_keep_replicas(
    desired: &Desired,
    node: &Node,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    data_guard: Option<&DataGuard<'_>>,
) -> Option<BlockReason> {
    let spec = &desired.topology.manifest.spec;
    let consent = &spec.volumes;
    let exists = index.is_listed(&node.id);
    let Some(data_guard) = data_guard else {
        let history = &observed.history;
        if !history.initialised || !node.has_role(Role::Worker) {
            return None;
        }
        if !exists {
            // It could not join now, and the storage would take it for an earlier machine of its name.
            let why = "will be created once the cluster is reachable and reports the state of its \
                 storage";
            return spec.storage.is_some().then(|| why.into());
        }
        let may_have_data =
            history.prepared.contains(&node.id) && !DataGuard::is_given_up(&node.id, consent);
        let why = "the cluster is unreachable, and the node may have the last replica of a volume";
        return may_have_data.then(|| why.into());
    };
    let disruption = if exists {
        Disruption::Destroy
    } else {
        Disruption::Forget
    };
    match data_guard.allow(&node.id, disruption, consent) {
        Ok(_) => None,
        // Rook's operator may need the new machine before Ceph can be read again.
        Err(DataRefusal::Unread(_))
            if !exists && data_guard.data().engine == Some(StorageEngine::RookCeph) =>
        {
            None
        }
        Err(refusal) => {
            let what = if exists {
                "cannot be replaced"
            } else {
                "the machine is gone, and cannot be recreated"
            };
            let reason = BlockReason::from_refusal(&refusal, &node.id);
            Some(reason.map_message(|why| format!("{what}: {why}")))
        }
    }
}

/// Leaves those machines for later that would be too many repairs at a time. Replacements come before
/// restarts, and control planes before the others.
pub(super) fn limit_repairs(
    desired: &Desired,
    observed: &Observation,
    index: &ObservationIndex<'_>,
    data_guard: Option<&DataGuard<'_>>,
    conditions: &mut BTreeMap<ResourceId, MachineCondition>,
) {
    let most = desired.topology.manifest.spec.repair.max_concurrent as usize;
    let rank = |node: &Node| match conditions[&node.id] {
        MachineCondition::Lost(_) if index.is_listed(&node.id) => Some(0),
        MachineCondition::Silent => Some(1),
        _ => None,
    };
    let nodes = desired.topology.nodes.iter();
    let mut broken: Vec<_> = nodes
        .filter_map(|node| Some((rank(node)?, !node.has_role(Role::ControlPlane), node)))
        .collect();
    broken.sort_by_key(|(rank, is_other, _)| (*is_other, *rank));
    let revivals = observed.history.revivals.values();
    let mut repairs = revivals.filter(|it| **it == Revival::Booting).count();
    let mut with_data: Option<&ResourceId> = None;
    for (rank, _, node) in broken {
        let has_data = rank == 0
            && data_guard
                .is_some_and(|data_guard| data_guard.is_concerned(&node.id, Disruption::Destroy));
        let counts = observed.history.prepared.contains(&node.id) && !is_spot(desired, node);
        let why = match with_data {
            Some(first) if has_data => {
                format!("the node has volume replicas, so it will be replaced after {first}")
            }
            _ if counts && repairs >= most => format!(
                "the machine is unreachable, and waits for its repair: spec.repair.maxConcurrent \
                 is {most}"
            ),
            _ => {
                repairs += usize::from(counts);
                with_data = with_data.or(has_data.then_some(&node.id));
                continue;
            }
        };
        conditions.insert(node.id.clone(), MachineCondition::blocked(why));
    }
}
