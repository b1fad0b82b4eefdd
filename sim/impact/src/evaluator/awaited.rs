//! The components that a replacement pod can wait for: a webhook, an autoscaler, a CSI attacher or a registry.

use super::input::{Behavior, BlockingWebhook, Evaluator, Registry, Support};
use super::outcome::{LossOutcome, ReplacementPod};
use super::pod_outcome::{CauseKind, PodOutcome};
use quorate_manifest::time::Span;
use quorate_placement::Pod;
use quorate_rules::next_retry;
use std::collections::BTreeMap;

/// Nodes that are lost together become NotReady up to one Lease renewal interval apart.
const LEASE_SKEW: Span = Span::from_secs(10);

/// The kubelet's maximum backoff between two attempts to pull an image.
const LONGEST_PULL_BACKOFF: Span = Span::from_secs(300);

/// A component that some replacement pods need before they can start.
pub(super) struct AwaitedComponent<'e> {
    role: Role<'e>,
    /// The component's own ready pods, if it runs in the cluster.
    pods: Option<&'e [Pod]>,
    /// The other pods that the component depends on.
    supports: &'e [Support],
    /// If the component does not recover, the end of a sentence that says why, such as "stays down".
    why_down: String,
    /// Whether the component stays down only because its own recovery waits for it.
    is_deadlocked: bool,
}

#[derive(Clone, Copy)]
enum Role<'e> {
    Webhook(&'e BlockingWebhook),
    /// The value is an index into `Evaluator::pools`.
    Autoscaler(usize),
    /// The value is an index into `Evaluator::attachers`.
    Attacher(usize),
    Registry(&'e Registry),
}

impl Evaluator {
    /// Returns all components that replacements can wait for, starting with the webhooks.
    pub(super) fn awaited(&self) -> impl Iterator<Item = AwaitedComponent<'_>> {
        let webhooks = self
            .webhooks
            .iter()
            .map(|it| (Role::Webhook(it), it.pods.as_deref(), &it.supports));
        let pools = self.pools.iter().enumerate();
        let pools =
            pools.map(|(at, it)| (Role::Autoscaler(at), it.autoscaler.as_deref(), &it.supports));
        let attachers = self.attachers.iter().enumerate();
        let attachers =
            attachers.map(|(at, it)| (Role::Attacher(at), Some(&*it.pods), &it.supports));
        let registries = self
            .registries
            .iter()
            .map(|it| (Role::Registry(it), None, &it.supports));
        let all = webhooks.chain(pools).chain(attachers).chain(registries);
        all.map(|(role, pods, supports)| AwaitedComponent {
            role,
            pods,
            supports,
            why_down: String::new(),
            is_deadlocked: false,
        })
    }

    /// Returns the lost pods that replacements have to wait for.
    pub(crate) fn awaited_pods(&self, is_lost: impl Fn(&Pod) -> bool) -> Vec<Pod> {
        let mut lost = Vec::new();
        for awaited in self.awaited() {
            for (pods, _) in awaited.groups().filter(|it| has_too_few(*it, &is_lost)) {
                lost.extend(pods.iter().copied().filter(&is_lost));
            }
        }
        lost
    }

    /// Whether a webhook goes down, judging by the state before any replacement is scheduled.
    pub(super) fn loses_a_webhook(&self, outcome: &LossOutcome) -> bool {
        let is_lost = |pod: &Pod| {
            outcome.pod_outcomes.contains_key(pod) || outcome.new_pods.contains_key(pod)
        };
        let mut webhooks = self.awaited().take(self.webhooks.len());
        webhooks.any(|it| it.groups().any(|it| has_too_few(it, &is_lost)))
    }
}

fn has_too_few((pods, needed): (&[Pod], usize), is_lost: &impl Fn(&Pod) -> bool) -> bool {
    pods.iter().filter(|it| !is_lost(it)).take(needed).count() < needed
}

