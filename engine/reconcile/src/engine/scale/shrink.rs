//! Scale-down: decides which nodes may be removed. Such a node is underutilized, its pods may be evicted and fit
//! elsewhere, and the data guard allows its evacuation.

use super::forecast::{Forecast, SEED};
use crate::data_guard::{DataGuard, Disruption};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ClusterView, NodeView};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::is_node_bound;
use quorate_model::topology::Topology;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// How long a node must be idle before it is removed (Cluster Autoscaler's default).
pub(super) const IDLE_BEFORE_REMOVAL: Span = Span::from_secs(600);

/// A node with more load than this, in thousandths, is never removed (Cluster Autoscaler's
/// default).
const LOAD_MAX_PERMILLE: u32 = 500;

/// Once this many nodes are removable, the rest are not evaluated. Only one node is removed at a time, and evaluating a
/// node takes time in proportion to the size of the cluster.
const MAX_REMOVABLE: usize = 30;

/// An underutilized node that is not removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct KeptNode {
    /// The node's machine.
    pub machine: ResourceId,
    /// Why the node is kept.
    pub why: String,
}

/// The result of evaluating the candidates for a scale-down.
#[derive(Default)]
pub(super) struct Verdicts {
    /// Nodes that could each be removed if the others stay, best candidate first.
    pub(super) removable: Vec<ResourceId>,
    pub(super) kept: Vec<KeptNode>,
}

/// The time since which each node has been removable.
#[derive(Debug, Clone, Default)]
pub(super) struct IdleNodes(BTreeMap<ResourceId, Time>);

impl IdleNodes {
    /// Updates the idle times, and returns the first of these nodes that has been removable for long enough.
    pub(super) fn due(&mut self, now: Time, removable: &[ResourceId]) -> Option<ResourceId> {
        let since = |id| self.0.get(id).copied().unwrap_or(now);
        self.0 = removable.iter().map(|id| (id.clone(), since(id))).collect();
        let is_due = |id: &&ResourceId| now.since(self.0[*id]) >= IDLE_BEFORE_REMOVAL;
        removable.iter().find(is_due).cloned()
    }
}

/// The ready, underutilized nodes in these pools. There are none while any node is drained, as in an upgrade, because
/// the other nodes have to take its pods.
pub(super) fn candidates<'a>(
    cluster: &'a ClusterView,
    topology: &Topology,
    pools: &BTreeSet<usize>,
) -> Vec<&'a NodeView> {
    if cluster.nodes.iter().any(|node| node.drained && node.ready) {
        return Vec::new();
    }
    let is_eligible = |node: &&NodeView| {
        let desired = topology.node(&node.machine);
        desired.is_some_and(|it| pools.contains(&it.pool)) && !node.control_plane
    };
    let idle = cluster.nodes.iter().filter(is_eligible);
    let idle = idle.filter(|node| node.ready && node.load_permille <= LOAD_MAX_PERMILLE);
    idle.collect()
}

/// Decides for each candidate whether it can be removed.
pub(super) fn verdicts(
    forecast: &mut Forecast<'_>,
    candidates: &[&NodeView],
    idle: &IdleNodes,
    cluster: &ClusterView,
    manifest: &Manifest,
) -> Verdicts {
    let data_guard = DataGuard::of(cluster);
    let mut candidates = candidates.to_vec();
    // Nodes that are already idle come first, then nodes without volume replicas, which need no data move.
    candidates.sort_by_key(|node| {
        let is_new = !idle.0.contains_key(&node.machine);
        let has_volume_replicas = data_guard.volumes_on(&node.machine).next().is_some();
        (
            is_new,
            has_volume_replicas,
            node.load_permille,
            &node.machine,
        )
    });
    forecast.reschedule_pods();
    let mut verdicts = Verdicts::default();
    for node in candidates {
        if verdicts.removable.len() == MAX_REMOVABLE {
            break;
        }
        let machine = node.machine.clone();
        let verdict = data_guard.allow(&machine, Disruption::Evacuate, &manifest.spec.volumes);
        let why = verdict.err().map(|refusal| refusal.to_string());
        let why = why.or_else(|| node.budgets.first().map(ToString::to_string));
        match why.or_else(|| why_pods_stay(forecast, &machine)) {
            Some(why) => verdicts.kept.push(KeptNode { machine, why }),
            None => verdicts.removable.push(machine),
        }
    }
    verdicts
}

fn why_pods_stay(forecast: &mut Forecast<'_>, machine: &ResourceId) -> Option<String> {
    let Some((node, observed)) = forecast.node_of(machine) else {
        return Some("its pods are not known".to_owned());
    };
    if observed.stays {
        return Some("it has the annotation scale-down-disabled".to_owned());
    }
    let bound = forecast.cluster.pods_on(node).iter();
    let pods = bound.filter(|it| !it.terminating).map(|it| it.pod);
    let pods = pods.filter(|pod| !is_node_bound(forecast.cluster.template(pod.template)));
    let pods: Vec<_> = pods.collect();
    for group in pods.iter().filter_map(|pod| forecast.group_of(*pod)) {
        if let Some(why) = group.stays.as_ref().or(group.unknown_rule.as_ref()) {
            return Some(format!(
                "a pod of {} cannot be evicted, because {why}",
                group.workload
            ));
        }
    }
    let cluster = &mut forecast.cluster;
    let moved = cluster.trial(|cluster| cluster.move_pods_away(node, &pods, SEED));
    let (pod, why) = moved.err()?;
    let workload = forecast.group_of(pod).map_or("", |it| &it.workload);
    Some(format!("a pod of {workload} fits nowhere else: {why}"))
}
