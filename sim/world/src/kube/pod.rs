//! The life of pods: bound, ready, deleted, gone.
//!
//! Must not know which controller creates, moves or deletes a pod.

use super::ids::{PodId, WorkloadId};
use super::{KubeEnv, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_placement::TemplateId;

/// The state of a pod's container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PodPhase {
    /// The pod has no node.
    Pending,
    /// The pod has a node whose kubelet has not started it yet.
    Bound,
    /// Its volume is still attached to another node, or takes no writes.
    AwaitsVolume,
    /// The container starts.
    Starting,
    /// The container runs.
    Running,
}

#[derive(Debug, Clone)]
pub(super) struct PodState {
    pub(super) workload: WorkloadId,
    pub(super) template: TemplateId,
    pub(super) node: Option<EndpointId>,
    /// The node on which it has preempted others.
    pub(super) nominated: Option<EndpointId>,
    pub(super) phase: PodPhase,
    /// The Ready condition in the API.
    pub(super) ready: bool,
    pub(super) ready_since: Time,
    /// Deleted in the API; its container may still run.
    pub(super) terminating: bool,
    /// Its kubelet is stopping it.
    pub(super) stopping: bool,
    /// When a taint of its node evicts it.
    pub(super) tolerated_until: Option<Time>,
    /// The number of starts on its node.
    pub(super) starts: u32,
    /// The index of its volume.
    pub(super) slot: Option<u32>,
    /// [`super::KubeNote::Unschedulable`] was reported.
    pub(super) noted_unschedulable: bool,
}

impl SimKube {
    pub(super) fn pod_mut(&mut self, id: PodId) -> &mut PodState {
        self.pods
            .get_mut(&id)
            .expect("the caller holds a living pod")
    }

    /// Creates a pod without a node.
    pub(super) fn create_pod(&mut self, now: Time, workload: WorkloadId) -> PodId {
        let id = PodId(self.next_pod);
        self.next_pod += 1;
        let state = self.workload_mut(workload);
        let slot = state.spec.data.then(|| state.claim_volume(id));
        state.pods.insert(id);
        state.counts.pending += 1;
        let template = state.template;
        self.pending.insert(id);
        self.pods.insert(
            id,
            PodState {
                workload,
                template,
                node: None,
                nominated: None,
                phase: PodPhase::Pending,
                ready: false,
                ready_since: now,
                terminating: false,
                stopping: false,
                tolerated_until: None,
                starts: 0,
                slot,
                noted_unschedulable: false,
            },
        );
        id
    }

    /// Binds a pod to the node that the scheduler chose. Its container starts when kubelet learns of it.
    pub(super) fn bind(&mut self, id: PodId, machine: EndpointId) {
        assert!(self.pending.remove(&id), "only a pending pod is bound");
        let pod = self.pod_mut(id);
        assert!(!pod.terminating && pod.phase == PodPhase::Pending);
        pod.node = Some(machine);
        pod.phase = PodPhase::Bound;
        let workload = pod.workload;
        let state = self.workload_mut(workload);
        state.counts.pending -= 1;
        state.counts.unready += 1;
        let node = self.node_mut(machine).expect("pods are bound to nodes");
        node.pods.insert(id);
        self.bind_volume(id, machine);
    }

    /// Sets the Ready condition in the API.
    pub(super) fn set_ready(&mut self, id: PodId, ready: bool) {
        let pod = self.pod_mut(id);
        if pod.ready == ready || pod.terminating {
            return;
        }
        pod.ready = ready;
        let workload = pod.workload;
        let counts = &mut self.workload_mut(workload).counts;
        if ready {
            counts.ready += 1;
            counts.unready -= 1;
        } else {
            counts.ready -= 1;
            counts.unready += 1;
        }
        self.work.endpoints = true;
    }

    /// Deletes a pod in the API. A pod without a node is gone at once; else its kubelet stops it as
    /// soon as it learns of the deletion.
    pub(super) fn delete_pod<G: KubeEnv>(&mut self, g: &mut G, id: PodId) {
        self.work.replicas = true;
        let pod = self.pod_mut(id);
        assert!(!pod.terminating, "a pod is deleted once");
        let Some(machine) = pod.node else {
            self.forget(id);
            return;
        };
        self.leave_counts(id);
        let is_released = !self.outlasts_deletion(self.pods[&id].workload);
        if is_released {
            self.release_claim(id);
        }
        if self.kubelet_sees_api(g, machine) {
            self.begin_stop(g, id);
        } else {
            self.node_mut(machine)
                .expect("it has a pod")
                .has_pending_work = true;
            if is_released {
                self.request_detach(g, id);
            }
        }
    }

    /// Removes a terminating pod from the counts.
    fn leave_counts(&mut self, id: PodId) {
        let pod = self.pod_mut(id);
        let was_ready = std::mem::replace(&mut pod.ready, false);
        pod.terminating = true;
        let (machine, workload) = (pod.node.expect("it is on a node"), pod.workload);
        let counts = &mut self.workload_mut(workload).counts;
        if was_ready {
            counts.ready -= 1;
            self.work.endpoints = true;
        } else {
            counts.unready -= 1;
        }
        let node = self.node(machine).expect("it has a pod").id;
        self.scheduler.terminate(self.scheduled(id), node);
    }

    /// Removes a pod from the API.
    pub(super) fn forget(&mut self, id: PodId) {
        let pod = &self.pods[&id];
        if pod.node.is_some() && !pod.terminating {
            self.leave_counts(id);
        }
        self.release_claim(id);
        let scheduled = self.scheduled(id);
        let pod = self.pods.remove(&id).expect("looked up above");
        let state = self.workload_mut(pod.workload);
        state.pods.remove(&id);
        match pod.node {
            None => {
                state.counts.pending -= 1;
                self.pending.remove(&id);
            }
            Some(machine) => {
                let node = self.node_mut(machine).expect("it had a pod");
                node.pods.remove(&id);
                if pod.phase == PodPhase::Running {
                    node.running[usize::from(pod.workload.0)] -= 1;
                }
                let node = node.id;
                self.scheduler.unbind(scheduled, node);
            }
        }
        self.work.schedule = true;
        self.work.replicas = true;
    }
}
