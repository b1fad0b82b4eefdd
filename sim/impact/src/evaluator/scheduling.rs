//! Schedules the replacements on the remaining nodes, and then the pods that they preempt.

use super::input::{Evaluator, Loss, Replacement, VolumeMove};
use super::outcome::{LossOutcome, ReplacementPod};
use super::pod_outcome::{CauseKind, PodOutcome};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, NodeId, NodeState, Pod, Protection};
use std::collections::BTreeMap;

/// The default of the scheduler's `podMaxBackoffSeconds`.
pub(super) const LONGEST_BACKOFF: Span = Span::from_secs(10);

impl Evaluator {
    pub(super) fn schedule(
        &self,
        cluster: &mut Cluster,
        loss: &Loss<'_>,
        mut pods: Vec<Pod>,
        outcome: &mut LossOutcome,
    ) {
        pods.retain(|pod| {
            let behavior = &self.behaviors[pod.template.0];
            if let Some(provisioning) = behavior.own_node_start {
                outcome.added_nodes += 1;
                outcome.start(*pod, behavior, provisioning);
            }
            behavior.own_node_start.is_none()
        });
        let seed = loss.seed;
        if loss.is_ordered {
            pods.sort_by_cached_key(|pod| outcome.new_pods[pod].earliest);
        } else {
            let delays = self.creation_delays(outcome);
            pods.sort_by_cached_key(|pod| {
                (
                    outcome.new_pods[pod].created + delays.get(pod).copied().unwrap_or_default(),
                    loss.scheduled_last.contains(pod),
                    random_rank(*pod, seed),
                )
            });
        }
        let pods = loss.pending.iter().copied().chain(pods);
        let mut scheduled = cluster.schedule_by(pods, seed, &self.protections_after(outcome, seed));
        let termination_times = self.replace_victims(cluster, &scheduled.preempted, outcome);
        scheduled.bound.retain(|(pod, node)| {
            let behavior = &self.behaviors[pod.template.0];
            if !outcome.new_pods.contains_key(pod) {
                return true;
            }
            if behavior.volume == VolumeMove::Local {
                cluster.unbind(*pod, *node);
                let why = "it is preempted from the only node that has its volume";
                outcome.worsen(
                    *pod,
                    PodOutcome::Never(CauseKind::Unschedulable, why.to_owned()),
                );
                return false;
            }
            if cluster.state(*node) == NodeState::Present {
                // A preemptor's first scheduling attempt fails, so it may be in backoff when its victims are gone.
                let wait = termination_times
                    .get(node)
                    .map_or(Span::ZERO, |it| *it + LONGEST_BACKOFF);
                outcome.start(*pod, behavior, wait);
            } else {
                let why = "its tolerations let the scheduler choose a lost node";
                outcome.worsen(
                    *pod,
                    PodOutcome::Never(CauseKind::NotEvicted, why.to_owned()),
                );
            }
            true
        });
        outcome.scheduled = scheduled;
    }

    /// Returns how long pods of ordered StatefulSets wait for their predecessors. Only includes waits that certainly
    /// put a pod behind the other replacements. Those can be late too: by one interval of pod garbage collection, or by
    /// any time if a webhook is down.
    fn creation_delays(&self, outcome: &LossOutcome) -> BTreeMap<Pod, Span> {
        let mut delays = BTreeMap::<Pod, Span>::new();
        if self.loses_a_webhook(outcome) {
            return delays;
        }
        for (previous, pod) in self.consecutive_pods(outcome.new_pods.keys()) {
            let behavior = &self.behaviors[previous.template.0];
            let earlier = delays.get(&previous).copied().unwrap_or_default();
            delays.insert(pod, earlier + behavior.start + behavior.min_ready);
        }
        delays.retain(|_, delay| *delay > self.timers.pod_gc);
        delays
    }

