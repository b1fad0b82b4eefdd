//! Remembers which nodes have refused a pod, so that similar pods do not try them again.

use super::filter::{Filter, Refusal, Victims};
use super::template::Template;

/// What a pod asks of a node itself. Pods with equal demands have the same closed nodes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Demand<'a> {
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

/// The nodes that are known to refuse one demand. This is valid until a node changes or loses a pod.
#[derive(Default)]
pub(super) struct ClosedNodes {
    /// By node, up to the last closed one.
    is_closed: Vec<bool>,
    pub(super) count: usize,
}

impl ClosedNodes {
    /// The first nodes in this order that pass the filter, at most so many.
    pub(super) fn feasible(
        &mut self,
        filter: &Filter<'_>,
        order: impl Iterator<Item = usize>,
        most: usize,
    ) -> Vec<usize> {
        let (mut nodes, none) = (Vec::with_capacity(most), Victims::default());
        for node in order {
            if self.is_closed.get(node) == Some(&true) {
                continue;
            }
            match filter.refusal(node, &none) {
                None => nodes.push(node),
                Some(
                    Refusal::Deleted
                    | Refusal::Cordoned
                    | Refusal::Taint
                    | Refusal::NodeAffinity
                    | Refusal::Resources
                    | Refusal::VolumeAffinity,
                ) => self.close(node),
                // The other filters depend on more than the demand.
                Some(_) => {}
            }
            if nodes.len() == most {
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
