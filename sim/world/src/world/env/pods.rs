//! The pod to which kube-proxy leads a connection, and whether it answers there.

use super::WorldTrafficEnv;
use crate::ids::{EndpointId, ListenerId};
use crate::kernel::draws::one_of;
use crate::kube::WorkloadId;
use crate::traffic::ServedRequest;
use quorate_model::random::mix;

impl WorldTrafficEnv<'_> {
    /// Whether packets reach the pod that answers a request.
    #[inline(always)]
    pub(super) fn reaches_chosen_pod(&self, request: ServedRequest, node: EndpointId) -> bool {
        self.reaches_pod(self.workload_of(request), node, request.connection)
    }

    /// The workload that answers a request; none if the manifest has none behind its role.
    #[inline(always)]
    pub(super) fn workload_of(&self, request: ServedRequest) -> Option<WorkloadId> {
        self.populations.workload(request.population)
    }

    /// Whether packets reach the pod that a health check of this role meets now.
    pub(super) fn reaches_some_pod(&self, role: ListenerId, node: EndpointId) -> bool {
        let now = self.shared.now().0;
        let workload = self.roles.workload(role);
        self.reaches_pod(workload, node, mix(now ^ u64::from(node)))
    }

    /// A node port only translates addresses, so TCP's handshake ends at the pod.
    #[inline(always)]
    fn reaches_pod(&self, workload: Option<WorkloadId>, node: EndpointId, connection: u64) -> bool {
        match self.chosen_pod(workload, node, connection) {
            Some(pod) => self.reaches_pods_of(node, pod),
            None => true,
        }
    }

    /// The machine of the pod to which a node leads a connection.
    #[inline(always)]
    pub(super) fn chosen_pod(
        &self,
        workload: Option<WorkloadId>,
        node: EndpointId,
        connection: u64,
    ) -> Option<EndpointId> {
        one_of(self.kube.endpoints(node, workload?), connection)
    }

    /// Whether packets reach every pod that a health check of this role can meet.
    pub(super) fn reaches_all_pods(&self, role: ListenerId, node: EndpointId) -> bool {
        let workload = self.roles.workload(role);
        let pods = workload.map_or(&[][..], |workload| self.kube.endpoints(node, workload));
        pods.chunk_by(EndpointId::eq)
            .all(|pods| self.reaches_pods_of(node, pods[0]))
    }

    #[inline(always)]
    pub(super) fn reaches_pods_of(&self, node: EndpointId, machine: EndpointId) -> bool {
        self.shared.runs(machine) && self.shared.is_open_for_pods(node, machine)
    }
}
