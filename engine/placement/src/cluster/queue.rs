//! Schedules many pods by priority, with preemption and retries, until nothing changes.

use super::closed_nodes::{Demand, RefusingNodes};
use super::preempt::{Protection, ProtectionFn};
use super::{Cluster, NodeId, NodeState, Pod, TemplateId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The result of scheduling a set of pods.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScheduledPods {
    /// Pods that have a new node, in the order in which they were bound.
    pub bound: Vec<(Pod, NodeId)>,
    /// Pods without a node; [`Cluster::explain`] says why.
    pub pending: Vec<Pod>,
    /// Pods that were preempted, with the node that they lost. Each is also in `bound` or `pending`, unless it belongs
    /// to a DaemonSet.
    pub preempted: Vec<(Pod, NodeId)>,
}

impl Cluster {
    /// Binds pods that have no node. Pods of equal priority are scheduled in the given order. A preempted pod is
    /// scheduled again, because its controller would recreate it.
    pub fn schedule(&mut self, pods: impl IntoIterator<Item = Pod>, seed: u64) -> ScheduledPods {
        self.schedule_by(pods, seed, &|_| Protection::default())
    }

    /// Like [`Self::schedule`], for a caller that knows the ages and budgets of the pods that can be preempted.
    pub fn schedule_by(
        &mut self,
        pods: impl IntoIterator<Item = Pod>,
        seed: u64,
        protection: &dyn Fn(Pod) -> Protection,
    ) -> ScheduledPods {
        let mut result = ScheduledPods {
            pending: pods.into_iter().collect(),
            ..ScheduledPods::default()
        };
        let mut tries_all = true;
        loop {
            let old_counts = (result.bound.len(), result.preempted.len());
            self.attempt(&mut result, tries_all, seed, protection);
            if old_counts == (result.bound.len(), result.preempted.len()) {
                return result;
            }
            tries_all = old_counts.1 < result.preempted.len();
        }
    }

    /// Tries each pending pod once. Unless `tries_all` is set, skips the pods that binding other pods cannot help.
    fn attempt(
        &mut self,
        result: &mut ScheduledPods,
        tries_all: bool,
        seed: u64,
        protection: ProtectionFn<'_>,
    ) {
        let pending = std::mem::take(&mut result.pending).into_iter().enumerate();
        let mut queue: BTreeMap<_, _> = pending
            .map(|(order, pod)| ((Reverse(self.priority(pod)), order), pod))
            .collect();
        let mut next_order = queue.len();
        let mut refused_templates = BTreeSet::<TemplateId>::new();
        let catalog = Arc::clone(&self.catalog);
        let mut closed = BTreeMap::<Demand<'_>, RefusingNodes>::new();
        while let Some((_, pod)) = queue.pop_first() {
            let is_hopeless = refused_templates.contains(&pod.template)
                || !(tries_all || self.may_be_helped_by_others(pod.template));
            let found = (!is_hopeless).then(|| {
                let demand = Demand::of(&catalog.templates[pod.template.0]);
                self.node_with_victims(pod, seed, protection, closed.entry(demand).or_default())
            });
            let Some((node, victims)) = found.flatten() else {
                refused_templates.insert(pod.template);
                result.pending.push(pod);
                continue;
            };
            for victim in victims {
                let is_terminating = self.pods[node.0][self.position(victim, node)].terminating;
                self.unbind(victim, node);
                closed.clear();
                // A terminating pod already has a replacement, so it is not scheduled again.
                if is_terminating {
                    continue;
                }
                result.bound.retain(|(pod, _)| *pod != victim);
                result.preempted.push((victim, node));
                if !self.template(victim.template).is_daemon {
                    queue.insert((Reverse(self.priority(victim)), next_order), victim);
                    next_order += 1;
                }
            }
            self.bind(pod, node);
            result.bound.push((pod, node));
        }
    }

    fn node_with_victims(
        &self,
        pod: Pod,
        seed: u64,
        protection: ProtectionFn<'_>,
        closed: &mut RefusingNodes,
    ) -> Option<(NodeId, Vec<Pod>)> {
        if let Some(node) = self.best_node_except(pod, seed, closed) {
            return Some((node, Vec::new()));
        }
        // Preemption on an unreachable node frees nothing, because no kubelet terminates the victims.
        let preemption = self.preemption_by(pod, seed, protection);
        let preemption = preemption.filter(|it| self.state(it.node) == NodeState::Present);
        preemption.map(|it| (it.node, it.victims))
    }

    /// Whether binding another pod can make this pending pod schedulable.
    fn may_be_helped_by_others(&self, template: TemplateId) -> bool {
        let template = &self.catalog.templates[template.0];
        !(template.strict_spread.is_empty() && template.affinity.is_empty())
    }
}
