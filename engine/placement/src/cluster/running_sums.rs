//! Pod counts by domain, updated on every change instead of being recounted for each pod that is placed.

use super::template::Term;
use super::topology::CountingRule;
use super::{BoundPod, Cluster, PodCount, TemplateId};

/// The pod counts of one affinity term or spread constraint.
#[derive(Debug, Clone)]
pub(super) struct RunningSums {
    rule: CountingRule,
    /// For each node, the domain toward which its pods count.
    counted_for: Vec<Option<u32>>,
    /// For each domain, the number of eligible nodes.
    nodes: Vec<u32>,
    /// For each domain, the number of pods on its eligible nodes.
    pub(super) pods: Vec<u32>,
    pub(super) total: u32,
}

impl RunningSums {
    /// The pod count of each domain that has an eligible node.
    pub(super) fn of_eligible_domains(&self) -> impl Iterator<Item = u32> {
        let domains = self.nodes.iter().zip(&self.pods);
        domains.filter(|it| *it.0 > 0).map(|it| *it.1)
    }

    /// Adds a pod (`delta` is 1), or subtracts it (`delta` is -1).
    pub(super) fn add_pod(&mut self, node: usize, bound: BoundPod, delta: i32) {
        let not_terminating = u32::from(!bound.terminating);
        self.add_pods(
            node,
            PodCount {
                all: 1,
                not_terminating,
            },
            delta,
        );
    }

    fn add_pods(&mut self, node: usize, count: PodCount, delta: i32) {
        if let Some(domain) = self.counted_for[node] {
            let (sum, pods) = (
                &mut self.pods[domain as usize],
                self.rule.pods(count) as i32,
            );
            *sum = sum.strict_add_signed(delta * pods);
            self.total = self.total.strict_add_signed(delta * pods);
        }
    }

    /// Re-evaluates whether a node and its pods count.
    fn recount(&mut self, cluster: &Cluster, node: usize) {
        let current = cluster.counted_domain(self.rule, node).map(|it| it as u32);
        if current == self.counted_for[node] {
            return;
        }
        let count = cluster.counts[self.rule.term().counter].get(&node);
        for (domain, delta) in [(self.counted_for[node], -1), (current, 1)] {
            self.counted_for[node] = domain;
            self.add_pods(node, count.copied().unwrap_or_default(), delta);
            if let Some(domain) = domain {
                let nodes = &mut self.nodes[domain as usize];
                *nodes = nodes.strict_add_signed(delta);
            }
        }
    }
}

impl Cluster {
    /// Speeds up the placement of a template whose pods are on many nodes, with the same results, but slows down each
    /// change of a node's state. The effect ends when a node is added or updated.
    pub fn expect_many_pods(&mut self, template: TemplateId) {
        let pod = &self.catalog.templates[template.0];
        let of_others = self.catalog.groups.terms_selecting(template.0);
        let of_others = of_others.map(|owned| Term {
            counter: owned.owners,
            key: owned.key,
        });
        let terms = pod.affinity.iter().chain(&pod.anti_affinity).copied();
        let terms = terms
            .chain(pod.preferences.iter().map(|it| it.0))
            .chain(of_others);
        let spreads = pod.strict_spread.iter().chain(&pod.preferred_spread);
        let spreads = spreads.copied().map(CountingRule::Spread);
        for rule in spreads.chain(terms.map(CountingRule::Affinity)) {
            if self.running_sums(rule).is_some() {
                continue;
            }
            let domains = self.catalog.keys[rule.term().key].domain_count();
            let mut sums = RunningSums {
                rule,
                counted_for: vec![None; self.states.len()],
                nodes: vec![0; domains],
                pods: vec![0; domains],
                total: 0,
            };
            for node in 0..self.states.len() {
                sums.recount(self, node);
            }
            self.sums.entry(rule.term().counter).or_default().push(sums);
        }
    }

    pub(super) fn running_sums(&self, rule: CountingRule) -> Option<&RunningSums> {
        let of_counter = self.sums.get(&rule.term().counter)?;
        of_counter.iter().find(|it| it.rule == rule)
    }

    /// Updates all sums after the state of a node has changed.
    pub(super) fn recount(&mut self, node: usize) {
        let mut all = std::mem::take(&mut self.sums);
        for sums in all.values_mut().flatten() {
            sums.recount(self, node);
        }
        self.sums = all;
    }
}
