//! Where pods could be as well, and what that means for a loss.
//!
//! Of nodes that are equally good by a workload's rules, the history of a cluster chooses one. So a loss
//! is also evaluated with one pod of each workload elsewhere, if that pod decides the outcome: once on
//! a lost node, and once on a remaining one.

use super::{PodPlacement, VolumeCopies};
use crate::design::{Design, LostParts};
use quorate_engine::placement::{Cluster, NodeId, Pod, TemplateId};
use std::collections::{BTreeMap, BTreeSet};

/// For whom pods are moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Luck {
    /// A pod moves to a node that is lost.
    Bad,
    /// A pod leaves such a node.
    Good,
}

/// A pod, by workload and number, with another node for it.
pub(crate) type PodMove = (usize, usize, usize);

/// The other places of the pods of one placement.
pub(crate) struct OtherPlaces {
    /// By workload: one pod of each of its nodes, by number, with the nodes that it could have.
    nodes: Vec<Vec<(usize, Vec<NodeId>)>>,
    /// By workload: so many lost pods take it down. With data the first one counts too: it may be
    /// the primary, or stay on its node.
    decisive: Vec<BTreeSet<usize>>,
}

/// Pods on at most so many nodes of a workload are tried elsewhere.
const MOST_NODES: usize = 16;

impl OtherPlaces {
    pub(crate) fn of(design: &Design, placement: &PodPlacement) -> Self {
        let all = &design.manifest.spec.workloads;
        let mut empty = placement.input.empty.clone();
        let nodes =
            (0..all.len()).map(|at| empty.trial(|it| other_nodes(it, (design, placement), at)));
        let decisive = all.iter().zip(&placement.pods).map(|(workload, pods)| {
            let placed = pods.iter().flatten().count();
            let fatal = (placed + 1).saturating_sub(workload.needed_pods(all) as usize);
            let with_data = (workload.is_stateful() || workload.stays_without_data()).then_some(1);
            with_data.into_iter().chain([fatal]).collect()
        });
        Self {
            nodes: nodes.collect(),
            decisive: decisive.collect(),
        }
    }

    /// The moves that change the outcome of a loss, at most one for each workload.
    pub(crate) fn moves(
        &self,
        placed: &PodPlacement,
        lost: &LostParts,
        luck: Luck,
    ) -> Vec<PodMove> {
        let is_from = |node: usize| lost.leaves(node) == (luck == Luck::Bad);
        let moves = placed
            .pods
            .iter()
            .enumerate()
            .filter_map(|(workload, pods)| {
                let hit = pods
                    .iter()
                    .flatten()
                    .filter(|it| !lost.leaves(**it))
                    .count();
                if !self.decisive[workload].contains(&(hit + usize::from(luck == Luck::Bad))) {
                    return None;
                }
                let others = self.nodes[workload].iter();
                let mut others = others.filter(|(number, _)| pods[*number].is_some_and(is_from));
                others.find_map(|(number, nodes)| {
                    let to = nodes.iter().find(|node| !is_from(node.0))?;
                    Some((workload, *number, to.0))
                })
            });
        moves.collect()
    }
}

/// Where pods of a workload could be as well. It is alone in the cluster: the pods that fill a node
/// could be elsewhere, too.
fn other_nodes(
    empty: &mut Cluster,
    (design, placement): (&Design, &PodPlacement),
    workload: usize,
) -> Vec<(usize, Vec<NodeId>)> {
    let (template, mut last) = (TemplateId(workload), BTreeMap::new());
    for (id, node) in placement.pods[workload].iter().enumerate() {
        if let Some(node) = node.map(NodeId) {
            empty.bind(Pod { template, id }, node);
            last.insert(node, id);
        }
    }
    let step = last.len().div_ceil(MOST_NODES).max(1);
    let each = last.into_iter().step_by(step).map(|(node, id)| {
        let mut nodes = empty.equally_good_nodes(Pod { template, id }, node);
        nodes.retain(|node| placement.can_hold_volume(workload, node.0));
        if design.kept.pods.contains_key(&(workload, id)) {
            nodes.retain(|node| design.kept.old_nodes.contains(&node.0));
        }
        (id, nodes)
    });
    each.collect()
}

impl PodPlacement {
    /// The same placement with these pods on other nodes, and the nearest copies of their volumes too.
    /// Each pod fits there alone, and each workload is judged alone, so the node may be overfull.
    pub(crate) fn with_moves(&self, moves: &[PodMove]) -> Self {
        let mut moved = self.clone();
        for (workload, id, to) in moves.iter().copied() {
            let from = moved.pods[workload][id].replace(to).expect("it has a node");
            let template = TemplateId(workload);
            moved.cluster.unbind(Pod { template, id }, NodeId(from));
            moved.cluster.bind(Pod { template, id }, NodeId(to));
            let mut volumes = moved.volumes.iter_mut();
            let volume = volumes.find(|it| (it.workload, it.number) == (workload, id));
            match volume.and_then(|volume| volume.copies.as_mut()) {
                Some(VolumeCopies::Local(node)) => *node = to,
                Some(VolumeCopies::Whole(nodes)) if !nodes.contains(&to) => {
                    let place = |node: usize| self.input.copy_place(node);
                    let near = nodes.iter().position(|node| place(*node) == place(to));
                    if let Some(copy) = nodes.get_mut(near.unwrap_or(0)) {
                        *copy = to;
                    }
                }
                _ => {}
            }
        }
        moved
    }

    fn can_hold_volume(&self, workload: usize, node: usize) -> bool {
        let node = &self.input.nodes[node];
        let data = self.input.requests[workload].data;
        data.is_none_or(|bytes| self.ceph.is_some() || (node.stores && node.volume_room >= bytes))
    }
}
