//! Pods that were pending before a loss, and become schedulable because of it. They use capacity before any replacement
//! exists, and can serve in place of lost pods.

use super::input::{Evaluator, Loss};
use super::outcome::LossOutcome;
use super::scheduling::LONGEST_BACKOFF;
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, NodeState};
use std::collections::BTreeSet;

impl Evaluator {
    /// Binds the pods that fit as soon as the lost nodes are tainted or deleted.
    pub(super) fn unblock(
        &self,
        cluster: &mut Cluster,
        loss: &Loss<'_>,
        outcome: &mut LossOutcome,
    ) {
        if loss.is_frozen || loss.is_drain {
            return;
        }
        let changed_at = loss
            .deleted
            .values()
            .copied()
            .fold(loss.not_ready_after, Span::max);
        let mut unschedulable_templates = BTreeSet::new();
        for pod in self.blocked.iter().map(|it| it.pod) {
            if !unschedulable_templates.contains(&pod.template)
                && let Some(node) = cluster.best_node(pod, loss.seed)
                && cluster.state(node) == NodeState::Present
            {
                cluster.bind(pod, node);
                outcome.unblocked.insert(pod, changed_at + LONGEST_BACKOFF);
            } else {
                unschedulable_templates.insert(pod.template);
            }
        }
    }

    /// Lets each unblocked pod replace the pod of its workload that has the worst outcome.
    pub(super) fn apply_unblocked_pods(&self, outcome: &mut LossOutcome) {
        for blocked in &self.blocked {
            let lost = blocked
                .siblings
                .iter()
                .filter_map(|pod| Some((outcome.pod_outcomes.get(pod)?, *pod)));
            if let Some(bound_at) = outcome.unblocked.get(&blocked.pod)
                && let Some((worst, sibling)) = lost.max()
            {
                let behavior = &self.behaviors[sibling.template.0];
                let pod_outcome = behavior
                    .ready_at(*bound_at + behavior.start)
                    .min(worst.clone());
                outcome.pod_outcomes.insert(sibling, pod_outcome);
            }
        }
    }
}
