//! Alternative placements of pods, and their effect on a loss.
//!
//! Which of several equally good nodes a pod gets depends on the cluster's history. A loss is therefore also evaluated
//! with one pod of each workload moved, if that pod decides the outcome: once to a lost node, and once to a remaining
//! node. The load on nodes can outweigh a workload's scheduling preferences, so in a small cluster all pods are also
//! scheduled again with other random seeds. One pod can be moved in each of those placements, too.

use super::{PodPlacement, SEED, VolumeReplicas};
use crate::design::{Design, LostParts};
use quorate_placement::{Cluster, NodeId, Pod, TemplateId};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// Whether pods are moved to produce the worst case or the best case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Luck {
    /// A pod moves to a node that is lost.
    Bad,
    /// A pod moves off a node that is lost.
    Good,
}

/// A move of a pod: its workload, its ordinal, and its new node.
pub(crate) type PodMove = (usize, usize, usize);

/// The node of each pod of a workload, in ascending order.
type Layout = Vec<usize>;

/// For one pod on each of a workload's nodes: its ordinal, and the other nodes on which it could run.
type OtherNodes = Vec<(usize, Vec<NodeId>)>;

/// The alternative nodes for the pods of one placement.
pub(crate) struct OtherPlacements {
    /// The alternative nodes, by workload.
    nodes: Vec<OtherNodes>,
    /// By workload: the numbers of lost pods at which the outcome changes. One is the number that takes the workload
    /// down. For a workload with data, 1 is another, because the pod may be the primary or stay on its node. For the
    /// backend of a webhook, so is the number of all its pods.
    thresholds: Vec<BTreeSet<usize>>,
    /// By workload: its layouts with other seeds. Their alternative nodes are computed lazily, as few losses need them.
    layouts: Vec<BTreeMap<Layout, OnceCell<OtherNodes>>>,
}

/// The maximum number of a workload's nodes from which a pod is moved.
const MAX_NODES: usize = 16;

/// The maximum number of other seeds to try.
const MAX_SEEDS: usize = 96;

/// The maximum number of pods to place over all seeds together.
const MAX_PODS: usize = 2_000;

impl OtherPlacements {
    pub(crate) fn new(design: &Design, placement: &PodPlacement) -> Self {
        let workloads = &design.manifest.spec.workloads;
        let mut empty = placement.input.empty.clone();
        let nodes = placement.pods.iter().enumerate().map(|(at, pods)| {
            let mut others = empty.trial(|it| placement.other_nodes(it, at, pods.iter().copied()));
            for (id, nodes) in &mut others {
                if design.kept_volumes.pods.contains_key(&(at, *id)) {
                    nodes.retain(|node| design.kept_volumes.old_nodes.contains(&node.0));
                }
            }
            others
        });
        let webhooks = workloads.iter().flat_map(|it| it.webhooks());
        let backends: BTreeSet<&String> = webhooks.flat_map(|it| &it.backends).collect();
        let thresholds = workloads
            .iter()
            .zip(&placement.pods)
            .map(|(workload, pods)| {
                let placed = pods.iter().flatten().count();
                let fatal_count =
                    (placed + 1).saturating_sub(workload.needed_pods(workloads) as usize);
                let with_data = (workload.is_stateful() || workload.is_stateful_set_without_data())
                    .then_some(1);
                let as_webhook = backends.contains(&workload.name).then_some(placed);
                with_data
                    .into_iter()
                    .chain(as_webhook)
                    .chain([fatal_count])
                    .collect()
            });
        Self {
            nodes: nodes.collect(),
            thresholds: thresholds.collect(),
            layouts: other_layouts(design, placement),
        }
    }

    /// Returns the moves of pods that make the outcome of a loss worse (`Luck::Bad`) or better (`Luck::Good`).
    pub(crate) fn moves(
        &self,
        placement: &PodPlacement,
        lost: &LostParts,
        luck: Luck,
    ) -> Vec<PodMove> {
        let is_source = |node: usize| lost.spares(node) == (luck == Luck::Bad);
        let lost_pods = placement.pods_on(lost);
        let (mut moves, mut empty) = (Vec::new(), None);
        for (workload, pods) in placement.pods.iter().enumerate() {
            let impact = |lost_count: usize| self.thresholds[workload].range(..=lost_count).count();
            let before = impact(lost_pods[workload]);
            // The gain is the number of thresholds that are crossed in the direction of `luck`.
            let gain = |lost_count: usize, moved: usize| match luck {
                Luck::Bad => impact(lost_count + moved).saturating_sub(before),
                Luck::Good => before.saturating_sub(impact(lost_count.saturating_sub(moved))),
            };
            let single_gain = gain(lost_pods[workload], 1);
            let single_move = (single_gain > 0)
                .then(|| one_move(&self.nodes[workload], |id| pods[id], is_source));
            let mut best = Vec::from_iter(single_move.flatten());
            let mut best_gain = gain(lost_pods[workload], best.len());
            let max_gain = gain(lost_pods[workload], pods.len());
            for (layout, others) in self.layouts[workload].iter().rev() {
                if best_gain == max_gain {
                    break;
                }
                let lost_count = layout.iter().filter(|node| !lost.spares(**node)).count();
                let mut single_move = None;
                if gain(lost_count, 1) > best_gain.max(gain(lost_count, 0)) {
                    let others = others.get_or_init(|| {
                        let empty = empty.get_or_insert_with(|| placement.input.empty.clone());
                        empty.trial(|it| {
                            placement.other_nodes(it, workload, layout.iter().copied().map(Some))
                        })
                    });
                    single_move = one_move(others, |id| Some(layout[id]), is_source);
                }
                let layout_gain = gain(lost_count, usize::from(single_move.is_some()));
                if layout_gain > best_gain {
                    best_gain = layout_gain;
                    best = layout
                        .iter()
                        .copied()
                        .enumerate()
                        .chain(single_move)
                        .collect();
                }
            }
            moves.extend(best.into_iter().map(|(id, to)| (workload, id, to)));
        }
        moves
    }
}

