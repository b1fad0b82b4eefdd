//! Tracks which machines actually have a volume mounted, and lets the orchestrator take a volume from a machine.

use super::ids::{PodId, WorkloadId};
use super::{KubeEnv, KubeNote, SimKube, VolumeClass};
use crate::ids::EndpointId;

impl SimKube {
    /// Records that a pod's container has started. Reports each other machine that still has its volume mounted.
    pub(super) fn mount<G: KubeEnv>(&mut self, env: &mut G, id: PodId, machine: EndpointId) {
        let Some((workload, slot)) = self.movable_volume(id) else {
            return;
        };
        self.mounts.insert(id, (machine, workload, slot));
        for &(other, owner, other_slot) in self.mounts.values() {
            if (owner, other_slot) == (workload, slot) && other != machine {
                env.note(KubeNote::MountedTwice {
                    workload,
                    slot,
                    machines: [other, machine],
                });
            }
        }
    }

    /// Clears the mounts of a machine that has booted, was reset or is gone.
    pub fn unmount_all(&mut self, machine: EndpointId) {
        self.mounts.retain(|_, (at, ..)| *at != machine);
    }

    /// Clears the mounts of force-deleted pods, once their kubelet learns of the deletion.
    pub(super) fn unmount_deleted(&mut self, machine: EndpointId) {
        self.mounts
            .retain(|id, (at, ..)| *at != machine || self.pods.contains_key(id));
    }

    fn movable_volume(&self, id: PodId) -> Option<(WorkloadId, u32)> {
        let volume = self.pods[&id].volume();
        volume
            .filter(|(it, _)| self.workloads[usize::from(it.0)].spec.volumes != VolumeClass::Local)
    }

    /// The pods of a node that have a non-local volume, each with that volume's workload and index.
    #[must_use]
    pub fn writers(&self, machine: EndpointId) -> Vec<(PodId, (WorkloadId, u32))> {
        let pods = self.node(machine).into_iter().flat_map(|node| &node.pods);
        pods.filter_map(|id| Some((*id, self.movable_volume(*id)?)))
            .collect()
    }

    /// Marks a node as not ready, and deletes its [`Self::writers`].
    pub fn evict_writers<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        self.set_not_ready(env, machine);
        for (id, (workload, _)) in self.writers(machine) {
            if !self.pods[&id].terminating {
                self.evict(env, id, workload, machine);
            }
        }
        self.queue_follow_ups(env);
    }

    /// Removes the deleted [`Self::writers`] and detaches their volumes, unless the node is Ready again.
    pub fn detach_writers<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        if self.node(machine).is_some_and(|it| it.ready) {
            return;
        }
        for (id, (workload, slot)) in self.writers(machine) {
            if self.pods[&id].terminating {
                self.remove_pod(id);
                self.detach(env, workload, slot, machine);
            }
        }
        self.queue_follow_ups(env);
    }

    /// Sets the class of all non-local volumes, after the storage settings have changed.
    pub fn set_volume_class(&mut self, class: VolumeClass) {
        for state in &mut self.workloads {
            if state.spec.volumes != VolumeClass::Local {
                state.spec.volumes = class;
            }
        }
    }
}
