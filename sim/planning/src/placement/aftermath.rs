//! Passes a loss to the evaluator of `quorate_impact`, and applies the outcome to a placement.

use super::{PodPlacement, SEED};
use crate::design::LostParts;
use quorate_impact::evaluator::{CauseKind, Loss, LossOutcome, PodOutcome};
use quorate_placement::{Pod, TemplateId};

/// The placement after a loss, and the outcome for its pods.
pub(crate) struct Aftermath {
    pub(crate) placement: PodPlacement,
    pub(crate) outcome: LossOutcome,
}

impl Aftermath {
    /// The outcome of each of a workload's pods that have stopped, by ordinal.
    pub(crate) fn outcomes(&self, workload: usize) -> impl Iterator<Item = (usize, &PodOutcome)> {
        let [first, end] = [workload, workload + 1].map(|at| Pod {
            template: TemplateId(at),
            id: 0,
        });
        let outcomes = self.outcome.pod_outcomes.range(first..end);
        outcomes.map(|(pod, outcome)| (pod.id, outcome))
    }

    /// The message of an admission webhook that prevents a workload's pods from being replaced, if any.
    pub(crate) fn refusal(&self, workload: usize) -> Option<String> {
        self.outcomes(workload)
            .find_map(|(_, outcome)| match outcome {
                PodOutcome::Never(CauseKind::Webhook, why) => Some(why.clone()),
                _ => None,
            })
    }
}

impl PodPlacement {
    /// The placement after a loss that leaves the control plane working.
    #[must_use]
    pub fn after_loss(&self, lost: &LostParts) -> Self {
        let nodes = Vec::from_iter(lost.nodes.iter().copied());
        self.aftermath(self.loss_of(&nodes)).placement
    }

    /// Describes the loss of `nodes`, whose failures are detected in the given order.
    pub(crate) fn loss_of<'a>(&self, nodes: &'a [usize]) -> Loss<'a> {
        Loss {
            nodes,
            is_ordered: true,
            not_ready_after: self.evaluator.timers.detection_time(),
            seed: SEED,
            ..Loss::default()
        }
    }

    /// Evaluates a loss, together with the pending pods and the volumes of this placement.
    pub(crate) fn aftermath(&self, loss: Loss<'_>) -> Aftermath {
        let mut next = self.clone();
        next.lost.nodes.extend(loss.nodes);
        next.ceph = self.input.ceph_after(&next.lost);
        let loss = Loss {
            pending: &self.queue,
            doomed: next.pods_without_data(),
            ..loss
        };
        let outcome = self.evaluator.evaluate(&mut next.cluster, &loss);
        let scheduled = &outcome.scheduled;
        for pod in outcome.pod_outcomes.keys() {
            next.pods[pod.template.0][pod.id].take_if(|node| !next.lost.spares(*node));
        }
        for (pod, _) in &scheduled.preempted {
            next.pods[pod.template.0][pod.id] = None;
        }
        for (pod, node) in &scheduled.bound {
            // A pod whose volume is lost still counts as bound to its node.
            if let None
            | Some(PodOutcome::Recovers(_) | PodOutcome::Never(CauseKind::VolumeLost, _)) =
                outcome.pod_outcomes.get(pod)
            {
                next.pods[pod.template.0][pod.id] = Some(node.0);
            }
        }
        if !loss.is_frozen {
            next.queue.clone_from(&scheduled.pending);
        }
        next.provision();
        Aftermath {
            placement: next,
            outcome,
        }
    }

    /// Returns a function that tests whether losing some nodes leaves pods pending in a workload that had none. Unlike
    /// [`Self::aftermath`], it does not copy the cluster for each loss.
    pub(crate) fn shortage_test(&self) -> impl FnMut(&[usize]) -> bool {
        let mut cluster = self.cluster.clone();
        let is_fully_placed: Vec<bool> = self.pods.iter().map(|it| !it.contains(&None)).collect();
        move |nodes: &[usize]| {
            let outcome = cluster.trial(|it| self.evaluator.evaluate(it, &self.loss_of(nodes)));
            outcome
                .scheduled
                .pending
                .iter()
                .any(|pod| is_fully_placed[pod.template.0])
        }
    }

    /// Whether a pod is pending under a strict topology spread, so that the loss of a domain may let it be scheduled.
    pub(crate) fn may_gain_from_a_loss(&self) -> bool {
        let mut pending = self.queue.iter();
        pending.any(|pod| self.input.requests[pod.template.0].strict_spread.is_some())
    }

    fn pods_without_data(&self) -> Vec<(Pod, PodOutcome)> {
        let volumes = self.volumes.iter().filter(|it| it.replicas.is_some());
        let pods = volumes.filter(|it| !self.state(it).writable).map(|it| {
            let (template, id) = (TemplateId(it.workload), it.number);
            let why = "its volume cannot be written".to_owned();
            (
                Pod { template, id },
                PodOutcome::Never(CauseKind::VolumeLost, why),
            )
        });
        pods.collect()
    }
}
