//! The result of one evaluation, and what its steps hand to each other.

use super::fate::Fate;
use super::input::Behavior;
use quorate_manifest::time::Span;
use quorate_placement::{Pod, ScheduledPods};
use serde::Serialize;
use std::collections::BTreeMap;

/// What a loss has done.
#[derive(Debug, Clone, Default)]
pub struct LossOutcome {
    /// The pods that stop running, and what becomes of them.
    pub fates: BTreeMap<Pod, Fate>,
    /// The scheduler's decisions. A pod with a node may still not start: its fate decides.
    pub scheduled: ScheduledPods,
    /// The replacements without a node, with the scheduler's reasons.
    pub waiting: Vec<(Pod, String)>,
    /// The number of nodes that were added.
    pub added_nodes: usize,
    pub(super) new_pods: BTreeMap<Pod, ReplacementPod>,
    /// When pods that were pending before get a node.
    pub(super) unblocked: BTreeMap<Pod, Span>,
}

/// The parts of a recovery time, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RecoveryPhases {
    /// The pod is not on a lost node, but has to make room for one with a higher priority.
    pub is_preempted: bool,
    /// Until the failure is detected, the pod is evicted and a replacement is created.
    pub eviction_seconds: u64,
    /// Until a node has room for it.
    pub node_seconds: u64,
    /// Until its volume is detached from the lost node.
    pub volume_seconds: u64,
    /// For other pods, such as those of a webhook or a registry, and for API rate limits.
    pub waiting_seconds: u64,
    /// Until it is ready.
    pub startup_seconds: u64,
}

/// The replacement of a pod.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ReplacementPod {
    /// The lost node of the old pod, or `None` if that was preempted.
    pub(super) from: Option<usize>,
    /// When its controller first asks for it, at the earliest.
    pub(super) earliest: Span,
    /// The same at the latest.
    pub(super) created: Span,
    /// When its volume can be attached.
    pub(super) volume_free: Span,
    /// From its creation until it is ready, if it waits for no volume.
    pub(super) lead: Span,
    /// The pool that adds its node.
    pub(super) pool: Option<usize>,
    /// The only replacement that can have preempted the old pod.
    pub(super) preemptor: Option<Pod>,
}

impl LossOutcome {
    /// When `needed` of these pods are ready again, or `None` if that many never stop.
    #[must_use]
    pub fn recovery(&self, pods: &[Pod], needed: usize) -> Option<Fate> {
        Fate::of_group(pods.iter().map(|pod| self.fates.get(pod)), needed)
    }

    /// The parts of the time until the replacement of a pod is ready, of which `startup` is the last.
    pub(crate) fn phases(&self, pod: Pod, startup: Span) -> Option<RecoveryPhases> {
        let (new, ready) = (self.new_pods.get(&pod)?, self.fates.get(&pod)?.time()?);
        let scheduled = new.created + (new.lead - startup);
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

    /// Adds a fate to what is known of a pod. Of two reasons for never, the first stays.
    pub(super) fn worsen(&mut self, pod: Pod, fate: Fate) {
        let known = self.fates.entry(pod).or_insert(Fate::Back(Span::ZERO));
        if !matches!(known, Fate::Never(..)) {
            *known = fate.and(known.clone());
        }
    }

    /// Starts a replacement whose node has room for it `wait` after its creation.
    pub(super) fn start(&mut self, pod: Pod, behavior: &Behavior, wait: Span) {
        let Some(new) = self.new_pods.get_mut(&pod) else {
            return;
        };
        new.lead = wait + behavior.start;
        let ready = (new.created + wait).max(new.volume_free) + behavior.start;
        self.worsen(pod, behavior.ready_at(ready));
    }
}
