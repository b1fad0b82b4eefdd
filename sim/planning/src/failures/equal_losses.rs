//! Nodes whose loss has the same impact, so that one of them is evaluated for all.
//!
//! The impact of a lost worker follows from numbers: its pods of each workload, and its copies of their
//! volumes. That needs workloads of which either all lost pods fit elsewhere, or none, because one is
//! pending already. Control planes and load balancers are few, and each is evaluated.

use crate::design::{Design, LostParts};
use crate::placement::{Luck, OtherPlaces, PodPlacement, VolumeReplicas};
use quorate_manifest::manifest::Role;
use std::collections::{BTreeMap, BTreeSet};

/// A node's copies of a workload's volumes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct NodeReplicas {
    /// The fewest copies that one of these volumes has.
    fewest: Option<usize>,
    /// Volumes with their only copy here: those of pods that are here, and others.
    last: [u32; 2],
    /// Pods here that do not run, because no disk has room for their volume.
    idle: u32,
}

/// Up to so many nodes, each loss is evaluated whose outcome depends on where a pod happens to be. With
/// more, one node stands for those to which the same workloads could move.
const EACH_WITH_MOVES: usize = 100;

/// By node, then by workload.
type ReplicasByNode = Vec<BTreeMap<usize, NodeReplicas>>;

/// For each node the number of its kind. None: its loss is like no other.
pub(super) fn equal_losses(
    design: &Design,
    placement: &PodPlacement,
    others: &OtherPlaces,
) -> Vec<Option<usize>> {
    let mut kinds = vec![None; design.nodes().len()];
    if placement.may_gain_from_a_loss() {
        return kinds;
    }
    let mut special: BTreeSet<usize> = design.nodes_with_role(Role::ControlPlane).collect();
    for balancer in &design.manifest.spec.load_balancers {
        special.extend(design.known_load_balancers(balancer));
    }
    let pairs = design.hubs.iter();
    special.extend(pairs.flat_map(|pair| [pair.between[0], pair.hub]));
    let copies = copies_by_node(placement);
    let mut is_short = placement.shortage_test();
    let mut known = BTreeMap::new();
    for (at, node) in design.nodes().iter().enumerate() {
        if special.contains(&at) || is_short(&[at]) {
            continue;
        }
        let lost = LostParts {
            nodes: BTreeSet::from([at]),
            ..LostParts::default()
        };
        let moves = [Luck::Bad, Luck::Good].map(|luck| others.moves(placement, &lost, luck));
        if moves.iter().any(|it| !it.is_empty()) && design.nodes().len() <= EACH_WITH_MOVES {
            continue;
        }
        let moved = moves.map(|moves| Vec::from_iter(moves.into_iter().map(|it| it.0)));
        let kind = (
            node.pool,
            &node.region,
            &node.zone,
            placement.pods_on(&lost),
            &copies[at],
            moved,
        );
        let next = known.len();
        kinds[at] = Some(*known.entry(kind).or_insert(next));
    }
    kinds
}

fn copies_by_node(placement: &PodPlacement) -> ReplicasByNode {
    let mut found = ReplicasByNode::new();
    found.resize_with(placement.input.nodes.len(), BTreeMap::new);
    for volume in &placement.volumes {
        let nodes = volume.nodes();
        let pod = placement.pods[volume.workload][volume.number];
        if let Some(node) = pod.filter(|_| volume.copies == Some(VolumeReplicas::NoRoom)) {
            found[node].entry(volume.workload).or_default().idle += 1;
        }
        for node in nodes {
            let here = found[*node].entry(volume.workload).or_default();
            here.fewest = Some(here.fewest.unwrap_or(usize::MAX).min(nodes.len()));
            if nodes.len() == 1 {
                here.last[usize::from(pod != Some(*node))] += 1;
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failures::loss::LossAnalysis;
    use crate::placement::tests::{any_design, design};
    use crate::recovery::Elections;
    use proptest::prelude::*;
    use quorate_model::random::Seed;
    use serde_json::{Value, json};

    /// Otherwise each of a thousand nodes would be evaluated.
    #[test]
    fn nodes_are_equal_although_pods_are_pending() {
        let workloads = json!([
            {"name": "web", "replicas": 40, "requests": {"cpu": 1}},
            {"name": "small", "replicas": 4, "requests": {"cpu": "100m"}},
        ]);
        let design = design(&[("w", "a", "fsn1", 6, 4, None)], &workloads, &Value::Null);
        let placement = PodPlacement::scheduled(&design, &LostParts::default());
        assert_eq!(placement.pending(), 22);
        let kinds = equal_losses(&design, &placement, &OtherPlaces::of(&design, &placement));
        let workers = design.nodes_with_role(Role::Worker).map(|at| kinds[at]);
        let kinds: BTreeSet<Option<usize>> = workers.collect();
        // With a small pod, and without one.
        assert_eq!(kinds, BTreeSet::from([Some(0), Some(1)]));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(150))]
        #[test]
        fn nodes_of_one_kind_have_equal_impact(seed in any::<u64>(), replicas in 0u32..=4) {
            let storage = match replicas {
                0 => Value::Null,
                4 => json!({"engine": "rook-ceph", "spread": "node"}),
                _ => json!({"engine": "longhorn", "replicas": replicas, "spread": "node"}),
            };
            let (design, _) = any_design(seed, &storage);
            let mut elections = Elections::default();
            elections.set_design(&design);
            let losses = LossAnalysis::new(&design, &mut elections, Seed(1));
            let kinds = equal_losses(&design, &losses.placement, &losses.others);
            let mut known = BTreeMap::new();
            for (at, kind) in kinds.into_iter().enumerate() {
                let Some(kind) = kind else { continue };
                let lost = LostParts { nodes: BTreeSet::from([at]), ..LostParts::default() };
                let (impact, ..) = losses.impact(&lost);
                let first = known.entry(kind).or_insert_with(|| impact.clone());
                prop_assert_eq!(&*first, &impact, "node {}", at);
            }
        }
    }
}
