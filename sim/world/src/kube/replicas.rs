//! The ReplicaSet controller, and garbage collection of pods whose node is gone.
//!
//! This module does not depend on which nodes new pods get.

use super::env::ElectedComponent;
use super::ids::{PodId, WorkloadId};
use super::pod::PodPhase;
use super::{KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use std::cmp::Reverse;
use std::collections::BTreeMap;

impl SimKube {
    /// Creates and deletes pods until each workload has its desired replicas. Terminating pods do not count, so a pod
    /// that is evicted from a dead node is replaced at once, unless its volume prevents that.
    pub(super) fn reconcile<G: KubeEnv>(&mut self, env: &mut G) {
        for index in 0..self.workloads.len() {
            let workload = WorkloadId(index as u16);
            if self.workloads[index].spec.template.is_daemon {
                self.scale_daemon_set(workload);
            }
            let is_active = |id: &&PodId| !self.pods[*id].terminating;
            let state = &self.workloads[index];
            let active: Vec<PodId> = state.pods.iter().filter(is_active).copied().collect();
            let desired = state.spec.replicas as usize;
            let current = if self.counts_terminating_pods(workload) {
                state.pods.len()
            } else {
                active.len()
            };
            if current < desired && !self.admits(env, workload) {
                continue;
            }
            self.workloads[index].refused = None;
            for _ in current..desired {
                self.create_pod(env.now(), workload);
                self.work.schedule = true;
            }
            if active.len() > desired {
                let surplus = active.len() - desired;
                for id in self.deletion_order(active).into_iter().take(surplus) {
                    self.delete_pod(env, id);
                }
            }
        }
        self.work.replicas = false;
    }

    /// Sorts pods in deletion order (`ActivePodsWithRanks`): without a node, not running, not ready, on a node with
    /// many pods, recently ready, newest.
    fn deletion_order(&self, mut pods: Vec<PodId>) -> Vec<PodId> {
        let mut pods_per_node: BTreeMap<Option<EndpointId>, u32> = BTreeMap::new();
        for id in &pods {
            *pods_per_node.entry(self.pods[id].node).or_default() += 1;
        }
        pods.sort_by_key(|id| {
            let pod = &self.pods[id];
            let colocated = pods_per_node[&pod.node];
            let running = pod.phase == PodPhase::Running;
            let since = Reverse(pod.ready_since);
            let bound = pod.node.is_some();
            (
                bound,
                running,
                pod.ready,
                Reverse(colocated),
                since,
                Reverse(*id),
            )
        });
        pods
    }

    /// Force-deletes the pods of a node that is deleted, or that is not ready and out of service.
    pub(super) fn on_collect<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId, epoch: u32) {
        let Some(node) = self.node(machine).filter(|node| node.epoch == epoch) else {
            return;
        };
        if !node.removed && !node.out_of_service {
            return;
        }
        let due = node.removed || !node.ready;
        if !due || !self.component_works(env, ElectedComponent::ControllerManager) {
            env.after(
                self.settings.timers.pod_gc,
                KubeEvent::Collect { machine, epoch },
            );
            return;
        }
        let node = self.node(machine).expect("looked up above");
        let removed = node.removed;
        let pods: Vec<PodId> = node.pods.iter().copied().collect();
        for id in pods {
            let volume = self.pods[&id].volume();
            if removed {
                self.request_detach(env, id);
            }
            self.remove_pod(id);
            if let Some((workload, slot)) = volume.filter(|_| !removed) {
                self.detach(env, workload, slot, machine);
            }
        }
        self.work.endpoints = true;
        if removed {
            self.nodes[usize::from(machine)] = None;
            self.has_port_change = true;
        }
    }
}
