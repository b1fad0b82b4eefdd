//! The choice among the nodes that can take a pod: the weighted sum of kube-scheduler's scores.
//!
//! Each score is from 0 to 100. Images on nodes are not known, so they do not count.

use super::catalog::{CPU, MEMORY};
use super::closed_nodes::ClosedNodes;
use super::divisor::Divisor;
use super::filter::{Filter, Victims};
use super::pod_groups::TermEffect;
use super::template::{Template, Term};
use super::tie_break::TieBreak;
use super::{Cluster, NodeId, Pod};
use std::num::NonZeroUsize;

const BEST: i64 = 100;
const TAINT_WEIGHT: i64 = 3;
const NODE_AFFINITY_WEIGHT: i64 = 2;
const SPREAD_WEIGHT: i64 = 2;
const POD_AFFINITY_WEIGHT: i64 = 2;
/// The binary places of logarithms and shares, which are integers so that they are equal everywhere.
const PLACES: u32 = 16;

impl Cluster {
    /// The node that the scheduler chooses for a pod, without preemption; none if no node can take it.
    #[must_use]
    pub fn best_node(&self, pod: Pod, seed: u64) -> Option<NodeId> {
        self.best_open_node(pod, seed, &mut ClosedNodes::default())
    }

    /// The same choice, without another look at the nodes that are closed to the pod.
    pub(super) fn best_open_node(
        &self,
        pod: Pod,
        seed: u64,
        closed: &mut ClosedNodes,
    ) -> Option<NodeId> {
        let all = self.states.len();
        let most = self
            .sample
            .unwrap_or(nodes_to_score(all))
            .min(all - closed.count);
        if most == 0 {
            return None;
        }
        let filter = Filter::new(self, pod.template);
        let tie_break = TieBreak::of(self, pod, seed);
        let nodes = closed.feasible(&filter, tie_break.order(self), most);
        if nodes.len() < 2 {
            return nodes.first().copied().map(NodeId);
        }
        let template = &*self.catalog.templates[pod.template.0];
        let mut scores = self.rule_scores(pod, &nodes);
        for (score, node) in scores.iter_mut().zip(&nodes) {
            *score += self.resource_scores(template, *node);
        }
        let best = scores.iter().max()?;
        let equal = nodes.iter().zip(&scores).filter(|it| it.1 == best);
        let chosen = equal.max_by_key(|(node, _)| tie_break.rank(self, **node));
        chosen.map(|(node, _)| NodeId(*node))
    }

    /// Scores at most so many nodes for a pod, like a low `percentageOfNodesToScore`. That is faster,
    /// and misses the best node more often. A pod that fits somewhere still gets a node.
    pub fn score_at_most(&mut self, nodes: NonZeroUsize) {
        self.sample = Some(nodes.get());
    }

    /// The nodes on which a bound pod could be as well, its own included: they have room, and the rules
    /// of pods score them at least as high. Only their load decides between them, and that depends on
    /// the history of a cluster.
    pub fn equally_good_nodes(&mut self, pod: Pod, own: NodeId) -> Vec<NodeId> {
        self.trial(|cluster| {
            cluster.unbind(pod, own);
            let (filter, none) = (Filter::new(cluster, pod.template), Victims::default());
            let fits = |node: &usize| *node == own.0 || filter.refusal(*node, &none).is_none();
            let nodes: Vec<usize> = (0..cluster.states.len()).filter(fits).collect();
            let scores = cluster.rule_scores(pod, &nodes);
            let least = scores[nodes.partition_point(|node| *node < own.0)];
            let equal = nodes.iter().zip(scores).filter(|it| it.1 >= least);
            equal.map(|(node, _)| NodeId(*node)).collect()
        })
    }

    /// The scores for taints, affinity and spread.
    fn rule_scores(&self, pod: Pod, nodes: &[usize]) -> Vec<i64> {
        let template = &*self.catalog.templates[pod.template.0];
        let fits = &self.catalog.fits[template.rules];
        let most_avoided = nodes.iter().map(|node| fits[*node].avoided).max();
        let most_preferred = nodes.iter().map(|node| fits[*node].preferred).max();
        let share = |part: u16, most: Option<u16>| match most {
            Some(most @ 1..) => BEST * i64::from(part) / i64::from(most),
            _ => 0,
        };
        let of_node = nodes.iter().map(|node| {
            TAINT_WEIGHT * (BEST - share(fits[*node].avoided, most_avoided))
                + NODE_AFFINITY_WEIGHT * share(fits[*node].preferred, most_preferred)
        });
        let mut scores: Vec<i64> = of_node.collect();
        self.add_spread_scores(template, nodes, &mut scores);
        self.add_affinity_scores(pod, nodes, &mut scores);
        scores
    }

