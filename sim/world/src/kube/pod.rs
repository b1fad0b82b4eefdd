//! The lifecycle of a pod: bound, ready, terminating, removed.
//!
//! This module does not depend on which controller creates, moves or deletes a pod.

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
    /// The pod's volume is still attached to another node, or is not writable.
    AwaitsVolume,
    /// The container is starting.
    Starting,
    /// The container is running.
    Running,
}

#[derive(Debug, Clone)]
pub(super) struct PodState {
    pub(super) workload: WorkloadId,
    pub(super) template: TemplateId,
    pub(super) node: Option<EndpointId>,
    /// The node on which the pod has preempted other pods.
    pub(super) nominated: Option<EndpointId>,
    pub(super) phase: PodPhase,
    /// The Ready condition in the API.
    pub(super) ready: bool,
    pub(super) ready_since: Time,
    /// Whether the pod is deleted in the API. Its container may still be running.
    pub(super) terminating: bool,
    /// Whether the kubelet is stopping the pod.
    pub(super) stopping: bool,
    /// When a taint on its node will evict the pod.
    pub(super) tolerated_until: Option<Time>,
    /// How many times the pod has started on its node.
    pub(super) starts: u32,
    /// The index of the pod's volume.
    pub(super) slot: Option<u32>,
    /// Whether the scheduler has failed to place the pod, and [`super::KubeNote::Unschedulable`] was reported.
    pub(super) is_unschedulable: bool,
}

impl SimKube {
    pub(super) fn pod_mut(&mut self, id: PodId) -> &mut PodState {
        self.pods
            .get_mut(&id)
            .expect("the caller holds a living pod")
    }

    /// Creates a pod without a node.
    pub(super) fn create_pod(&mut self, now: Time, workload: WorkloadId) -> PodId {
        let id = PodId(self.next_pod_id);
        self.next_pod_id += 1;
        let state = self.workload_mut(workload);
        let slot = state.spec.has_volume.then(|| state.claim_volume(id));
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
                is_unschedulable: false,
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

    /// Deletes a pod in the API. A pod without a node is gone at once; otherwise its kubelet stops it as soon as it
    /// learns of the deletion.
    pub(super) fn delete_pod<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        self.work.replicas = true;
        let pod = self.pod_mut(id);
        assert!(!pod.terminating, "a pod is deleted once");
        let Some(machine) = pod.node else {
            self.remove_pod(id);
            return;
        };
        self.mark_terminating(id);
        let is_released = !self.counts_terminating_pods(self.pods[&id].workload);
        if is_released {
            self.release_claim(id);
        }
        if self.kubelet_sees_api(env, machine) {
            self.begin_stop(env, id);
        } else {
            self.node_mut(machine)
                .expect("it has a pod")
                .has_pending_work = true;
            if is_released {
                self.request_detach(env, id);
            }
        }
    }

    /// Marks a pod as terminating and removes it from the counts.
    fn mark_terminating(&mut self, id: PodId) {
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
        self.scheduler.terminate(self.scheduler_pod(id), node);
    }

    /// Removes a pod from the API.
    pub(super) fn remove_pod(&mut self, id: PodId) {
        let pod = &self.pods[&id];
        if pod.node.is_some() && !pod.terminating {
            self.mark_terminating(id);
        }
        self.release_claim(id);
        let scheduler_pod = self.scheduler_pod(id);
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
                self.scheduler.unbind(scheduler_pod, node);
            }
        }
        self.work.schedule = true;
        self.work.replicas = true;
    }
}
