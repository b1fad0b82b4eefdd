//! How long replacements wait for the API rate limits of the controllers and the scheduler.
//!
//! A lost pod passes through three queues: it is evicted or garbage collected, its controller creates a new pod, and
//! the scheduler binds the new pod. Each controller has its own client, and so its own limit. The order within a queue
//! is not known, so the pods of each template are assumed to be last.

use super::input::{Evaluator, Loss, Replacement};
use super::outcome::LossOutcome;
use super::pod_outcome::PodOutcome;
use super::token_bucket::{Queue, RateLimit};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, NodeId, Pod};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Taint eviction reads a pod, adds a condition and deletes it, for all pods concurrently.
const EVICTION_ROUNDS: u64 = 3;
/// Garbage collection marks a pod as failed and deletes it, one pod after the other.
const COLLECTION_REQUESTS: u64 = 2;
/// Besides creating pods, a controller updates the status of their workload. A busy controller merges updates.
const STATUS_REQUESTS: u64 = 3;
/// The measured number of requests for the status, taints and Events of a lost node.
const NODE_REQUESTS: usize = 8;
/// The node lifecycle controller processes this many nodes concurrently.
const NODE_WORKERS: usize = 8;

/// The controller that removes a pod from its lost node.
#[derive(Clone, Copy)]
enum Remover {
    TaintEviction,
    GarbageCollection,
}

fn whole_seconds(span: Span) -> Span {
    Span::from_secs(span.as_secs())
}

impl Evaluator {
    /// Returns how long the node lifecycle controller needs to mark this many nodes and pods as not ready. Until then,
    /// the pods stay in their Services, and the nodes may not be tainted.
    #[must_use]
    pub fn marking_time(&self, nodes: usize, pods: usize) -> Span {
        self.rate_limits.map_or(Span::ZERO, |it| {
            let RateLimit { interval, burst } = it.controller;
            let requests = (NODE_REQUESTS * nodes + pods) as u64;
            whole_seconds(interval.times(requests.saturating_sub(burst)))
        })
    }

    /// Returns for each lost node how long before the end of `marking_time` it is NotReady, and so can be deleted.
    fn head_starts(&self, cluster: &Cluster, loss: &Loss<'_>) -> Vec<Span> {
        let (mut waits, mut pods) = (Vec::new(), 0);
        for nodes in loss.nodes.chunks(NODE_WORKERS) {
            let wait = self.marking_time(waits.len(), pods);
            for node in nodes {
                waits.push(wait);
                pods += cluster.pods_on(NodeId(*node)).len();
            }
        }
        // If the cloud controller must recover first, all nodes are NotReady by then, so none has a head start.
        let prompt_deletion_time = loss.not_ready_after + self.timers.monitor;
        let is_prompt = loss.deleted.values().all(|at| *at <= prompt_deletion_time);
        let total = self.marking_time(waits.len(), pods).times(is_prompt.into());
        waits.into_iter().map(|wait| total - wait).collect()
    }

    /// Delays the replacements by the rate limits. A drain is not throttled: the evicting tool sets its pace.
    pub(super) fn throttle(&self, cluster: &Cluster, loss: &Loss<'_>, outcome: &mut LossOutcome) {
        let Some(limits) = self.rate_limits.filter(|_| !loss.is_drain) else {
            return;
        };
        let (removals, replaced) = self.removals(limits.controller, cluster, loss, outcome);
        let creations = self.creations(limits.controller, &removals, &replaced);
        let created = creations.iter().flat_map(Queue::exits).map(|at| (at, 1));
        let bindings = limits.scheduler.queue(created.collect(), 1);
        // Among the pods of one template, those that are created first find capacity. So the pods with the worst
        // outcomes take the last places in the scheduler's queue.
        let mut pods: Vec<_> = replaced.iter().map(|it| (it.0, it.1)).collect();
        pods.sort_by_cached_key(|it| Reverse(outcome.pod_outcomes.get(&it.0)));
        let (mut sibling_counts, mut delays) = (BTreeMap::new(), Vec::new());
        for (pod, remover) in pods {
            let due_at = outcome.new_pods[&pod].created;
            let pods_behind = sibling_counts.entry((pod.template, due_at)).or_insert(0);
            let removed = removals[remover as usize].last_exit_time(due_at);
            let created = creations[self.creator_index(pod)].last_exit_time(removed);
            delays.push((
                pod,
                removed - due_at,
                bindings.exit_time(created, *pods_behind) - due_at,
            ));
            *pods_behind += 1;
        }
        let longest_delay = delays.iter().map(|it| it.2).max().unwrap_or_default();
        let preempted = outcome.new_pods.iter().filter(|it| it.1.from.is_none());
        delays.extend(preempted.map(|it| (*it.0, longest_delay, longest_delay)));
        for (pod, removal, binding) in delays {
            let Some(new) = outcome.new_pods.get_mut(&pod) else {
                continue;
            };
            new.created += whole_seconds(binding);
            if new.volume_free > Span::ZERO {
                new.volume_free += whole_seconds(removal);
            }
            let start = self.behaviors[pod.template.0].start;
            let ready = (new.created + new.ready_after).max(new.volume_free + start);
            outcome.worsen(pod, PodOutcome::Recovers(ready));
        }
    }

