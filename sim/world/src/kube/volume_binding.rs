//! The Kubernetes side of moving a local volume: changing the volume's node affinity, and evicting its pod.

use super::env::ElectedComponent;
use super::ids::{PodId, WorkloadId};
use super::pod_status::PodStatus;
use super::{KubeEnv, SimKube};

impl SimKube {
    /// The pod that uses a volume.
    #[must_use]
    pub fn claimant(&self, workload: WorkloadId, slot: u32) -> Option<PodStatus> {
        let id = self.claimants(workload).nth(slot as usize)??;
        self.pod_statuses(workload).find(|it| it.pod == id)
    }

    /// Binds a local volume to the name of a node. With `None`, the volume is fenced, and no pod starts with it.
    pub fn set_volume_node<G: KubeEnv>(
        &mut self,
        env: &mut G,
        workload: WorkloadId,
        slot: u32,
        node: Option<String>,
    ) {
        let volume = &mut self.workload_mut(workload).volumes[slot as usize];
        volume.is_fenced = node.is_none();
        volume.node = node.or(volume.node.take());
        if let Some(id) = volume.claimant {
            self.resume_start(env, id);
        }
        self.work.schedule = true;
        self.queue_follow_ups(env);
    }

    /// Whether the PodDisruptionBudgets of a pod allow its eviction now.
    pub fn can_evict<G: KubeEnv>(&self, env: &mut G, id: PodId) -> bool {
        let controller_works = self.component_works(env, ElectedComponent::ControllerManager);
        self.eviction_refusal(id, controller_works).is_none()
    }

    /// Evicts the pod that uses a volume, unless it is terminating or has no node.
    pub fn evict_claimant<G: KubeEnv>(&mut self, env: &mut G, workload: WorkloadId, slot: u32) {
        if let Some(PodStatus {
            pod,
            machine: Some(machine),
            ..
        }) = self.claimant(workload, slot)
            && !self.pods[&pod].terminating
        {
            self.evict(env, pod, workload, machine);
            self.queue_follow_ups(env);
        }
    }
}
