//! Admission webhooks that fail closed: while a webhook is down, controllers cannot create the pods that it covers, and
//! retry with backoff.

use super::ids::WorkloadId;
use super::workload::RefusedAttempt;
use super::{KubeEnv, KubeEvent, SimKube};
use quorate_manifest::manifest::WorkloadWebhook;
use quorate_rules::retry_delay;

/// Why the new pods of a workload are refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookRefusal {
    /// The name of the webhook.
    pub webhook: String,
    /// Whether all of the webhook's own pods are gone, and it also refuses their replacements.
    pub is_deadlock: bool,
}

impl SimKube {
    /// Whether the controller of a workload can create pods now. A new workload is always admitted,
    /// because users install webhooks in an order that works.
    pub(super) fn admits<G: KubeEnv>(&mut self, env: &mut G, workload: WorkloadId) -> bool {
        let state = &self.workloads[usize::from(workload.0)];
        let (last_attempt, pods) = (state.refused, (state.counts, state.pods.len()));
        if last_attempt.is_some_and(|it| env.now() < it.retry_at && it.pods == pods) {
            return false;
        }
        let mut webhooks = state.spec.webhooks.iter();
        let Some(webhook) = webhooks.position(|it| !state.is_new && !self.responds(env, it)) else {
            return true;
        };
        let earlier_failures = last_attempt.map_or(0, |it| it.earlier_failures + 1);
        let retry_at = env.now() + retry_delay(earlier_failures);
        // A work queue keeps the earlier of two retries.
        let queued = last_attempt
            .map(|it| it.retry_at)
            .filter(|at| *at > env.now());
        if queued.is_none() {
            env.after(retry_delay(earlier_failures), KubeEvent::Recreate);
        }
        self.workload_mut(workload).refused = Some(RefusedAttempt {
            webhook,
            earlier_failures,
            retry_at: queued.unwrap_or(retry_at),
            pods,
        });
        false
    }

    /// Whether a backend of the webhook is up. If the manifest contains none of the webhook's backends, the webhook
    /// counts as removed, and blocks nothing.
    fn responds<G: KubeEnv>(&self, env: &mut G, webhook: &WorkloadWebhook) -> bool {
        let mut machines = self.backends(webhook).flat_map(|id| self.ready_nodes(id));
        machines.any(|machine| self.kubelet_sees_api(env, machine))
            || self.backends(webhook).next().is_none()
    }

    fn backends(&self, webhook: &WorkloadWebhook) -> impl Iterator<Item = WorkloadId> {
        webhook.backends.iter().filter_map(|it| self.workload(it))
    }

    /// The webhook that refused the last attempt to create a pod that the workload is still missing.
    #[must_use]
    pub fn webhook_refusal(&self, workload: WorkloadId) -> Option<WebhookRefusal> {
        let state = &self.workloads[usize::from(workload.0)];
        let webhook = &state.spec.webhooks[state.refused?.webhook];
        let is_deadlock = self.backends(webhook).all(|id| {
            let backend = &self.workloads[usize::from(id.0)];
            backend.spec.webhooks.contains(webhook)
                && backend.pods.iter().all(|pod| self.pods[pod].terminating)
        });
        Some(WebhookRefusal {
            webhook: webhook.name.clone(),
            is_deadlock,
        })
    }
}
