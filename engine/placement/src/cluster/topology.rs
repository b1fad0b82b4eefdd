//! The pods of a counter, summed up by the domains of a topology key.

use super::node_rules::NodeFit;
use super::template::{Spread, Template, Term};
use super::{Cluster, NodeState};

/// Pods by domain.
#[derive(Debug)]
pub(super) struct DomainCounts<'a> {
    pub(super) counter: usize,
    domain_of: &'a [Option<u32>],
    pods: Vec<u32>,
    /// The pods of all domains.
    pub(super) total: u32,
}

impl DomainCounts<'_> {
    /// The pods in the domain of a node; none if it lacks the label.
    pub(super) fn at(&self, node: usize) -> Option<u32> {
        Some(self.pods[self.domain_of[node]? as usize])
    }

    /// The number of domains that these nodes are in, and the fewest pods of one of them.
    pub(super) fn among(&self, nodes: impl Iterator<Item = usize>) -> (u32, u32) {
        let mut is_seen = vec![false; self.pods.len()];
        let (mut domains, mut fewest) = (0, u32::MAX);
        for domain in nodes.filter_map(|node| self.domain_of[node]) {
            if !std::mem::replace(&mut is_seen[domain as usize], true) {
                domains += 1;
                fewest = fewest.min(self.pods[domain as usize]);
            }
        }
        (domains, fewest)
    }
}

impl Cluster {
    /// The pods that count for an affinity term.
    pub(super) fn affinity_counts(&self, term: Term) -> DomainCounts<'_> {
        let by_node = self.counts[term.counter].iter();
        let by_node = by_node.filter(|(node, _)| self.states[**node] != NodeState::Deleted);
        self.by_domain(term, by_node.map(|(node, count)| (*node, count.all)))
    }

    /// The pods that count for a spread constraint, on the nodes that `counts` accepts.
    pub(super) fn spread_counts(
        &self,
        spread: &Spread,
        counts: impl Fn(usize) -> bool,
    ) -> DomainCounts<'_> {
        let by_node = self.counts[spread.term.counter].iter();
        let by_node = by_node.filter(|(node, _)| counts(**node));
        let by_node = by_node.map(|(node, count)| (*node, count.not_terminating));
        self.by_domain(spread.term, by_node)
    }

    /// Whether the policies of a constraint let a node count. A cordoned node has a taint, too.
    pub(super) fn is_included(&self, pod: &Template, spread: &Spread, node: usize) -> bool {
        let fit: NodeFit = self.catalog.fits[pod.rules][node];
        let is_tainted = fit.is_tainted || fit.is_cordoned || self.is_out_of_reach(pod, node);
        self.states[node] != NodeState::Deleted
            && (fit.is_selected || !spread.honors_affinity)
            && !(is_tainted && spread.honors_taints)
    }

    /// Whether a node is unreachable, and the pod does not tolerate that.
    pub(super) fn is_out_of_reach(&self, pod: &Template, node: usize) -> bool {
        self.states[node] == NodeState::Unreachable && !pod.tolerates_unreachable
    }

    /// Whether a node has the labels of all these constraints.
    pub(super) fn has_keys(&self, spreads: &[Spread], node: usize) -> bool {
        let mut keys = spreads.iter().map(|it| &self.catalog.keys[it.term.key]);
        keys.all(|key| key.domain_of[node].is_some())
    }

    fn by_domain(
        &self,
        term: Term,
        by_node: impl Iterator<Item = (usize, u32)>,
    ) -> DomainCounts<'_> {
        let key = &self.catalog.keys[term.key];
        let (mut pods, mut total) = (vec![0; key.domains()], 0);
        for (node, count) in by_node {
            if let Some(domain) = key.domain_of[node] {
                pods[domain as usize] += count;
                total += count;
            }
        }
        DomainCounts {
            counter: term.counter,
            domain_of: &key.domain_of,
            pods,
            total,
        }
    }
}