/// Finds a pod that can move off the nodes that satisfy `is_source`. Returns its ordinal and its new node.
fn one_move(
    others: &OtherNodes,
    node_of: impl Fn(usize) -> Option<usize>,
    is_source: impl Fn(usize) -> bool,
) -> Option<(usize, usize)> {
    let mut others = others
        .iter()
        .filter(|(id, _)| node_of(*id).is_some_and(&is_source));
    others.find_map(|(id, nodes)| Some((*id, nodes.iter().find(|it| !is_source(it.0))?.0)))
}

/// By workload: where the scheduler puts all of its pods if it breaks ties in other ways.
fn other_layouts(
    design: &Design,
    placement: &PodPlacement,
) -> Vec<BTreeMap<Layout, OnceCell<OtherNodes>>> {
    let mut layouts = vec![BTreeMap::new(); placement.pods.len()];
    if !design.kept_volumes.pods.is_empty() {
        return layouts;
    }
    let empty = PodPlacement::empty(placement.input.clone(), &placement.lost);
    let seeds = MAX_PODS.checked_div(empty.pending()).unwrap_or(0);
    for seed in (SEED + 1..).take(seeds.min(MAX_SEEDS)) {
        let mut other = empty.clone();
        other.schedule(Vec::new(), seed);
        for (at, pods) in other.pods.into_iter().enumerate() {
            let pods = placement.pods[at]
                .iter()
                .zip(pods)
                .map(|(was, is)| was.and(is));
            let nodes = pods.map(|node| node.filter(|it| placement.can_store_volume(at, *it)));
            if let Some(mut layout) = nodes.collect::<Option<Layout>>() {
                layout.sort_unstable();
                layouts[at].insert(layout, OnceCell::new());
            }
        }
    }
    layouts
}

impl PodPlacement {
    /// The other nodes on which a workload's pods could run. Only this workload's pods are bound in `empty`, because
    /// the other pods that fill a node could also have been placed elsewhere.
    fn other_nodes(
        &self,
        empty: &mut Cluster,
        workload: usize,
        pods: impl Iterator<Item = Option<usize>>,
    ) -> OtherNodes {
        let (template, mut pod_by_node) = (TemplateId(workload), BTreeMap::new());
        for (id, node) in pods.enumerate() {
            if let Some(node) = node.map(NodeId) {
                empty.bind(Pod { template, id }, node);
                pod_by_node.insert(node, id);
            }
        }
        let step = pod_by_node.len().div_ceil(MAX_NODES).max(1);
        let alternatives = pod_by_node.into_iter().step_by(step).map(|(node, id)| {
            let mut nodes = empty.equally_good_nodes(Pod { template, id }, node);
            nodes.retain(|node| self.can_store_volume(workload, node.0));
            (id, nodes)
        });
        alternatives.collect()
    }

    /// Returns a copy with these pods moved, together with the nearest replica of each pod's volume. Each pod fits on
    /// its new node alone, and each workload is evaluated alone, so a node may be overcommitted.
    pub(crate) fn with_moves(&self, moves: &[PodMove]) -> Self {
        let mut moved = self.clone();
        for (workload, id, to) in moves.iter().copied() {
            let from = moved.pods[workload][id].replace(to).expect("it has a node");
            let template = TemplateId(workload);
            moved.cluster.unbind(Pod { template, id }, NodeId(from));
            moved.cluster.bind(Pod { template, id }, NodeId(to));
            let mut volumes = moved.volumes.iter_mut();
            let volume = volumes.find(|it| (it.workload, it.number) == (workload, id));
            match volume.and_then(|volume| volume.replicas.as_mut()) {
                Some(VolumeReplicas::Local(node)) => *node = to,
                Some(VolumeReplicas::Whole(nodes)) if !nodes.contains(&to) => {
                    let domain_of = |node: usize| self.input.replica_domain(node);
                    let same_domain = nodes
                        .iter()
                        .position(|node| domain_of(*node) == domain_of(to));
                    if let Some(replica) = nodes.get_mut(same_domain.unwrap_or(0)) {
                        *replica = to;
                    }
                }
                _ => {}
            }
        }
        moved
    }

    fn can_store_volume(&self, workload: usize, node: usize) -> bool {
        let node = &self.input.nodes[node];
        let request = &self.input.requests[workload];
        request
            .volume_bytes
            .is_none_or(|bytes| match node.local_capacity {
                Some(capacity) if request.is_local => capacity >= bytes,
                _ if self.ceph.is_some() && !request.is_local => true,
                _ => node.stores_volumes && node.volume_capacity >= bytes,
            })
    }
}
