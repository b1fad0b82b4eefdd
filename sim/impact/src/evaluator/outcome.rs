//! The result of one evaluation, and the state that its steps share.

use super::input::Behavior;
use super::pod_outcome::PodOutcome;
use quorate_manifest::time::Span;
use quorate_placement::{Pod, ScheduledPods};
use serde::Serialize;
use std::collections::BTreeMap;

/// The effects of a loss on pods and nodes.
#[derive(Debug, Clone, Default)]
pub struct LossOutcome {
    /// The pods that stop running, each with its outcome.
    pub pod_outcomes: BTreeMap<Pod, PodOutcome>,
    /// The scheduler's decisions. A pod with a node may still not start: see `pod_outcomes`.
    pub scheduled: ScheduledPods,
    /// The replacements without a node, with the scheduler's reasons.
    pub waiting: Vec<(Pod, String)>,
    /// The number of nodes that were added.
    pub added_nodes: usize,
    /// The replacement of each pod that gets one, keyed by the old pod.
    pub(super) new_pods: BTreeMap<Pod, ReplacementPod>,
    /// The pods that were pending before the loss, each with the time at which it gets a node.
    pub(super) unblocked: BTreeMap<Pod, Span>,
}

/// The parts of a recovery time, in chronological order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RecoveryPhases {
    /// Whether the pod is preempted by a pod with a higher priority, instead of being on a lost node.
    pub is_preempted: bool,
    /// The time until the failure is detected, the pod is evicted and a replacement is created.
    pub eviction_seconds: u64,
    /// The time until a node has capacity for the replacement.
    pub node_seconds: u64,
    /// The time until its volume is detached from the lost node.
    pub volume_seconds: u64,
    /// The time spent waiting for other pods, such as those of a webhook or a registry, and for API rate limits.
    pub waiting_seconds: u64,
    /// The time from the start of the replacement until it is ready.
    pub startup_seconds: u64,
}

/// The replacement of a pod.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ReplacementPod {
    /// The lost node of the old pod, or `None` if the old pod was preempted.
    pub(super) from: Option<usize>,
    /// The earliest time at which the controller first tries to create the replacement.
    pub(super) earliest: Span,
    /// The latest time at which the controller first tries to create the replacement.
    pub(super) created: Span,
    /// When the replacement's volume can be attached.
    pub(super) volume_free: Span,
    /// The time from the replacement's creation until it is ready, if it waits for no volume.
    pub(super) ready_after: Span,
    /// The index of the pool that adds a node for the replacement.
    pub(super) pool: Option<usize>,
    /// The replacement that preempted the old pod, if only one can have done so.
    pub(super) preemptor: Option<Pod>,
}

impl LossOutcome {
    /// Returns when `needed` of these pods are ready again, or `None` if that many keep running.
    #[must_use]
    pub fn recovery(&self, pods: &[Pod], needed: usize) -> Option<PodOutcome> {
        PodOutcome::of_group(pods.iter().map(|pod| self.pod_outcomes.get(pod)), needed)
    }

    /// Splits the time until a pod's replacement is ready into phases, the last of which is `startup`.
    pub(crate) fn phases(&self, pod: Pod, startup: Span) -> Option<RecoveryPhases> {
        let (new, ready) = (
            self.new_pods.get(&pod)?,
            self.pod_outcomes.get(&pod)?.time()?,
        );
        let scheduled = new.created + (new.ready_after - startup);
        let attached = scheduled.max(new.volume_free);
        (ready >= attached + startup).then(|| RecoveryPhases {
            is_preempted: new.from.is_none(),
            eviction_seconds: new.created.as_secs(),
            node_seconds: (scheduled - new.created).as_secs(),
            volume_seconds: (attached - scheduled).as_secs(),
            waiting_seconds: (ready - attached - startup).as_secs(),
            startup_seconds: startup.as_secs(),
        })
    }

    /// Merges an outcome into the pod's current outcome, keeping the worse. The first reason for `Never` is kept.
    pub(super) fn worsen(&mut self, pod: Pod, outcome: PodOutcome) {
        let current = self
            .pod_outcomes
            .entry(pod)
            .or_insert(PodOutcome::Recovers(Span::ZERO));
        if !matches!(current, PodOutcome::Never(..)) {
            *current = outcome.and(current.clone());
        }
    }

    /// Records when a replacement is ready, given that its node has capacity `wait` after its creation.
    pub(super) fn start(&mut self, pod: Pod, behavior: &Behavior, wait: Span) {
        let Some(new) = self.new_pods.get_mut(&pod) else {
            return;
        };
        new.ready_after = wait + behavior.start;
        let ready = (new.created + wait).max(new.volume_free) + behavior.start;
        self.worsen(pod, behavior.ready_at(ready));
    }
}
