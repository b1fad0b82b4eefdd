//! When the pods of lost nodes are evicted or deleted, and when their controllers replace them.

use super::input::{Behavior, Evaluator, Loss, Replacement, VolumeMove};
use super::outcome::{LossOutcome, ReplacementPod};
use super::pod_outcome::{CauseKind, PodOutcome};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, NodeId, NodeState, Pod};
use quorate_rules::all_zones_down;
use std::cell::OnceCell;

/// The times at which a pod is removed from its lost node.
#[derive(Clone, Copy)]
pub(super) struct Departure {
    /// The earliest time at which the pod starts to terminate.
    pub(super) earliest: Span,
    /// The latest time at which the pod starts to terminate.
    pub(super) evicted: Span,
    /// When the Pod object is deleted. On an unreachable node, no kubelet confirms the deletion.
    pub(super) gone: Option<Span>,
}

/// Deletes the lost nodes, or makes them unreachable.
pub(super) fn mark_nodes_lost(cluster: &mut Cluster, loss: &Loss<'_>) {
    for id in loss.nodes.iter().copied().map(NodeId) {
        if loss.is_drain || loss.deleted.contains_key(&id.0) {
            cluster.set_state(id, NodeState::Deleted);
        } else if cluster.state(id) == NodeState::Present {
            cluster.set_state(id, NodeState::Unreachable);
        }
    }
}

fn lowest_priority(cluster: &Cluster) -> i32 {
    cluster.templates().map(|it| it.priority).fold(0, i32::min)
}

impl Evaluator {
    /// Returns for each lost node the time from NotReady until it is tainted, or why it is never tainted.
    #[must_use]
    pub fn taint_delays(&self, loss: &Loss<'_>) -> Vec<Result<Span, String>> {
        let mut zones = self.zones.clone();
        for zone in loss.nodes.iter().filter_map(|node| self.zone_of[*node]) {
            zones[zone].not_ready += 1;
        }
        let is_all_down = all_zones_down(zones.iter().copied());
        let mut taint_counts = vec![0; zones.len()];
        let delay = |node: &usize| {
            let Some(zone) = self.zone_of[*node] else {
                return Ok(Span::ZERO);
            };
            if is_all_down {
                return Err("no node is left".to_owned());
            }
            let (nodes, down) = (zones[zone].nodes, zones[zone].not_ready);
            let interval = zones[zone].taint_interval(&self.timers).ok_or_else(|| {
                format!(
                    "Kubernetes evicts no pod while {down} of the {nodes} nodes of a zone are lost"
                )
            })?;
            taint_counts[zone] += 1;
            let lost_count = down - self.zones[zone].not_ready;
            let order = if loss.is_ordered {
                taint_counts[zone]
            } else {
                lost_count
            };
            Ok(interval.times(order as u64 - 1))
        };
        loss.nodes.iter().map(delay).collect()
    }

    /// Evicts the pods of the lost nodes, and returns those that are replaced, in the order of their nodes.
    pub(super) fn evict(
        &self,
        cluster: &mut Cluster,
        loss: &Loss<'_>,
        outcome: &mut LossOutcome,
    ) -> Vec<Pod> {
        let mut replaced = Vec::new();
        let min_priority = OnceCell::new();
        for (node, taint) in loss.nodes.iter().zip(self.taint_delays(loss)) {
            let (id, deleted) = (NodeId(*node), loss.deleted.get(node).copied());
            let mut pods = cluster.pods_on(id).to_vec();
            pods.retain(|it| !it.terminating && !loss.spared.contains(&it.pod));
            for pod in pods.into_iter().map(|it| it.pod) {
                let behavior = &self.behaviors[pod.template.0];
                let departure = self.departure(behavior, loss, &taint, deleted);
                if departure.is_ok() {
                    cluster.terminate(pod, id);
                }
                let (mut new, obstacle) = self.replacement(behavior, loss, departure);
                // The first nodes of a zone can be tainted before Kubernetes stops evicting there. No pod can rely on
                // that, but a replacement with a high priority may preempt other pods.
                if new.is_none()
                    && taint.is_err()
                    && cluster.template(pod.template).priority
                        > *min_priority.get_or_init(|| lowest_priority(cluster))
                {
                    let early = self.departure(behavior, loss, &Ok(Span::ZERO), deleted);
                    new = self.replacement(behavior, loss, early).0;
                    if new.is_some() {
                        cluster.terminate(pod, id);
                    }
                }
                outcome
                    .pod_outcomes
                    .extend(obstacle.map(|pod_outcome| (pod, pod_outcome)));
                if let Some(new) = new {
                    let from = Some(*node);
                    outcome.new_pods.insert(pod, ReplacementPod { from, ..new });
                    replaced.push(pod);
                }
            }
        }
        replaced
    }

