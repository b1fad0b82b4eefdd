//! Remembers which nodes have refused a pod, so that similar pods do not try them again.

use super::filter::{Filter, Refusal, Victims};
use super::template::Template;

/// A pod's requirements on the node itself. Pods with equal demands are refused by the same nodes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Demand<'a> {
    /// The index of the pod's node selector, node affinity and tolerations in the catalog.
    rules: usize,
    tolerates_unreachable: bool,
    requests: &'a [(usize, u64)],
}

impl<'a> Demand<'a> {
    pub(super) fn of(pod: &'a Template) -> Self {
        Self {
            rules: pod.rules,
            tolerates_unreachable: pod.tolerates_unreachable,
            requests: &pod.requests,
        }
    }
}

/// The nodes that are known to refuse one [`Demand`], and so are *closed* to it. The set is valid until a node changes
/// or loses a pod.
#[derive(Default)]
pub(super) struct RefusingNodes {
    /// Whether each node is closed, up to the last closed node.
    is_closed: Vec<bool>,
    /// The number of closed nodes.
    pub(super) count: usize,
}

impl RefusingNodes {
    /// Returns the first nodes in `order` that pass the filter, at most `limit`.
    pub(super) fn feasible(
        &mut self,
        filter: &Filter<'_>,
        order: impl Iterator<Item = usize>,
        limit: usize,
    ) -> Vec<usize> {
        let (mut nodes, no_victims) = (Vec::with_capacity(limit), Victims::default());
        for node in order {
            if self.is_closed.get(node) == Some(&true) {
                continue;
            }
            match filter.refusal(node, &no_victims) {
                None => nodes.push(node),
                Some(
                    Refusal::Deleted
                    | Refusal::Cordoned
                    | Refusal::Taint
                    | Refusal::NodeAffinity
                    | Refusal::Resources
                    | Refusal::VolumeAffinity,
                ) => self.close(node),
                // The other filters depend on more than the demand, so a similar pod may still fit on this node.
                Some(_) => {}
            }
            if nodes.len() == limit {
                break;
            }
        }
        nodes
    }

    fn close(&mut self, node: usize) {
        if self.is_closed.len() <= node {
            self.is_closed.resize(node + 1, false);
        }
        self.is_closed[node] = true;
        self.count += 1;
    }
}
