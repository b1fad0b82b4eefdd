//! Chooses among the nodes that can take a pod, by the weighted sum of kube-scheduler's scores.
//!
//! Each score is from 0 to 100. The images on nodes are unknown, so image locality is not scored.

use super::catalog::{CPU, MEMORY};
use super::closed_nodes::RefusingNodes;
use super::divisor::Divisor;
use super::filter::{Filter, Victims};
use super::pod_groups::TermEffect;
use super::template::{Template, Term};
use super::tie_break::TieBreak;
use super::{Cluster, NodeId, Pod};
use std::num::NonZeroUsize;

const MAX_SCORE: i64 = 100;
const TAINT_WEIGHT: i64 = 3;
const NODE_AFFINITY_WEIGHT: i64 = 2;
const SPREAD_WEIGHT: i64 = 2;
const POD_AFFINITY_WEIGHT: i64 = 2;
/// The fractional bits of logarithms and shares. They use fixed point so that results are equal on all platforms.
const FRAC_BITS: u32 = 16;

impl Cluster {
    /// The node that the scheduler chooses for a pod, without preemption, or `None` if no node can take it.
    #[must_use]
    pub fn best_node(&self, pod: Pod, seed: u64) -> Option<NodeId> {
        self.best_node_except(pod, seed, &mut RefusingNodes::default())
    }

    /// Like [`Self::best_node`], but skips the nodes that are known to refuse the pod.
    pub(super) fn best_node_except(
        &self,
        pod: Pod,
        seed: u64,
        closed: &mut RefusingNodes,
    ) -> Option<NodeId> {
        let total = self.states.len();
        let limit = self
            .score_limit
            .unwrap_or(nodes_to_score(total))
            .min(total - closed.count);
        if limit == 0 {
            return None;
        }
        let filter = Filter::new(self, pod.template);
        let tie_break = TieBreak::of(self, pod, seed);
        let nodes = closed.feasible(&filter, tie_break.order(self), limit);
        if nodes.len() < 2 {
            return nodes.first().copied().map(NodeId);
        }
        let template = &*self.catalog.templates[pod.template.0];
        let mut scores = self.rule_scores(pod, &nodes);
        for (score, node) in scores.iter_mut().zip(&nodes) {
            *score += self.resource_scores(template, *node);
        }
        let best = scores.iter().max()?;
        let tied = nodes.iter().zip(&scores).filter(|it| it.1 == best);
        let chosen = tied.max_by_key(|(node, _)| tie_break.rank(self, **node));
        chosen.map(|(node, _)| NodeId(*node))
    }

    /// Limits the number of nodes that are scored for a pod, like a low `percentageOfNodesToScore`. This is faster, but
    /// misses the best node more often. A pod that fits somewhere still gets a node.
    pub fn score_at_most(&mut self, nodes: NonZeroUsize) {
        self.score_limit = Some(nodes.get());
    }

    /// Returns a bound pod's `own` node, and the other feasible nodes that score at least as high for taints, affinity
    /// and spread. Only their load decides between them, and load depends on the history of a cluster.
    pub fn equally_good_nodes(&mut self, pod: Pod, own: NodeId) -> Vec<NodeId> {
        self.trial(|cluster| {
            cluster.unbind(pod, own);
            let (filter, no_victims) = (Filter::new(cluster, pod.template), Victims::default());
            let fits =
                |node: &usize| *node == own.0 || filter.refusal(*node, &no_victims).is_none();
            let nodes: Vec<usize> = (0..cluster.states.len()).filter(fits).collect();
            let scores = cluster.rule_scores(pod, &nodes);
            let own_score = scores[nodes.partition_point(|node| *node < own.0)];
            let equal = nodes.iter().zip(scores).filter(|it| it.1 >= own_score);
            equal.map(|(node, _)| NodeId(*node)).collect()
        })
    }

    /// The scores for taints, affinity and spread.
    fn rule_scores(&self, pod: Pod, nodes: &[usize]) -> Vec<i64> {
        let template = &*self.catalog.templates[pod.template.0];
        let fits = &self.catalog.fits[template.rules];
        let most_soft_taints = nodes.iter().map(|node| fits[*node].soft_taints).max();
        let most_preferred = nodes.iter().map(|node| fits[*node].preferred).max();
        let share = |part: u16, most: Option<u16>| match most {
            Some(most @ 1..) => MAX_SCORE * i64::from(part) / i64::from(most),
            _ => 0,
        };
        let of_node = nodes.iter().map(|node| {
            TAINT_WEIGHT * (MAX_SCORE - share(fits[*node].soft_taints, most_soft_taints))
                + NODE_AFFINITY_WEIGHT * share(fits[*node].preferred, most_preferred)
        });
        let mut scores: Vec<i64> = of_node.collect();
        self.add_spread_scores(template, nodes, &mut scores);
        self.add_affinity_scores(pod, nodes, &mut scores);
        scores
    }

