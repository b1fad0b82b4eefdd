//! Which nodes lose their stateless pods before Kubernetes would evict them.

use crate::PeerHealth;

/// A node, as the witnesses and Kubernetes see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SeenNode<N> {
    /// The node.
    pub node: N,
    /// What the witnesses know.
    pub state: PeerHealth,
    /// Kubernetes has missed its lease, and puts no new pod there.
    pub is_unreachable: bool,
    /// It takes pods without tolerations.
    pub takes_pods: bool,
}

/// The key of a `PreferNoSchedule` taint, which keeps the successor of an evicted controller away from lost nodes.
pub const LOST_TAINT: &str = "quorate.dev/lost";

/// Those that both have given up. None if their pods had nowhere to go: they would only be back later.
#[must_use]
pub fn nodes_to_evict<N: Copy>(nodes: &[SeenNode<N>]) -> Vec<N> {
    let is_refuge = |it: &SeenNode<N>| it.takes_pods && !it.is_unreachable && !it.state.is_lost();
    let has_refuge = nodes.iter().any(is_refuge);
    let gone = nodes.iter().filter(|it| it.state == PeerHealth::Gone);
    let evicted = gone.filter(|it| it.is_unreachable && has_refuge);
    evicted.map(|it| it.node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use PeerHealth::{Answers, Gone, Lost};

    #[test]
    fn a_node_is_evicted_if_both_miss_it_and_another_takes_pods() {
        let nodes = [
            ('a', Gone, true, true),
            ('b', Gone, false, true),
            ('c', Lost, true, true),
            ('d', Answers, true, true),
            ('e', Answers, false, false),
            ('f', Answers, false, true),
        ];
        let nodes = nodes.map(|(node, state, is_unreachable, takes_pods)| SeenNode {
            node,
            state,
            is_unreachable,
            takes_pods,
        });
        assert_eq!(nodes_to_evict(&nodes), ['a']);
        assert_eq!(nodes_to_evict(&nodes[..5]), []);
    }
}
