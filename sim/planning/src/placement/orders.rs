//! Evaluates a loss for different orders in which the lost nodes are detected.
//!
//! The loss of each node is detected when its own Lease expires, so the order is random. Placed pods do not move again,
//! so if capacity is short, the order decides which pods get it.

use super::{Aftermath, PodPlacement};
use crate::design::LostParts;
use quorate_impact::evaluator::{Loss, LossOutcome};
use quorate_placement::{NodeId, NodeState, Pod};
use std::collections::BTreeSet;

/// All orders are tried for up to this many nodes.
const MAX_NODES_FOR_ALL_ORDERS: usize = 4;

/// For more nodes, at most this many orders are tried, each with a different first node.
const MAX_ORDERS: usize = 24;

impl PodPlacement {
    /// Returns the aftermath of a loss with its nodes detected by ascending index, followed by those of other orders if
    /// the order can change which pods are placed. `is_frozen` means that etcd has no quorum, so no pod is replaced.
    pub(crate) fn aftermaths(&self, lost: &LostParts, is_frozen: bool) -> Vec<Aftermath> {
        let in_order = |nodes: &[usize]| {
            self.aftermath(Loss {
                is_frozen,
                ..self.loss_of(nodes)
            })
        };
        let nodes = Vec::from_iter(lost.nodes.iter().copied());
        let mut all = vec![in_order(&nodes)];
        let is_empty = |node: &usize| self.cluster.pods_on(NodeId(*node)).is_empty();
        let (without_pods, used): (Vec<usize>, Vec<usize>) = nodes.into_iter().partition(is_empty);
        if used.len() > 1 && self.order_may_matter(lost, &all[0].outcome) {
            let others = other_orders(&used).into_iter();
            all.extend(others.map(|order| in_order(&[&order[..], &without_pods[..]].concat())));
        }
        all
    }

    fn order_may_matter(&self, lost: &LostParts, outcome: &LossOutcome) -> bool {
        let scheduled = &outcome.scheduled;
        if scheduled.bound.is_empty() {
            return false;
        }
        let bound = scheduled.bound.iter().map(|(pod, _)| pod);
        let pods: Vec<Pod> = bound.chain(&scheduled.pending).copied().collect();
        let templates: BTreeSet<_> = pods.iter().map(|pod| pod.template).collect();
        let mut remaining = self.cluster.clone();
        for node in &lost.nodes {
            remaining.set_state(NodeId(*node), NodeState::Deleted);
        }
        !remaining.fit_in_any_order(&Vec::from_iter(templates), &pods)
    }
}

/// Returns orders of `nodes` other than the given one.
fn other_orders(nodes: &[usize]) -> Vec<Vec<usize>> {
    if nodes.len() <= MAX_NODES_FOR_ALL_ORDERS {
        let mut all = vec![Vec::new()];
        for node in nodes {
            all = all
                .iter()
                .flat_map(|order| insertions(order, *node))
                .collect();
        }
        all.retain(|order| order != nodes);
        return all;
    }
    let offsets = (0..nodes.len()).step_by(nodes.len().div_ceil(MAX_ORDERS / 2));
    let rotated = offsets.map(|offset| {
        let mut order = nodes.to_vec();
        order.rotate_left(offset);
        order
    });
    let both = rotated.flat_map(|order| [order.clone(), order.into_iter().rev().collect()]);
    both.filter(|order| order != nodes).collect()
}

/// Returns every order that results from inserting `node` into `order`.
fn insertions(order: &[usize], node: usize) -> Vec<Vec<usize>> {
    let at = |position| {
        let mut extended = order.to_vec();
        extended.insert(position, node);
        extended
    };
    (0..=order.len()).map(at).collect()
}

#[cfg(test)]
mod tests {
    use super::other_orders;

    #[test]
    fn orders_are_complete_up_to_four_nodes() {
        assert_eq!(other_orders(&[1, 2]), [vec![2, 1]]);
        let mut three = other_orders(&[1, 2, 3]);
        three.sort();
        three.dedup();
        assert_eq!(three.len(), 5);
        assert!(!three.contains(&vec![1, 2, 3]));
        let nodes: Vec<usize> = (0..100).collect();
        let some = other_orders(&nodes);
        assert!((10..=24).contains(&some.len()), "{}", some.len());
        for mut order in some {
            assert_ne!(order, nodes);
            order.sort_unstable();
            assert_eq!(order, nodes, "every node once");
        }
    }
}
