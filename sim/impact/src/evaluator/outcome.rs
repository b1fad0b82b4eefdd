//! The result of one evaluation, and what its steps hand to each other.

use super::fate::Fate;
use super::input::Behavior;
use quorate_manifest::time::Span;
use quorate_placement::{Pod, ScheduledPods};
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
