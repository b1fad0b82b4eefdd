//! Evaluates the effect of a loss on pods: eviction, replacement, scheduling, new nodes and webhooks.
//!
//! The analysis of a dump and the planning report for a manifest both call [`Evaluator::evaluate`]. This module does
//! not depend on the types of Kubernetes objects or of manifests.

mod awaited;
mod blocked;
mod eviction;
mod growth;
mod input;
mod outcome;
mod pod_outcome;
mod rate_limits;
mod scheduling;
mod token_bucket;
mod waits;

pub use input::{
    Attacher, Behavior, BlockedPod, BlockingWebhook, Evaluator, GrowingPool, Loss, NodeShape,
    Registry, Replacement, Support, VolumeMove,
};
pub use outcome::{LossOutcome, RecoveryPhases};
pub use pod_outcome::{CauseKind, PodOutcome};
pub use token_bucket::{RateLimit, RateLimits};

use quorate_placement::{Cluster, Pod};

impl Evaluator {
    /// Applies a loss to the cluster. Evicted pods stay on their lost nodes as terminating.
    pub fn evaluate(&self, cluster: &mut Cluster, loss: &Loss<'_>) -> LossOutcome {
        let mut outcome = LossOutcome::default();
        eviction::mark_nodes_lost(cluster, loss);
        self.unblock(cluster, loss, &mut outcome);
        let mut pods = self.evict(cluster, loss, &mut outcome);
        if self.loses_a_webhook(&outcome) {
            // A pod that a webhook refuses permanently is never created, so it uses no capacity.
            let trial = cluster
                .trial_with_new_nodes(|it| self.replace(it, loss, pods.clone(), outcome.clone()));
            for (pod, pod_outcome) in trial.pod_outcomes {
                if matches!(pod_outcome, PodOutcome::Never(CauseKind::Webhook, _))
                    && outcome.new_pods.remove(&pod).is_some()
                {
                    outcome.worsen(pod, pod_outcome);
                }
            }
            pods.retain(|pod| outcome.new_pods.contains_key(pod));
        }
        self.replace(cluster, loss, pods, outcome)
    }

    /// Schedules the replacements of `pods`, adds nodes for them, and works out when each is ready.
    fn replace(
        &self,
        cluster: &mut Cluster,
        loss: &Loss<'_>,
        pods: Vec<Pod>,
        mut outcome: LossOutcome,
    ) -> LossOutcome {
        if !loss.is_frozen {
            self.schedule(cluster, loss, pods, &mut outcome);
            self.grow(cluster, loss, &mut outcome);
            self.explain_pending(cluster, &mut outcome);
            self.throttle(cluster, loss, &mut outcome);
        }
        for (pod, pod_outcome) in &loss.doomed {
            outcome.worsen(*pod, pod_outcome.clone());
        }
        self.add_waits(&mut outcome);
        outcome
    }
}
