//! Counts the pods that an affinity term or a spread constraint selects, by topology domain.

use super::node_rules::NodeFit;
use super::template::{Spread, Template, Term};
use super::{Cluster, NodeState, PodCount};
use std::borrow::Cow;

/// A rule that counts pods by domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CountingRule {
    Affinity(Term),
    Spread(Spread),
}

impl CountingRule {
    pub(super) fn term(self) -> Term {
        match self {
            Self::Affinity(term) => term,
            Self::Spread(spread) => spread.term,
        }
    }

    /// Returns the number of pods that this rule counts. Terminating pods count only for affinity.
    pub(super) fn pods(self, count: PodCount) -> u32 {
        match self {
            Self::Affinity(_) => count.all,
            Self::Spread(_) => count.not_terminating,
        }
    }
}

/// Pod counts by domain.
#[derive(Debug)]
pub(super) struct DomainCounts<'a> {
    pub(super) counter: usize,
    domain_of: &'a [Option<u32>],
    pods: Cow<'a, [u32]>,
    /// The number of pods in all domains.
    pub(super) total: u32,
}

impl DomainCounts<'_> {
    /// The pod count of a node's domain, or `None` if the node does not have the label.
    pub(super) fn at(&self, node: usize) -> Option<u32> {
        Some(self.pods[self.domain_of[node]? as usize])
    }

    /// The pod count of each domain that contains one of these nodes.
    pub(super) fn among(&self, nodes: impl Iterator<Item = usize>) -> impl Iterator<Item = u32> {
        let mut is_seen = vec![false; self.pods.len()];
        let domains = nodes.filter_map(|node| self.domain_of[node]);
        let domains =
            domains.filter(move |it| !std::mem::replace(&mut is_seen[*it as usize], true));
        domains
            .take(self.pods.len())
            .map(|it| self.pods[it as usize])
    }
}

impl Cluster {
    pub(super) fn affinity_counts(&self, term: Term) -> DomainCounts<'_> {
        self.by_domain(CountingRule::Affinity(term))
    }

    pub(super) fn spread_counts(&self, spread: &Spread) -> DomainCounts<'_> {
        self.by_domain(CountingRule::Spread(*spread))
    }

    /// The lowest pod count of any eligible domain, from which a `DoNotSchedule` constraint measures the skew.
    pub(super) fn global_minimum(&self, spread: &Spread, counts: &DomainCounts<'_>) -> u32 {
        let rule = CountingRule::Spread(*spread);
        if let Some(sums) = self.running_sums(rule) {
            return min_count(sums.of_eligible_domains(), spread.min_domains);
        }
        let nodes = (0..self.states.len()).filter(|it| self.counted_domain(rule, *it).is_some());
        min_count(counts.among(nodes), spread.min_domains)
    }

    /// The domain toward which a node's pods count, or `None` if they do not count.
    #[inline]
    pub(super) fn counted_domain(&self, rule: CountingRule, node: usize) -> Option<usize> {
        let domain = self.catalog.keys[rule.term().key].domain_of[node]?;
        let is_counted = match rule {
            CountingRule::Affinity(_) => self.states[node] != NodeState::Deleted,
            CountingRule::Spread(spread) => {
                let pod = &self.catalog.templates[spread.template];
                self.is_included(pod, &spread, node) && self.has_keys(pod, &spread, node)
            }
        };
        is_counted.then_some(domain as usize)
    }

    /// Whether a constraint's inclusion policies include a node. A cordoned node counts as tainted.
    #[inline]
    fn is_included(&self, pod: &Template, spread: &Spread, node: usize) -> bool {
        let fit: NodeFit = self.catalog.fits[pod.rules][node];
        let is_tainted =
            fit.is_tainted || fit.is_cordoned || self.is_barred_as_unreachable(pod, node);
        self.states[node] != NodeState::Deleted
            && (fit.is_selected || !spread.honors_affinity)
            && !(is_tainted && spread.honors_taints)
    }

    /// Whether a node is unreachable, and the pod does not tolerate that.
    pub(super) fn is_barred_as_unreachable(&self, pod: &Template, node: usize) -> bool {
        self.states[node] == NodeState::Unreachable && !pod.tolerates_unreachable
    }

    /// Whether a node has the topology keys of all constraints with the same `whenUnsatisfiable` as `spread`. The
    /// default constraints also apply to nodes that are missing one of their keys.
    #[inline]
    pub(super) fn has_keys(&self, pod: &Template, spread: &Spread, node: usize) -> bool {
        let spreads = if spread.is_strict {
            &pod.strict_spread
        } else {
            &pod.preferred_spread
        };
        let mut keys = spreads.iter().map(|it| &self.catalog.keys[it.term.key]);
        pod.source.spread.is_empty() || keys.all(|key| key.domain_of[node].is_some())
    }

    fn by_domain(&self, rule: CountingRule) -> DomainCounts<'_> {
        let Term { counter, key } = rule.term();
        let key = &self.catalog.keys[key];
        let counts = |pods, total| DomainCounts {
            counter,
            domain_of: &key.domain_of,
            pods,
            total,
        };
        if let Some(sums) = self.running_sums(rule) {
            return counts(Cow::Borrowed(&sums.pods[..]), sums.total);
        }
        let (mut pods, mut total) = (vec![0; key.domain_count()], 0);
        for (node, count) in &self.counts[counter] {
            if let Some(domain) = self.counted_domain(rule, *node) {
                pods[domain] += rule.pods(*count);
                total += rule.pods(*count);
            }
        }
        counts(Cow::Owned(pods), total)
    }
}

/// The lowest pod count of these domains, or 0 if there are too few domains.
fn min_count(domains: impl Iterator<Item = u32>, min_domains: u32) -> u32 {
    let (mut seen, mut fewest) = (0, u32::MAX);
    for pods in domains {
        if pods == 0 {
            return 0;
        }
        seen += 1;
        fewest = fewest.min(pods);
    }
    if seen >= min_domains.max(1) {
        fewest
    } else {
        0
    }
}