impl<'e> AwaitedComponent<'e> {
    /// Returns the sets of pods that the component needs, each with the required number.
    fn groups(&self) -> impl Iterator<Item = (&'e [Pod], usize)> + use<'e> {
        let supports = self.supports.iter().map(|it| (&*it.pods, it.needed));
        self.pods.map(|it| (it, 1)).into_iter().chain(supports)
    }

    /// Returns when the component works again, or `None` if it never goes down.
    pub(super) fn recovery(&self, outcome: &LossOutcome) -> Option<PodOutcome> {
        if let (Role::Webhook(_), None) = (self.role, self.pods) {
            return Some(PodOutcome::Unknown(String::new()));
        }
        let pod_outcomes = self
            .groups()
            .filter_map(|(pods, needed)| outcome.recovery(pods, needed));
        pod_outcomes.reduce(PodOutcome::and)
    }

    /// Records why the component does not recover.
    pub(super) fn explain(&mut self, outcome: &LossOutcome, is_deadlocked: bool) {
        let stays_down =
            |pods, needed| matches!(outcome.recovery(pods, needed), Some(PodOutcome::Never(..)));
        let support = self
            .supports
            .iter()
            .find(|it| stays_down(&it.pods, it.needed));
        self.why_down = match support {
            Some(it) if !self.pods.is_some_and(|it| stays_down(it, 1)) => {
                format!("needs {}, which stays down", it.title)
            }
            _ => "stays down".to_owned(),
        };
        self.why_down += if is_deadlocked { " (a deadlock)" } else { "" };
        self.is_deadlocked = is_deadlocked;
    }

    /// Returns the effect of the component's own outcome on a replacement pod, if that pod waits for the component.
    pub(super) fn delay(
        &self,
        recovery: &PodOutcome,
        pod: Pod,
        behavior: &Behavior,
        new_pods: &BTreeMap<Pod, ReplacementPod>,
    ) -> Option<PodOutcome> {
        let new_pod = &new_pods[&pod];
        let after = |reason_prefix: &str, remaining_time| {
            self.after(recovery, reason_prefix, CauseKind::Unschedulable, |ready| {
                ready + remaining_time
            })
        };
        match self.role {
            Role::Webhook(webhook) => self.admission(webhook, recovery, pod, new_pods),
            Role::Autoscaler(pool) => (new_pod.pool == Some(pool)).then(|| {
                after(
                    "it needs a new node, but the autoscaler",
                    new_pod.ready_after,
                )
            }),
            Role::Attacher(at) => {
                let is_needed = behavior.attachers.contains(&at);
                is_needed.then(|| {
                    after(
                        "its volume has to move, but the CSI attacher",
                        behavior.start,
                    )
                })
            }
            Role::Registry(registry) => {
                let always_pulls = *registry.templates.get(&pod.template)?;
                let reason_prefix =
                    format!("its image is in the registry {}, which", registry.host);
                let ready_after_retry = |recovered_at: Span| {
                    recovered_at
                        + (recovered_at - new_pod.earliest).min(LONGEST_PULL_BACKOFF)
                        + behavior.start
                };
                Some(
                    match self.after(
                        recovery,
                        &reason_prefix,
                        CauseKind::Registry,
                        ready_after_retry,
                    ) {
                        PodOutcome::Never(_, why) if !always_pulls => PodOutcome::Unknown(format!(
                            "it starts only if its new node has the image: {why}"
                        )),
                        pod_outcome => pod_outcome,
                    },
                )
            }
        }
    }

    /// Derives the outcome of a waiting pod from the component's `recovery`. `reason_prefix` names the component, and
    /// `ready_time` maps the time of its recovery to the time at which the pod is ready.
    fn after(
        &self,
        recovery: &PodOutcome,
        reason_prefix: &str,
        kind: CauseKind,
        ready_time: impl FnOnce(Span) -> Span,
    ) -> PodOutcome {
        let kind = if self.is_deadlocked {
            CauseKind::Deadlock
        } else {
            kind
        };
        match recovery {
            PodOutcome::Never(..) => {
                PodOutcome::Never(kind, format!("{reason_prefix} {}", self.why_down))
            }
            PodOutcome::Unknown(_) => PodOutcome::Unknown(format!("{reason_prefix} may stay down")),
            recovered => recovered.clone().map_time(ready_time),
        }
    }

    /// Returns the effect of a webhook's outage on a replacement pod, or `None` if the webhook does not delay the pod.
    fn admission(
        &self,
        webhook: &BlockingWebhook,
        recovery: &PodOutcome,
        pod: Pod,
        new_pods: &BTreeMap<Pod, ReplacementPod>,
    ) -> Option<PodOutcome> {
        let new_pod = &new_pods[&pod];
        let for_node = new_pod.from.and_then(|node| webhook.nodes.get(&node));
        let is_certain = *webhook.templates.get(&pod.template).max(for_node)?;
        // A pod that preempts one of the webhook's pods was admitted while that pod was still running.
        let mut webhook_replacements = webhook
            .pods
            .iter()
            .flatten()
            .filter_map(|it| new_pods.get(it));
        if webhook_replacements.any(|it| it.preemptor == Some(pod)) {
            return None;
        }
        let title = &webhook.title;
        // A controller doubles its backoff after each refusal, so its retry may be late by as long as it has waited.
        let retry_time = |recovered_at: Span| {
            let refused_for = recovered_at - new_pod.earliest;
            (recovered_at + refused_for).min(new_pod.created + next_retry(refused_for + LEASE_SKEW))
        };
        Some(match recovery {
            PodOutcome::Recovers(_) | PodOutcome::Likely(..) => recovery
                .clone()
                .map_time(|recovered_at| retry_time(recovered_at) + new_pod.ready_after),
            PodOutcome::Never(..) if is_certain => PodOutcome::Never(
                CauseKind::Webhook,
                format!(
                    "no new pod is admitted, because the {title} fails closed and {}",
                    self.why_down
                ),
            ),
            _ => PodOutcome::Unknown(format!(
                "it is not known whether the {title} admits a new pod"
            )),
        })
    }
}