    /// The score for much free room, and that for equal shares of CPU and memory in use.
    fn resource_scores(&self, pod: &Template, node: usize) -> i64 {
        let (mut free, mut used, mut known) = (0, [0; 2], 0);
        for resource in [CPU, MEMORY] {
            let Some(size) = self.catalog.sizes[node][resource] else {
                continue;
            };
            let all = size.value;
            let scored = self.scored[node][resource].saturating_add(pod.scored[resource]);
            free += size.divide(all.saturating_sub(scored).saturating_mul(BEST as u64)) as i64;
            let requested = self.requested[resource][node];
            let requested = requested.saturating_add(pod.main_requests[resource]);
            used[resource] = size.divide(requested.min(all).saturating_mul(1 << PLACES)) as i64;
            known += 1;
        }
        let deviation = if known == 2 && pod.main_requests != [0, 0] {
            (used[CPU] - used[MEMORY]).abs() / 2
        } else {
            0
        };
        let free = if known == 2 { free / 2 } else { free };
        free + ((BEST * ((1 << PLACES) - deviation)) >> PLACES)
    }

    /// Few pods in the node's domains score high; a key with many domains weighs more.
    fn add_spread_scores(&self, pod: &Template, nodes: &[usize], scores: &mut [i64]) {
        let spreads = &pod.preferred_spread;
        if spreads.is_empty() {
            return;
        }
        let mut scored = Vec::with_capacity(nodes.len());
        for (at, node) in nodes.iter().enumerate() {
            if self.has_keys(pod, &spreads[0], *node) {
                scored.push(at);
            }
        }
        let mut crowding = vec![0i64; scored.len()];
        for spread in spreads {
            let counts = self.spread_counts(spread);
            let domains = counts.among(scored.iter().map(|at| nodes[*at])).count();
            let weight = logarithm(domains as u32 + 2);
            let tolerance = (i64::from(spread.max_skew) - 1).max(0) << PLACES;
            for (sum, at) in crowding.iter_mut().zip(&scored) {
                let pods = counts.at(nodes[*at]);
                *sum += pods.map_or(0, |pods| i64::from(pods) * weight + tolerance);
            }
        }
        for sum in &mut crowding {
            *sum = (*sum + (1 << (PLACES - 1))) >> PLACES;
        }
        let least = crowding.iter().copied().min().unwrap_or(0);
        let most = crowding.iter().copied().max().unwrap_or(0);
        let divisor = Divisor::new(most as u64);
        for (sum, at) in crowding.iter().zip(scored) {
            let score = divisor.map(|it| it.divide((BEST * (most + least - sum)) as u64) as i64);
            scores[at] += SPREAD_WEIGHT * score.unwrap_or(BEST);
        }
    }

    /// The pod's preferences for other pods, and theirs for it.
    fn add_affinity_scores(&self, pod: Pod, nodes: &[usize], scores: &mut [i64]) {
        let own = &self.catalog.templates[pod.template.0].preferences;
        let of_others = self.catalog.groups.terms_about(pod.template.0);
        let of_others = of_others.filter_map(|held| {
            let (counter, key) = (held.holders, held.key);
            match held.effect {
                TermEffect::Scores(weight) => Some((Term { counter, key }, weight)),
                TermEffect::Forbids => None,
            }
        });
        let mut sums = Vec::new();
        for (term, weight) in own.iter().copied().chain(of_others) {
            let counts = self.affinity_counts(term);
            sums.resize(nodes.len(), 0i64);
            for (sum, node) in sums.iter_mut().zip(nodes) {
                *sum += weight * i64::from(counts.at(*node).unwrap_or(0));
            }
        }
        let least = sums.iter().copied().min().unwrap_or(0);
        let range = sums.iter().copied().max().unwrap_or(0) - least;
        for (score, sum) in scores.iter_mut().zip(sums) {
            *score += POD_AFFINITY_WEIGHT * (BEST * (sum - least)).checked_div(range).unwrap_or(0);
        }
    }
}

/// In a large cluster kube-scheduler stops looking when it has found so many nodes.
fn nodes_to_score(all: usize) -> usize {
    let percent = 50usize.saturating_sub(all / 125).max(5);
    (all * percent / 100).max(100)
}

/// The natural logarithm with [`PLACES`] binary places. Each squaring gives one bit of the binary one.
fn logarithm(of: u32) -> i64 {
    const LN_2: i64 = 45_426;
    let mut binary = i64::from(of.ilog2());
    let mut rest = (u64::from(of) << 30) >> binary;
    for _ in 0..PLACES {
        rest = (rest * rest) >> 30;
        let bit = rest >> 31;
        binary = binary * 2 + bit as i64;
        rest >>= bit;
    }
    (binary * LN_2) >> PLACES
}

#[cfg(test)]
mod tests {
    use super::{logarithm, nodes_to_score};

    #[test]
    fn logarithms_have_four_right_places() {
        for (of, right) in [(2, 45_426), (3, 71_999), (10, 150_902), (1_002, 452_838)] {
            assert!((logarithm(of) - right).abs() <= 3, "{}", logarithm(of));
        }
    }

    #[test]
    fn large_clusters_are_sampled() {
        let sampled = [100, 1_000, 5_000, 6_000].map(nodes_to_score);
        assert_eq!(sampled, [100, 420, 500, 300]);
    }
}
