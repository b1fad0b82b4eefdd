//! Hands a loss to the evaluator of `quorate_impact`, and applies its outcome to a placement.

use super::{PodPlacement, SEED};
use crate::design::LostParts;
use quorate_impact::evaluator::{CauseKind, Fate, Loss, LossOutcome};
use quorate_placement::{Pod, TemplateId};

/// What a loss has done to a placement.
pub(crate) struct Aftermath {
    pub(crate) placement: PodPlacement,
    pub(crate) outcome: LossOutcome,
}

impl Aftermath {
    /// The pods of a workload that have stopped, by number.
    pub(crate) fn fates(&self, workload: usize) -> impl Iterator<Item = (usize, &Fate)> {
        let [first, end] = [workload, workload + 1].map(|at| Pod {
            template: TemplateId(at),
            id: 0,
        });
        let fates = self.outcome.fates.range(first..end);
        fates.map(|(pod, fate)| (pod.id, fate))
    }

    /// Why a webhook keeps pods of a workload from being replaced.
    pub(crate) fn refusal(&self, workload: usize) -> Option<String> {
        self.fates(workload).find_map(|(_, fate)| match fate {
            Fate::Never(CauseKind::Webhook, why) => Some(why.clone()),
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

    /// The loss of nodes that are noticed in this order.
    pub(crate) fn loss_of<'a>(&self, nodes: &'a [usize]) -> Loss<'a> {
        Loss {
            nodes,
            is_ordered: true,
            noticed: self.evaluator.timers.noticed(),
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
        for pod in outcome.fates.keys() {
            next.pods[pod.template.0][pod.id].take_if(|node| !next.lost.leaves(*node));
        }
        for (pod, _) in &scheduled.preempted {
            next.pods[pod.template.0][pod.id] = None;
        }
        for (pod, node) in &scheduled.bound {
            // A pod without its data still has a node.
            if let None | Some(Fate::Back(_) | Fate::Never(CauseKind::VolumeLost, _)) =
                outcome.fates.get(pod)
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

    /// Tells for a set of lost nodes whether a workload without a pending pod gets one. Unlike
    /// [`Self::aftermath`], it does not copy the cluster for each loss.
    pub(crate) fn shortage_test(&self) -> impl FnMut(&[usize]) -> bool {
        let mut cluster = self.cluster.clone();
        let is_whole: Vec<bool> = self.pods.iter().map(|it| !it.contains(&None)).collect();
        move |nodes: &[usize]| {
            let outcome = cluster.trial(|it| self.evaluator.evaluate(it, &self.loss_of(nodes)));
            outcome
                .scheduled
                .pending
                .iter()
                .any(|pod| is_whole[pod.template.0])
        }
    }

    /// Whether a pod that waits because of a strict spread may get a node when a domain is lost.
    pub(crate) fn may_gain_from_a_loss(&self) -> bool {
        let mut pending = self.queue.iter();
        pending.any(|pod| self.input.requests[pod.template.0].strict_spread.is_some())
    }

    fn pods_without_data(&self) -> Vec<(Pod, Fate)> {
        let volumes = self.volumes.iter().filter(|it| it.copies.is_some());
        let pods = volumes.filter(|it| !self.state(it).writable).map(|it| {
            let (template, id) = (TemplateId(it.workload), it.number);
            let why = "its volume cannot be written".to_owned();
            (
                Pod { template, id },
                Fate::Never(CauseKind::VolumeLost, why),
            )
        });
        pods.collect()
    }
}
