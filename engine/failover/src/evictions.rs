//! Decides from which nodes stateless pods are evicted before Kubernetes would evict them.

use crate::PeerHealth;

/// A node, as the witnesses and Kubernetes see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObservedNode<N> {
    /// The node.
    pub node: N,
    /// The witnesses' assessment of the node.
    pub state: PeerHealth,
    /// Whether the node's lease has expired, so that Kubernetes schedules no new pods there.
    pub is_unreachable: bool,
    /// Whether the node accepts pods without tolerations.
    pub takes_pods: bool,
}

/// The key of a `PreferNoSchedule` taint, which keeps the replacement of an evicted controller pod off lost nodes.
pub const LOST_TAINT: &str = "quorate.dev/lost";

/// Returns the nodes that are gone for both the witnesses and Kubernetes, or none if no node could take their pods.
#[must_use]
pub fn nodes_to_evict<N: Copy>(nodes: &[ObservedNode<N>]) -> Vec<N> {
    let is_target =
        |it: &ObservedNode<N>| it.takes_pods && !it.is_unreachable && !it.state.is_lost();
    let has_target = nodes.iter().any(is_target);
    let gone = nodes.iter().filter(|it| it.state == PeerHealth::Gone);
    let evicted = gone.filter(|it| it.is_unreachable && has_target);
    evicted.map(|it| it.node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use PeerHealth::{Gone, Lost, Responds};

    #[test]
    fn a_node_is_evicted_if_both_miss_it_and_another_takes_pods() {
        let nodes = [
            ('a', Gone, true, true),
            ('b', Gone, false, true),
            ('c', Lost, true, true),
            ('d', Responds, true, true),
            ('e', Responds, false, false),
            ('f', Responds, false, true),
        ];
        let nodes = nodes.map(|(node, state, is_unreachable, takes_pods)| ObservedNode {
            node,
            state,
            is_unreachable,
            takes_pods,
        });
        assert_eq!(nodes_to_evict(&nodes), ['a']);
        assert_eq!(nodes_to_evict(&nodes[..5]), []);
    }
}
