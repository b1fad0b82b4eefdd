//! The status of individual pods, and killing a pod.

use super::ids::{PodId, WorkloadId};
use super::pod::PodPhase;
use super::{KubeEnv, SimKube};
use crate::ids::EndpointId;

/// The stage that a pod has reached in its lifecycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodProgress {
    /// The scheduler has found no node for the pod.
    Unschedulable,
    /// The pod's volume is attached elsewhere, or is not writable.
    AwaitsVolume,
    /// The pod is new, or its container is starting.
    Starting,
    /// The API shows the pod as ready.
    Ready,
    /// The container has started, but the API does not show the pod as ready.
    NotReady,
    /// The pod is deleted, but not gone yet.
    Terminating,
}

/// A pod as the API shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PodStatus {
    /// The pod.
    pub pod: PodId,
    /// The machine of the pod's node.
    pub machine: Option<EndpointId>,
    /// The pod's lifecycle stage.
    pub progress: PodProgress,
}

impl SimKube {
    /// All pods of a workload, in order of creation.
    pub fn pod_statuses(&self, workload: WorkloadId) -> impl Iterator<Item = PodStatus> {
        let pods = self.workloads[usize::from(workload.0)].pods.iter();
        pods.map(|id| {
            let pod = &self.pods[id];
            let progress = match pod.phase {
                _ if pod.terminating => PodProgress::Terminating,
                PodPhase::Pending if pod.is_unschedulable => PodProgress::Unschedulable,
                PodPhase::Pending | PodPhase::Bound | PodPhase::Starting => PodProgress::Starting,
                PodPhase::AwaitsVolume => PodProgress::AwaitsVolume,
                PodPhase::Running if pod.ready => PodProgress::Ready,
                PodPhase::Running => PodProgress::NotReady,
            };
            PodStatus {
                pod: *id,
                machine: pod.node,
                progress,
            }
        })
    }

    /// Deletes a pod without a grace period: its container stops at once.
    pub fn kill_pod<G: KubeEnv>(&mut self, env: &mut G, id: PodId) {
        let pod = &self.pods[&id];
        let attached = pod.volume().zip(pod.node);
        self.remove_pod(id);
        if let Some(((workload, slot), machine)) = attached {
            self.detach(env, workload, slot, machine);
        }
        self.queue_follow_ups(env);
    }
}
