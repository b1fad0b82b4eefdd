//! Preemption: the pods of lower priority that have to go for a pod that fits nowhere.
//!
//! kube-scheduler also prefers victims whose PodDisruptionBudget allows their loss; budgets are not
//! known here.

use super::filter::{Filter, Refusal, Victims};
use super::tie_break::TieBreak;
use super::{BoundPod, Cluster, NodeId, Pod};
use std::cmp::Reverse;

/// A node that takes a pod if others go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preemption {
    /// The node.
    pub node: NodeId,
    /// The pods that have to go, the most important first.
    pub victims: Vec<Pod>,
}

impl Cluster {
    /// The preemption that the scheduler chooses for a pod that no node takes, if there is one.
    #[must_use]
    pub fn preemption(&self, pod: Pod, seed: u64) -> Option<Preemption> {
        let template = self.template(pod.template);
        if template.never_preempts || template.priority <= self.catalog.lowest_priority {
            return None;
        }
        let filter = Filter::new(self, pod.template);
        let tie_break = TieBreak::of(self, pod, seed);
        let all = self.states.len();
        let candidates = tie_break.order(all).filter_map(|node| {
            let victims = self.victims(&filter, template.priority, node)?;
            let node = NodeId(node);
            Some(Preemption { node, victims })
        });
        candidates.take((all / 10).max(100)).min_by_key(|it| {
            let priorities = || it.victims.iter().map(|pod| i64::from(self.priority(*pod)));
            let sum: i64 = priorities().map(|it| it - i64::from(i32::MIN)).sum();
            let rank = Reverse(tie_break.rank(self, it.node.0));
            (priorities().max(), sum, it.victims.len(), rank)
        })
    }

    /// Takes all pods of lower priority from a node, and gives back as many as the pod allows.
    fn victims(&self, filter: &Filter<'_>, priority: i32, node: usize) -> Option<Vec<Pod>> {
        let may_help = matches!(
            filter.refusal(node, &Victims::default())?,
            Refusal::HostPort
                | Refusal::Resources
                | Refusal::Spread(_)
                | Refusal::PodAntiAffinity
                | Refusal::AntiAffinityOfOthers
        );
        let lower = self.pods[node].iter().filter(|_| may_help).copied();
        let lower = lower.filter(|bound| self.priority(bound.pod) < priority);
        let mut lower: Vec<BoundPod> = lower.collect();
        if lower.is_empty() {
            return None;
        }
        let mut gone = filter.no_victims();
        for bound in &lower {
            filter.count_victim(&mut gone, *bound, 1);
        }
        if filter.refusal(node, &gone).is_some() {
            return None;
        }
        lower.sort_by_key(|bound| Reverse(self.priority(bound.pod)));
        lower.retain(|bound| {
            filter.count_victim(&mut gone, *bound, -1);
            let has_to_go = filter.refusal(node, &gone).is_some();
            if has_to_go {
                filter.count_victim(&mut gone, *bound, 1);
            }
            has_to_go
        });
        Some(lower.into_iter().map(|bound| bound.pod).collect())
    }

    pub(super) fn priority(&self, pod: Pod) -> i32 {
        self.template(pod.template).priority
    }
}
