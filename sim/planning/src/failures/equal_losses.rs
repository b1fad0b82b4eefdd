//! Groups nodes whose loss has the same impact, so that only one node of each group is evaluated.
//!
//! The impact of a lost worker follows from counts: its pods of each workload, and its replicas of their volumes. The
//! counts are enough only if, for each workload, either all lost pods fit elsewhere, or none does because one is
//! already pending. Any other node is evaluated separately. Control plane nodes and load balancers are few, so each of
//! them is evaluated.

use crate::design::{Design, LostParts};
use crate::placement::{Luck, OtherPlacements, PodPlacement, VolumeReplicas};
use quorate_manifest::manifest::Role;
use std::collections::{BTreeMap, BTreeSet};

/// A node's replicas of one workload's volumes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct NodeReplicas {
    /// The lowest replica count among these volumes.
    min_replicas: Option<usize>,
    /// The number of volumes whose only replica is on this node: for pods on this node, and for other pods.
    sole_replicas: [u32; 2],
    /// Pods on this node that do not run, because no disk has enough free space for their volume.
    blocked_pods: u32,
}

/// Up to this many nodes, each loss whose outcome depends on where a pod happens to run is evaluated separately. With
/// more nodes, one node stands for all nodes to which the same workloads could move.
const MAX_NODES_EVALUATED_SINGLY: usize = 100;

/// Indexed by node, then by workload.
type ReplicasByNode = Vec<BTreeMap<usize, NodeReplicas>>;

/// Returns the index of each node's group, or `None` if the node's loss has to be evaluated separately.
pub(super) fn equal_losses(
    design: &Design,
    placement: &PodPlacement,
    alternatives: &OtherPlacements,
) -> Vec<Option<usize>> {
    let mut groups = vec![None; design.nodes().len()];
    if placement.may_gain_from_a_loss() {
        return groups;
    }
    let mut ungrouped: BTreeSet<usize> = design.nodes_with_role(Role::ControlPlane).collect();
    for balancer in &design.manifest.spec.load_balancers {
        ungrouped.extend(design.known_load_balancers(balancer));
    }
    let pairs = design.relay_nodes.iter();
    ungrouped.extend(pairs.flat_map(|pair| [pair.between[0], pair.relay_node]));
    let replicas = replicas_by_node(placement);
    let mut causes_shortage = placement.shortage_test();
    let mut group_by_key = BTreeMap::new();
    for (at, node) in design.nodes().iter().enumerate() {
        if ungrouped.contains(&at) || causes_shortage(&[at]) {
            continue;
        }
        let lost = LostParts {
            nodes: BTreeSet::from([at]),
            ..LostParts::default()
        };
        let moves = [Luck::Bad, Luck::Good].map(|luck| alternatives.moves(placement, &lost, luck));
        if moves.iter().any(|it| !it.is_empty())
            && design.nodes().len() <= MAX_NODES_EVALUATED_SINGLY
        {
            continue;
        }
        let moved_workloads = moves.map(|moves| Vec::from_iter(moves.into_iter().map(|it| it.0)));
        let key = (
            node.pool,
            &node.region,
            &node.zone,
            placement.pods_on(&lost),
            &replicas[at],
            moved_workloads,
        );
        let next = group_by_key.len();
        groups[at] = Some(*group_by_key.entry(key).or_insert(next));
    }
    groups
}

fn replicas_by_node(placement: &PodPlacement) -> ReplicasByNode {
    let mut by_node = ReplicasByNode::new();
    by_node.resize_with(placement.input.nodes.len(), BTreeMap::new);
    for volume in &placement.volumes {
        let nodes = volume.nodes();
        let pod = placement.pods[volume.workload][volume.number];
        if let Some(node) = pod.filter(|_| volume.replicas == Some(VolumeReplicas::NoCapacity)) {
            by_node[node]
                .entry(volume.workload)
                .or_default()
                .blocked_pods += 1;
        }
        for node in nodes {
            let entry = by_node[*node].entry(volume.workload).or_default();
            entry.min_replicas = Some(entry.min_replicas.unwrap_or(usize::MAX).min(nodes.len()));
            if nodes.len() == 1 {
                entry.sole_replicas[usize::from(pod != Some(*node))] += 1;
            }
        }
    }
    by_node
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
        let kinds = equal_losses(
            &design,
            &placement,
            &OtherPlacements::new(&design, &placement),
        );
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
            let kinds = equal_losses(&design, &losses.placement, &losses.alternatives);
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
