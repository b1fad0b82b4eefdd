//! Endpoints: the machines with ready pods, as stored in the API and as known to each kube-proxy.
//!
//! A NodePort leads from any node to any endpoint. So a request depends on the list at its first
//! node ([`SimKube::endpoints`]), on the path from there to the chosen machine (not known here),
//! and on the container there ([`SimKube::serves`]). A node that cannot reach the API keeps its
//! list. A machine that has not joined yet, or has just booted, has no open NodePort
//! ([`SimKube::opens_node_ports`]).

use super::env::ElectedComponent;
use super::ids::{PodId, WorkloadId};
use super::pod::PodState;
use super::{KubeEnv, SimKube};
use crate::ids::EndpointId;
use std::sync::Arc;

/// Ready pods by workload: one entry for each, in order of machine.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct EndpointTable {
    pub(super) machines: Vec<Vec<EndpointId>>,
    /// The pods themselves, in the same order.
    pub(super) pods: Vec<Vec<PodId>>,
}

impl SimKube {
    /// Whether kube-proxy runs on the machine and has read the services: else the kernel refuses
    /// connections to node ports.
    #[must_use]
    pub fn opens_node_ports(&self, machine: EndpointId) -> bool {
        self.node(machine).is_some_and(|node| node.proxy_runs)
    }

    /// Whether node ports, their endpoints, or containers may have changed since the last call.
    #[inline]
    pub fn take_port_change(&mut self) -> bool {
        std::mem::take(&mut self.has_port_change)
    }

    /// The machines to which kube-proxy on `via` sends requests for the workload: one entry for
    /// each pod, all with the same probability. The list may be stale and name dead machines.
    #[inline(always)]
    #[must_use]
    pub fn endpoints(&self, via: EndpointId, workload: WorkloadId) -> &[EndpointId] {
        let list = self
            .node(via)
            .and_then(|node| node.view.machines.get(usize::from(workload.0)));
        list.map_or(&[], Vec::as_slice)
    }

    /// The pods of [`Self::endpoints`], in the same order.
    #[must_use]
    pub fn endpoint_pods(&self, via: EndpointId, workload: WorkloadId) -> &[PodId] {
        let list = self
            .node(via)
            .and_then(|node| node.view.pods.get(usize::from(workload.0)));
        list.map_or(&[], Vec::as_slice)
    }

    /// Machines with ready pods, as stored in the API now: one entry for each pod, in order of
    /// machine.
    #[must_use]
    pub fn ready_nodes(&self, workload: WorkloadId) -> Vec<EndpointId> {
        let pods = self.ready_pods(workload).into_iter();
        pods.map(|(machine, _)| machine).collect()
    }

    fn ready_pods(&self, workload: WorkloadId) -> Vec<(EndpointId, PodId)> {
        let state = &self.workloads[usize::from(workload.0)];
        let ready = |pod: &PodState| pod.node.filter(|_| pod.ready && !pod.terminating);
        let pods = state.pods.iter();
        let mut ready: Vec<(EndpointId, PodId)> = pods
            .filter_map(|id| Some((ready(&self.pods[id])?, *id)))
            .collect();
        ready.sort_unstable();
        ready
    }

    /// The endpoint controller has written its changes, and each kube-proxy that reaches the API
    /// has read them.
    pub(super) fn on_publish<G: KubeEnv>(&mut self, g: &mut G) {
        self.work.publish_queued = false;
        if !self.component_works(g, ElectedComponent::ControllerManager) {
            return;
        }
        self.work.endpoints = false;
        self.publish();
        self.update_proxies(g);
    }

    /// Each kube-proxy that reaches the API reads the endpoints.
    pub(super) fn update_proxies<G: KubeEnv>(&mut self, g: &mut G) {
        for machine in self.node_numbers() {
            if self.kubelet_sees_api(g, machine) {
                let table = Arc::clone(&self.endpoints);
                self.node_mut(machine).expect("listed").view = table;
            }
        }
    }

    /// Builds the current list of endpoints for the nodes.
    pub(super) fn publish(&mut self) {
        let all = (0..self.workloads.len())
            .map(|at| self.without_avoided(self.ready_pods(WorkloadId(at as u16))));
        let parts = |pods: Vec<(EndpointId, PodId)>| -> (Vec<EndpointId>, Vec<PodId>) {
            pods.into_iter().unzip()
        };
        let (machines, pods) = all.map(parts).unzip();
        self.endpoints = Arc::new(EndpointTable { machines, pods });
    }
}