    /// Returns when a pod leaves its lost node, or its outcome if it never does. `taint` is the node's entry of
    /// [`Self::taint_delays`], and `deleted` is when the Node object is deleted.
    pub(super) fn departure(
        &self,
        behavior: &Behavior,
        loss: &Loss<'_>,
        taint: &Result<Span, String>,
        deleted: Option<Span>,
    ) -> Result<Departure, PodOutcome> {
        if loss.is_frozen {
            let why = "no pod is replaced while the control plane is down";
            return Err(PodOutcome::Never(CauseKind::ControlPlane, why.to_owned()));
        }
        let garbage_collected_at = deleted.map(|at| at + self.timers.orphan_deletion_time());
        let gone = loss
            .is_drain
            .then_some(behavior.grace)
            .or(garbage_collected_at);
        let between = |earliest, evicted| {
            Ok(Departure {
                earliest,
                evicted,
                gone,
            })
        };
        if let Some(at) = loss
            .is_drain
            .then_some(Span::ZERO)
            .or(behavior.evicted_early)
        {
            return between(at, at);
        }
        let never = |why: &str| Err(PodOutcome::Never(CauseKind::NotEvicted, why.to_owned()));
        match (deleted, behavior.toleration, taint) {
            (None, None, _) => never("it tolerates an unreachable node indefinitely"),
            (None, _, Err(why)) => never(why),
            (_, Some(toleration), Ok(taint))
                if deleted.is_none_or(|at| loss.not_ready_after + *taint + toleration < at) =>
            {
                let earliest = loss.not_ready_after + toleration;
                between(earliest, deleted.unwrap_or(earliest + *taint))
            }
            // The deletion of a Node cancels the evictions that are not due yet.
            _ => between(
                garbage_collected_at.unwrap_or_default(),
                garbage_collected_at.unwrap_or_default(),
            ),
        }
    }

    /// Returns the replacement pod that the controller creates, and the obstacle to its recovery.
    fn replacement(
        &self,
        behavior: &Behavior,
        loss: &Loss<'_>,
        departure: Result<Departure, PodOutcome>,
    ) -> (Option<ReplacementPod>, Option<PodOutcome>) {
        let never = |kind, why: &String| (None, Some(PodOutcome::Never(kind, why.clone())));
        let (mut timing, mut obstacle) = match (&behavior.replacement, departure) {
            (_, Err(frozen)) if loss.is_frozen => return (None, Some(frozen)),
            (Replacement::Never(why), _) => return never(CauseKind::NotReplaced, why),
            (Replacement::OnDeletion(why), Err(_) | Ok(Departure { gone: None, .. })) => {
                return never(CauseKind::NodeNotDeleted, why);
            }
            (_, Err(pod_outcome)) => return (None, Some(pod_outcome)),
            (Replacement::Unknown(why), Ok(timing)) => {
                (timing, Some(PodOutcome::Unknown(why.clone())))
            }
            (_, Ok(timing)) => (timing, None),
        };
        if let (Replacement::OnDeletion(_), Some(gone)) = (&behavior.replacement, timing.gone) {
            (timing.earliest, timing.evicted) = (gone, gone);
        }
        let mut new = ReplacementPod {
            earliest: timing.earliest,
            created: timing.evicted,
            ..ReplacementPod::default()
        };
        match self.volume_free(&behavior.volume, loss, timing) {
            Ok(at) => new.volume_free = at,
            Err(pod_outcome) if behavior.volume == VolumeMove::Local => {
                return (None, Some(pod_outcome));
            }
            // The volume stays attached to the lost node, so the replacement is scheduled but never starts.
            Err(pod_outcome) => obstacle = Some(pod_outcome),
        }
        (Some(new), obstacle)
    }

    /// Returns when another node can attach the pod's volume, or the pod's outcome if that never happens.
    fn volume_free(
        &self,
        volume: &VolumeMove,
        loss: &Loss<'_>,
        timing: Departure,
    ) -> Result<Span, PodOutcome> {
        let stays_attached = |why| Err(PodOutcome::Never(CauseKind::NodeNotDeleted, why));
        match (volume, timing.gone) {
            (VolumeMove::Immediate, _) => Ok(Span::ZERO),
            (VolumeMove::Local, _) => Err(PodOutcome::Never(
                CauseKind::VolumeLost,
                "its volume is on the lost node".to_owned(),
            )),
            (_, Some(gone)) if loss.is_drain => Ok(gone),
            (VolumeMove::After(delay), _) => Ok(timing.evicted + *delay),
            (VolumeMove::ForceDetach(_), Some(gone)) => Ok(gone + self.timers.force_detach),
            (VolumeMove::ForceDetach(name), None) => stays_attached(format!(
                "its volume {name} stays attached until the lost Node is deleted"
            )),
            (VolumeMove::Stuck(name), _) => stays_attached(format!(
                "its volume {name} stays attached, because force detach is disabled"
            )),
        }
    }
}