    /// Returns the queue of each remover, and each replaced pod with its remover and the time at which it enters that
    /// queue. Pods that are not replaced also occupy the queues.
    fn removals(
        &self,
        limit: RateLimit,
        cluster: &Cluster,
        loss: &Loss<'_>,
        outcome: &LossOutcome,
    ) -> ([Queue; 2], Vec<(Pod, Remover, Span)>) {
        let ordered_loss = Loss {
            nodes: loss.nodes,
            is_ordered: true,
            ..Loss::default()
        };
        let (mut evictions, mut collections, mut replaced) = (Vec::new(), Vec::new(), Vec::new());
        let nodes = loss.nodes.iter().zip(self.taint_delays(&ordered_loss));
        for ((node, taint), head_start) in nodes.zip(self.head_starts(cluster, loss)) {
            let deleted = loss.deleted.get(node).copied();
            for pod in cluster.pods_on(NodeId(*node)).iter().map(|it| it.pod) {
                let behavior = &self.behaviors[pod.template.0];
                let Ok(timing) = self.departure(behavior, loss, &taint, deleted) else {
                    continue;
                };
                let evicted_at = (timing.gone != Some(timing.evicted))
                    .then(|| timing.earliest + *taint.as_ref().unwrap_or(&Span::ZERO));
                evictions.extend(evicted_at.map(|at| (at, 1)));
                let gone = timing.gone.map(|at| at - head_start);
                collections.extend(gone);
                let is_replaced_early = !matches!(behavior.replacement, Replacement::OnDeletion(_));
                let removal = match evicted_at.filter(|_| is_replaced_early) {
                    Some(at) => Some((pod, Remover::TaintEviction, at)),
                    None => gone.map(|at| (pod, Remover::GarbageCollection, at)),
                };
                replaced.extend(removal.filter(|_| outcome.new_pods.contains_key(&pod)));
            }
        }
        let evictions = limit.queue(evictions, EVICTION_ROUNDS);
        let collections =
            limit.periodic_queue(collections, COLLECTION_REQUESTS, self.timers.pod_gc);
        ([evictions, collections], replaced)
    }

    /// Returns the queue of each creating controller, indexed by `creator_index`.
    fn creations(
        &self,
        limit: RateLimit,
        removals: &[Queue; 2],
        replaced: &[(Pod, Remover, Span)],
    ) -> [Queue; 2] {
        let mut removed = removals.each_ref().map(Queue::exit_time_allocator);
        let (mut queues, mut templates) = ([Vec::new(), Vec::new()], BTreeSet::new());
        for (pod, remover, at) in replaced {
            let status = STATUS_REQUESTS * u64::from(templates.insert(pod.template));
            let at = removed[*remover as usize](*at);
            queues[self.creator_index(*pod)].push((at, 1 + status));
        }
        queues.map(|it| limit.queue(it, 1))
    }

    /// Returns the index of a pod's creating controller: 0 for all controllers that act like the ReplicaSet controller,
    /// and 1 for all that act like the StatefulSet controller.
    fn creator_index(&self, pod: Pod) -> usize {
        let replacement = &self.behaviors[pod.template.0].replacement;
        usize::from(matches!(replacement, Replacement::OnDeletion(_)))
    }
}