    /// Returns each pod's protection from preemption after the loss: lost pods use up their budgets, and their
    /// replacements are the youngest pods. The seed orders pods that started in the same second.
    fn protections_after(&self, outcome: &LossOutcome, seed: u64) -> impl Fn(Pod) -> Protection {
        let not_replaced = outcome
            .pod_outcomes
            .keys()
            .filter(|it| !outcome.new_pods.contains_key(it));
        let lost = not_replaced.chain(outcome.new_pods.keys());
        let mut disruptions_by_budget = BTreeMap::<usize, usize>::new();
        for (budget, _) in lost.filter_map(|pod| self.protections.get(pod)?.budget) {
            *disruptions_by_budget.entry(budget).or_default() += 1;
        }
        move |pod| {
            let Some(before) = self.protections.get(&pod) else {
                let is_new = outcome.unblocked.contains_key(&pod);
                return Protection {
                    started: if is_new { u64::MAX } else { 0 },
                    budget: None,
                };
            };
            let is_new = outcome.new_pods.contains_key(&pod);
            let start_second = if is_new { u64::MAX } else { before.started };
            Protection {
                started: (start_second << 16) | (random_rank(pod, seed) >> 48),
                budget: before.budget.map(|(budget, allowed)| {
                    (
                        budget,
                        allowed.saturating_sub(
                            disruptions_by_budget.get(&budget).copied().unwrap_or(0),
                        ),
                    )
                }),
            }
        }
    }

    /// Recreates the preempted pods. Returns for each node how long its preempted pods take to terminate.
    fn replace_victims(
        &self,
        cluster: &Cluster,
        victims: &[(Pod, NodeId)],
        outcome: &mut LossOutcome,
    ) -> BTreeMap<NodeId, Span> {
        let all = || outcome.new_pods.values();
        let earliest = all().map(|it| it.earliest).min().unwrap_or(Span::ZERO);
        let last_created = all().map(|it| it.created).max().unwrap_or(Span::ZERO);
        let priority = |pod: &Pod| cluster.template(pod.template).priority;
        let lowest_priority = victims.iter().map(|it| priority(&it.0)).min();
        let preemptor = lowest_priority.and_then(|lowest_priority| {
            let mut higher = outcome
                .new_pods
                .keys()
                .filter(|it| priority(it) > lowest_priority);
            higher.next().copied().filter(|_| higher.next().is_none())
        });
        let unblocked = outcome.unblocked.clone();
        let mut termination_times = BTreeMap::new();
        for (pod, node) in victims {
            let behavior = &self.behaviors[pod.template.0];
            let grace = termination_times.entry(*node).or_insert(Span::ZERO);
            *grace = behavior.grace.max(*grace);
            if unblocked.contains_key(pod) {
                outcome.unblocked.remove(pod);
                continue;
            }
            let created = last_created + behavior.grace;
            let new = ReplacementPod {
                earliest,
                created,
                preemptor,
                ..ReplacementPod::default()
            };
            outcome.new_pods.entry(*pod).or_insert(new);
            if let Replacement::Never(_) | Replacement::Unknown(_) = behavior.replacement {
                let why = "it is preempted, and may not be created again";
                outcome.worsen(*pod, PodOutcome::Unknown(why.to_owned()));
            }
        }
        termination_times
    }

    pub(super) fn explain_pending(&self, cluster: &Cluster, outcome: &mut LossOutcome) {
        let mut reasons = BTreeMap::new();
        for pod in outcome.scheduled.pending.clone() {
            let Some(new) = outcome.new_pods.get(&pod) else {
                continue;
            };
            let prefix = if new.from.is_some() {
                ""
            } else {
                "it is preempted, and "
            };
            if let Some(rule) = &self.behaviors[pod.template.0].unknown_rule {
                outcome.worsen(pod, PodOutcome::Unknown(rule.clone()));
                continue;
            }
            let why = reasons
                .entry(pod.template)
                .or_insert_with(|| match cluster.nodes().next() {
                    Some(_) => cluster.explain(pod.template).to_string(),
                    None => "no node is left".to_owned(),
                });
            let cause = format!("{prefix}no node can run a replacement pod ({why})");
            outcome.worsen(pod, PodOutcome::Never(CauseKind::Unschedulable, cause));
            outcome.waiting.push((pod, why.clone()));
        }
    }
}

/// Returns a random rank for a pod. Each even seed reverses the order of the previous seed, so that for any two pods,
/// each comes first with one of the two seeds.
fn random_rank(pod: Pod, seed: u64) -> u64 {
    let mix = |it: u64| (it ^ (it >> 29)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let rank = mix(mix(mix(seed.div_ceil(2)) ^ pod.id as u64));
    if seed.is_multiple_of(2) { !rank } else { rank }
}
