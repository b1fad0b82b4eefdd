//! The pod to which kube-proxy routes a connection, and whether that pod is reachable.

use super::WorldTrafficEnv;
use crate::ids::{EndpointId, ListenerId};
use crate::kernel::draws::one_of;
use crate::kube::WorkloadId;
use crate::traffic::ServedRequest;
use quorate_manifest::manifest::ServiceRouting;
use quorate_manifest::time::Span;

impl WorldTrafficEnv<'_> {
    /// The workload that serves a request, or `None` if the manifest has no workload behind the request's listener.
    #[inline(always)]
    pub(super) fn workload_of(&self, request: ServedRequest) -> Option<WorkloadId> {
        self.populations.workload(request.population)
    }

    /// Returns the round trip of a TCP handshake from a node to the chosen pod. A node port only translates addresses,
    /// so the handshake ends at the pod.
    #[inline(always)]
    pub(super) fn connect_to_pod(
        &mut self,
        workload: Option<WorkloadId>,
        node: EndpointId,
        connection: u64,
    ) -> Option<Span> {
        if !self.shared.forwards_packets(node) {
            return None;
        }
        match self.chosen_pod(workload, node, connection) {
            Some(pod) if !self.reaches_pods_of(node, pod) => None,
            Some(pod) if pod != node => self.shared.net.handshake(self.shared.now(), node, pod),
            None if self.is_local_only(workload) => None,
            Some(_) | None => Some(Span::ZERO),
        }
    }

    /// With the traffic policy `Local`, a node without a pod drops connections and fails its health checks.
    fn is_local_only(&self, workload: Option<WorkloadId>) -> bool {
        workload.is_some_and(|it| self.kube.service(it).external == ServiceRouting::Local)
    }

    /// The machine of the pod to which a node routes a connection.
    #[inline(always)]
    pub(super) fn chosen_pod(
        &self,
        workload: Option<WorkloadId>,
        node: EndpointId,
        connection: u64,
    ) -> Option<EndpointId> {
        Some(one_of(self.kube.node_port_endpoints(node, workload?), connection)?.0)
    }

    /// Whether packets from `node` reach every pod to which this listener's health checks can be routed.
    pub(super) fn reaches_all_pods(&self, listener: ListenerId, node: EndpointId) -> bool {
        let workload = self.listeners.workload(listener);
        let pods = workload.map_or(&[][..], |workload| self.kube.endpoints(node, workload));
        !self.is_local_only(workload)
            && pods
                .chunk_by(EndpointId::eq)
                .all(|pods| self.reaches_pods_of(node, pods[0]))
    }

    #[inline(always)]
    pub(super) fn reaches_pods_of(&self, node: EndpointId, machine: EndpointId) -> bool {
        self.shared.runs(machine) && self.shared.is_open_for_pods(node, machine)
    }
}