    /// The sum of the scores for free capacity (`LeastAllocated`) and for balanced use of CPU and memory.
    fn resource_scores(&self, pod: &Template, node: usize) -> i64 {
        let (mut free_score, mut used_share, mut resource_count) = (0, [0; 2], 0);
        for resource in [CPU, MEMORY] {
            let Some(size) = self.catalog.sizes[node][resource] else {
                continue;
            };
            let allocatable = size.value;
            let scoring_requests = self.scoring_requests[node][resource]
                .saturating_add(pod.scoring_requests[resource]);
            free_score += size.divide(
                allocatable
                    .saturating_sub(scoring_requests)
                    .saturating_mul(MAX_SCORE as u64),
            ) as i64;
            let requested = self.requested[resource][node];
            let requested = requested.saturating_add(pod.cpu_and_memory[resource]);
            used_share[resource] =
                size.divide(requested.min(allocatable).saturating_mul(1 << FRAC_BITS)) as i64;
            resource_count += 1;
        }
        let deviation = if resource_count == 2 && pod.cpu_and_memory != [0, 0] {
            (used_share[CPU] - used_share[MEMORY]).abs() / 2
        } else {
            0
        };
        let free_score = if resource_count == 2 {
            free_score / 2
        } else {
            free_score
        };
        free_score + ((MAX_SCORE * ((1 << FRAC_BITS) - deviation)) >> FRAC_BITS)
    }

    /// Adds the scores for `ScheduleAnyway` spread constraints. Nodes whose domains have few matching pods score high,
    /// and a topology key with many domains has more weight.
    fn add_spread_scores(&self, pod: &Template, nodes: &[usize], scores: &mut [i64]) {
        let spreads = &pod.preferred_spread;
        if spreads.is_empty() {
            return;
        }
        // The positions in `nodes` of the nodes that have all topology keys. The other nodes score 0.
        let mut positions = Vec::with_capacity(nodes.len());
        for (at, node) in nodes.iter().enumerate() {
            if self.has_keys(pod, &spreads[0], *node) {
                positions.push(at);
            }
        }
        let mut crowding_scores = vec![0i64; positions.len()];
        for spread in spreads {
            let counts = self.spread_counts(spread);
            let domains = counts.among(positions.iter().map(|at| nodes[*at])).count();
            let weight = logarithm(domains as u32 + 2);
            let tolerance = (i64::from(spread.max_skew) - 1).max(0) << FRAC_BITS;
            for (sum, at) in crowding_scores.iter_mut().zip(&positions) {
                let pods = counts.at(nodes[*at]);
                *sum += pods.map_or(0, |pods| i64::from(pods) * weight + tolerance);
            }
        }
        for sum in &mut crowding_scores {
            *sum = (*sum + (1 << (FRAC_BITS - 1))) >> FRAC_BITS;
        }
        let least = crowding_scores.iter().copied().min().unwrap_or(0);
        let most = crowding_scores.iter().copied().max().unwrap_or(0);
        let highest_crowding = Divisor::new(most as u64);
        for (sum, at) in crowding_scores.iter().zip(positions) {
            let score = highest_crowding
                .map(|it| it.divide((MAX_SCORE * (most + least - sum)) as u64) as i64);
            scores[at] += SPREAD_WEIGHT * score.unwrap_or(MAX_SCORE);
        }
    }

    /// Adds the scores for the pod's preferred affinity to other pods, and for their affinity to the pod.
    fn add_affinity_scores(&self, pod: Pod, nodes: &[usize], scores: &mut [i64]) {
        let own = &self.catalog.templates[pod.template.0].preferences;
        let of_others = self.catalog.groups.terms_selecting(pod.template.0);
        let of_others = of_others.filter_map(|owned| {
            let (counter, key) = (owned.owners, owned.key);
            match owned.effect {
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
            *score +=
                POD_AFFINITY_WEIGHT * (MAX_SCORE * (sum - least)).checked_div(range).unwrap_or(0);
        }
    }
}

/// In a large cluster, kube-scheduler stops searching when it has found this many feasible nodes.
fn nodes_to_score(nodes: usize) -> usize {
    let percent = 50usize.saturating_sub(nodes / 125).max(5);
    (nodes * percent / 100).max(100)
}

/// The natural logarithm with [`FRAC_BITS`] fractional bits. Each squaring gives one bit of the binary logarithm.
fn logarithm(value: u32) -> i64 {
    const LN_2: i64 = 45_426;
    let mut binary = i64::from(value.ilog2());
    let mut mantissa = (u64::from(value) << 30) >> binary;
    for _ in 0..FRAC_BITS {
        mantissa = (mantissa * mantissa) >> 30;
        let bit = mantissa >> 31;
        binary = binary * 2 + bit as i64;
        mantissa >>= bit;
    }
    (binary * LN_2) >> FRAC_BITS
}

#[cfg(test)]
mod tests {
    use super::{logarithm, nodes_to_score};

    #[test]
    fn logarithms_are_accurate_to_four_places() {
        for (value, expected) in [(2, 45_426), (3, 71_999), (10, 150_902), (1_002, 452_838)] {
            assert!(
                (logarithm(value) - expected).abs() <= 3,
                "{}",
                logarithm(value)
            );
        }
    }

    #[test]
    fn large_clusters_are_sampled() {
        let sampled = [100, 1_000, 5_000, 6_000].map(nodes_to_score);
        assert_eq!(sampled, [100, 420, 500, 300]);
    }
}
