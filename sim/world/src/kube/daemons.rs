//! The DaemonSet controller: a DaemonSet has as many replicas as there are nodes. The anti-affinity of its template
//! puts one pod on each node.

use super::SimKube;
use super::ids::{PodId, WorkloadId};
use crate::ids::EndpointId;
use quorate_rules::DrainedPod;
use std::collections::BTreeSet;

impl SimKube {
    pub(super) fn is_daemon(&self, id: PodId) -> bool {
        self.has_daemons && self.scheduler.template(self.pods[&id].template).is_daemon
    }

    pub(super) fn is_evicted_by_drain(&self, id: PodId) -> bool {
        let pod = DrainedPod {
            is_daemon: self.is_daemon(id),
            ..DrainedPod::default()
        };
        pod.is_evicted()
    }

    /// Gives a DaemonSet a replica for each node that has one of its pods or can take one. If it has
    /// lost all its nodes, one pod stays pending, so that it counts as down.
    pub(super) fn scale_daemon_set(&mut self, workload: WorkloadId) {
        self.sync_scheduler_nodes();
        let state = &self.workloads[usize::from(workload.0)];
        let pods = state.pods.iter().map(|id| &self.pods[id]);
        let live = pods.filter(|pod| !pod.terminating);
        let mut machines: BTreeSet<_> = live.filter_map(|pod| pod.node).collect();
        machines.extend(self.node_machines().into_iter().filter(|machine| {
            let node = self.node(*machine).expect("listed");
            self.scheduler.is_eligible(state.template, node.id)
        }));
        let replicas = (machines.len() as u32).max(state.spec.replicas.min(1));
        self.workload_mut(workload).set_replicas(replicas);
    }

    /// A daemon with a host port receives requests only through its own node, so it stops serving when that node is
    /// deleted. Other daemons stay in their Services until garbage collection deletes them.
    pub(super) fn close_host_ports(&mut self, machine: EndpointId) {
        let pods = self.node(machine).into_iter().flat_map(|node| &node.pods);
        for id in Vec::from_iter(pods.copied()) {
            let template = self.scheduler.template(self.pods[&id].template);
            if template.is_daemon && !template.host_ports.is_empty() {
                self.set_ready(id, false);
            }
        }
    }
}
