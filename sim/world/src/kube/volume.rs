//! ReadWriteOnce volumes: attached to one node at a time, and detached from a dead node only after
//! a timeout.
//!
//! This module does not depend on the data or the replicas of a volume.

use super::env::ElectedComponent;
use super::ids::{PodId, WorkloadId};
use super::pod::{PodPhase, PodState};
use super::{KubeEnv, KubeEvent, KubeNote, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::Span;

#[derive(Debug, Clone, Default)]
pub(super) struct ClaimedVolume {
    /// The pod that uses the volume.
    pub(super) claimant: Option<PodId>,
    pub(super) attached_to: Option<EndpointId>,
    /// Whether the volume is not writable, so that no container can run with it.
    pub(super) is_blocked: bool,
    /// For a local volume, the name of the node that has its disk. Such a volume is never attached.
    pub(super) node: Option<String>,
    /// Whether this is a local volume that an operator has restored from a backup, and that no new pod has used yet.
    pub(super) is_restored: bool,
    /// Whether this is a local volume whose node affinity matches no node, so that no pod starts with it.
    pub(super) is_fenced: bool,
    /// Counts attachments and new leaders of the controller, so that timers from earlier ones are ignored.
    epoch: u32,
    /// Whether the force-detach timeout is running, because the volume's pod was deleted on an unreachable node.
    detaching: bool,
}

impl PodState {
    pub(super) fn volume(&self) -> Option<(WorkloadId, u32)> {
        self.slot.map(|slot| (self.workload, slot))
    }
}

impl SimKube {
    fn volume_mut(&mut self, workload: WorkloadId, slot: u32) -> &mut ClaimedVolume {
        &mut self.workload_mut(workload).volumes[slot as usize]
    }

    /// Releases the volume of a pod, so that another pod can claim it.
    pub(super) fn release_claim(&mut self, id: PodId) {
        let Some((workload, slot)) = self.pods[&id].volume() else {
            return;
        };
        let volume = self.volume_mut(workload, slot);
        if volume.claimant == Some(id) {
            volume.claimant = None;
        }
    }

    /// Attaches a pod's volume to its node, and returns how long that takes. Returns `None` if the volume is attached
    /// to another node, or is not writable.
    pub(super) fn attach_volume(&mut self, id: PodId) -> Option<Span> {
        let attach_time = self.settings.attach;
        let pod = &self.pods[&id];
        let Some((workload, slot)) = pod.volume() else {
            return Some(Span::ZERO);
        };
        let machine = pod.node.expect("a pod starts on a node");
        let volume = self.volume_mut(workload, slot);
        match volume.attached_to {
            _ if volume.is_blocked || volume.is_fenced => None,
            _ if volume.node.is_some() => Some(Span::ZERO),
            Some(at) if at == machine => Some(Span::ZERO),
            Some(_) => None,
            None => {
                volume.attached_to = Some(machine);
                volume.epoch += 1;
                Some(attach_time)
            }
        }
    }

    /// Starts the force-detach timeout for the volume of a pod that was deleted on an unreachable node.
    pub(super) fn request_detach<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let Some((workload, slot)) = self.pods[&id].volume() else {
            return;
        };
        let wait = self.settings.timers.force_detach;
        let volume = self.volume_mut(workload, slot);
        if volume.attached_to.is_none() || std::mem::replace(&mut volume.detaching, true) {
            return;
        }
        let epoch = volume.epoch;
        env.after(
            wait,
            KubeEvent::ForceDetach {
                workload,
                slot,
                epoch,
            },
        );
    }

    pub(super) fn on_force_detach<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        slot: u32,
        epoch: u32,
    ) {
        let volume = self.volume_mut(workload, slot);
        let Some(machine) = volume.attached_to else {
            return;
        };
        if volume.epoch != epoch || !volume.detaching {
            return;
        }
        if !self.component_works(env, ElectedComponent::ControllerManager) {
            let retry = self.settings.timers.leader_retry;
            env.after(
                retry,
                KubeEvent::ForceDetach {
                    workload,
                    slot,
                    epoch,
                },
            );
            return;
        }
        env.note(KubeNote::ForceDetached { workload, machine });
        self.detach(env, workload, slot, machine);
    }

    /// Detaches the volume from its node; the pod that waits for it can start.
    pub(super) fn detach<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        slot: u32,
        machine: EndpointId,
    ) {
        let on_machine = |pod: &PodState| pod.node == Some(machine) && !pod.terminating;
        let claimant = self.volume_mut(workload, slot).claimant;
        let is_needed_here = claimant.is_some_and(|id| self.pods.get(&id).is_some_and(on_machine));
        let volume = self.volume_mut(workload, slot);
        if volume.attached_to != Some(machine) {
            return;
        }
        volume.detaching = false;
        volume.epoch += 1;
        if is_needed_here {
            return;
        }
        volume.attached_to = None;
        if let Some(id) = claimant {
            self.resume_start(env, id);
        }
    }

    /// Starts a pod if it was waiting for its volume.
    pub(super) fn resume_start<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let waiting = |pod: &&mut PodState| pod.phase == PodPhase::AwaitsVolume;
        let Some(pod) = self.pods.get_mut(&id).filter(waiting) else {
            return;
        };
        let node = pod.node.expect("it waits on a node");
        pod.phase = PodPhase::Bound;
        if self.kubelet_sees_api(env, node) {
            self.begin_start(env, id);
        } else {
            self.node_mut(node).expect("it has a pod").has_pending_work = true;
        }
    }

    /// Restarts the force-detach timeouts, as a new leader of the controller manager does.
    pub(super) fn restart_detach_timers<G: KubeEnv>(&mut self, env: &mut G) {
        let wait = self.settings.timers.force_detach;
        for (index, state) in self.workloads.iter_mut().enumerate() {
            for (slot, volume) in state.volumes.iter_mut().enumerate() {
                if !volume.detaching {
                    continue;
                }
                volume.epoch += 1;
                env.after(
                    wait,
                    KubeEvent::ForceDetach {
                        workload: WorkloadId(index as u16),
                        slot: slot as u32,
                        epoch: volume.epoch,
                    },
                );
            }
        }
    }
}
