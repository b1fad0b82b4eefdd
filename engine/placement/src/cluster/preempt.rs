//! Preemption: which lower-priority pods must be removed for a pod that fits on no node.

use super::filter::{Filter, Refusal, Victims};
use super::tie_break::TieBreak;
use super::{BoundPod, Cluster, NodeId, Pod};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A node that can take a pod after other pods are preempted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preemption {
    /// The node.
    pub node: NodeId,
    /// The pods to preempt, most important first.
    pub victims: Vec<Pod>,
}

/// What protects a pod from preemption besides its priority.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Protection {
    /// When the pod started. Younger pods are preempted first.
    pub started: u64,
    /// The caller's ID for the pod's PodDisruptionBudget, and the number of disruptions that the budget allows.
    pub budget: Option<(usize, usize)>,
}

pub(super) type ProtectionFn<'a> = &'a dyn Fn(Pod) -> Protection;

impl Cluster {
    /// Returns the preemption that the scheduler chooses for an unschedulable pod, if there is one.
    #[must_use]
    pub fn preemption(&self, pod: Pod, seed: u64) -> Option<Preemption> {
        self.preemption_by(pod, seed, &|_| Protection::default())
    }

    pub(super) fn preemption_by(
        &self,
        pod: Pod,
        seed: u64,
        protection: ProtectionFn<'_>,
    ) -> Option<Preemption> {
        let template = self.template(pod.template);
        if template.never_preempts || template.priority <= self.catalog.lowest_priority {
            return None;
        }
        let filter = Filter::new(self, pod.template);
        let tie_break = TieBreak::of(self, pod, seed);
        let node_count = self.states.len();
        let candidates = tie_break.order(self).filter_map(|node| {
            let (victims, violations) =
                self.victims(&filter, template.priority, node, protection)?;
            let node = NodeId(node);
            Some((Preemption { node, victims }, violations))
        });
        // As in kube-scheduler, only a sample of the candidates is compared. The best has the fewest budget violations,
        // then the lowest and fewest victims by priority, then the youngest victim.
        let best = candidates
            .take((node_count / 10).max(100))
            .min_by_key(|(it, violations)| {
                let priorities = || it.victims.iter().map(|pod| i64::from(self.priority(*pod)));
                let priority_sum: i64 = priorities().map(|it| it - i64::from(i32::MIN)).sum();
                let tie_rank = Reverse(tie_break.rank(self, it.node.0));
                let age = Reverse(it.victims.first().map(|pod| protection(*pod).started));
                (
                    *violations,
                    priorities().max(),
                    priority_sum,
                    it.victims.len(),
                    age,
                    tie_rank,
                )
            });
        best.map(|it| it.0)
    }

    /// Removes all lower-priority pods from a node, and then reprieves as many as the new pod allows. Returns the
    /// remaining victims, and how many of them violate their budgets.
    fn victims(
        &self,
        filter: &Filter<'_>,
        priority: i32,
        node: usize,
        protection: ProtectionFn<'_>,
    ) -> Option<(Vec<Pod>, usize)> {
        let may_help = matches!(
            filter.refusal(node, &Victims::default())?,
            Refusal::HostPort
                | Refusal::Resources
                | Refusal::Spread(_)
                | Refusal::PodAntiAffinity
                | Refusal::AntiAffinityOfOthers
        );
        let lower_priority_pods = self.pods[node].iter().filter(|_| may_help).copied();
        let lower_priority_pods =
            lower_priority_pods.filter(|bound| self.priority(bound.pod) < priority);
        let mut lower_priority_pods: Vec<BoundPod> = lower_priority_pods.collect();
        if lower_priority_pods.is_empty() {
            return None;
        }
        let mut removed = filter.no_victims();
        for bound in &lower_priority_pods {
            filter.count_victim(&mut removed, *bound, 1);
        }
        if filter.refusal(node, &removed).is_some() {
            return None;
        }
        let importance = |pod: Pod| (Reverse(self.priority(pod)), protection(pod).started);
        lower_priority_pods.sort_by_cached_key(|bound| importance(bound.pod));
        let mut disruptions = BTreeMap::new();
        let mut violates = |pod: Pod| {
            protection(pod).budget.is_some_and(|(budget, allowed)| {
                let count = disruptions.entry(budget).or_insert(0);
                *count += 1;
                *count > allowed
            })
        };
        let mut lower_priority_pods: Vec<_> = lower_priority_pods
            .into_iter()
            .map(|it| (it, violates(it.pod)))
            .collect();
        lower_priority_pods.sort_by_key(|(_, violates)| !violates);
        lower_priority_pods.retain(|(bound, _)| {
            filter.count_victim(&mut removed, *bound, -1);
            let is_victim = filter.refusal(node, &removed).is_some();
            if is_victim {
                filter.count_victim(&mut removed, *bound, 1);
            }
            is_victim
        });
        let mut victims: Vec<Pod> = lower_priority_pods.iter().map(|it| it.0.pod).collect();
        victims.sort_by_key(|pod| importance(*pod));
        Some((
            victims,
            lower_priority_pods.iter().filter(|it| it.1).count(),
        ))
    }

    pub(super) fn priority(&self, pod: Pod) -> i32 {
        self.template(pod.template).priority
    }
}
