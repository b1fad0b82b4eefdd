//! Whether the order in which lost nodes are noticed makes a difference.
//!
//! Each node is noticed when its own lease expires, so the order is random. Placed pods do not move
//! again, so where room is short the order decides which pods get it.

use super::PodPlacement;
use crate::design::{Design, LostParts};
use quorate_engine::placement::NodeId;
use std::collections::BTreeMap;

/// For up to so many nodes all orders are tried.
const ALL_ORDERS: usize = 4;

/// For more nodes at most so many orders are tried, each with another first node.
const SOME_ORDERS: usize = 24;

impl PodPlacement {
    /// The placements after a loss for other orders. Empty if no order can change which pods are
    /// placed.
    pub(crate) fn after_loss_in_other_orders(
        &self,
        design: &Design,
        lost: &LostParts,
    ) -> Vec<Self> {
        let nodes: Vec<usize> = lost.nodes.iter().copied().collect();
        let nodes: Vec<usize> = nodes.into_iter().filter(|at| self.has_pods(*at)).collect();
        if nodes.len() < 2 || self.has_room_for_any_order(lost) {
            return Vec::new();
        }
        let others = orders(&nodes);
        let others = others
            .iter()
            .map(|order| self.rescheduled_in_order(lost, order));
        others.map(|next| next.with_volumes(self, design)).collect()
    }

    fn has_pods(&self, node: usize) -> bool {
        !self.cluster.pods_on(NodeId(node)).is_empty()
    }

    /// A sufficient condition for every pod to find a node in any order. The other pods can close a
    /// node to a pod only by taking more of a resource than the pod leaves free; together they take no
    /// more than they request.
    fn has_room_for_any_order(&self, lost: &LostParts) -> bool {
        let (cluster, asks) = (&self.cluster, &self.input.requests);
        if asks.iter().any(|ask| ask.strict_spread.is_some()) {
            return false;
        }
        let on_lost = lost
            .nodes
            .iter()
            .flat_map(|at| cluster.pods_on(NodeId(*at)));
        let mut displaced = BTreeMap::new();
        for pod in on_lost.map(|bound| &bound.pod).chain(&self.queue) {
            *displaced.entry(pod.template).or_insert(0.0) += 1.0;
        }
        let mut all = BTreeMap::<&str, f64>::new();
        for (template, pods) in &displaced {
            for (resource, amount) in cluster.requests(*template) {
                *all.entry(resource).or_default() += pods * amount as f64;
            }
        }
        displaced.keys().all(|template| {
            let left = self.room().open_nodes().filter(|at| lost.leaves(*at));
            let left = left.filter(|at| self.room().room_for(template.0, *at) > 0);
            // For each node, the share of all requests that closes it. The other pods have all of
            // each resource once, so they can close nodes with a sum of at most the number of resources.
            let shares = left.map(|at| {
                let shares = cluster.requests(*template).map(|(resource, amount)| {
                    (cluster.free(NodeId(at), resource) - amount + 1) as f64 / all[resource]
                });
                shares.fold(f64::INFINITY, f64::min)
            });
            let enough = cluster.requests(*template).count() as f64;
            let mut sums = shares.scan(0.0, |sum, share| {
                *sum += share;
                Some(*sum)
            });
            sums.any(|sum| sum > enough)
        })
    }
}

/// Orders other than this one.
fn orders(nodes: &[usize]) -> Vec<Vec<usize>> {
    if nodes.len() <= ALL_ORDERS {
        let mut all = vec![Vec::new()];
        for node in nodes {
            all = all
                .iter()
                .flat_map(|order| inserted(order, *node))
                .collect();
        }
        all.retain(|order| order != nodes);
        return all;
    }
    let turns = (0..nodes.len()).step_by(nodes.len().div_ceil(SOME_ORDERS / 2));
    let turned = turns.map(|by| {
        let mut order = nodes.to_vec();
        order.rotate_left(by);
        order
    });
    let both = turned.flat_map(|order| [order.clone(), order.into_iter().rev().collect()]);
    both.filter(|order| order != nodes).collect()
}

/// All orders with one more node.
fn inserted(order: &[usize], node: usize) -> Vec<Vec<usize>> {
    let at = |place| {
        let mut more = order.to_vec();
        more.insert(place, node);
        more
    };
    (0..=order.len()).map(at).collect()
}

#[cfg(test)]
mod tests {
    use super::orders;

    #[test]
    fn orders_are_complete_up_to_four_nodes() {
        assert_eq!(orders(&[1, 2]), [vec![2, 1]]);
        let mut three = orders(&[1, 2, 3]);
        three.sort();
        three.dedup();
        assert_eq!(three.len(), 5);
        assert!(!three.contains(&vec![1, 2, 3]));
        let nodes: Vec<usize> = (0..100).collect();
        let some = orders(&nodes);
        assert!((10..=24).contains(&some.len()), "{}", some.len());
        for mut order in some {
            assert_ne!(order, nodes);
            order.sort_unstable();
            assert_eq!(order, nodes, "every node once");
        }
    }
}
