//! Endpoints: the machines with ready pods, as stored in the API and as known to each kube-proxy.
//!
//! A NodePort forwards from any node to an endpoint. So a request depends on the list at its first node
//! ([`SimKube::node_port_endpoints`]), on the path from there to the chosen machine (not known here), and on the
//! container there ([`SimKube::serves`]). A node that cannot reach the API keeps its list. A machine that has not
//! joined yet, or has just booted, has no open NodePort ([`SimKube::opens_node_ports`]).

use super::env::ElectedComponent;
use super::ids::{PodId, WorkloadId};
use super::pod::PodState;
use super::routing::{HintInputs, PodEndpoint, ServiceRoutes, ServiceSpec};
use super::{KubeEnv, SimKube};
use crate::ids::EndpointId;
use quorate_failover::shares_without;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The ready pods of each workload: one entry per pod, ordered by machine.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct EndpointTable {
    pub(super) machines: Vec<Vec<EndpointId>>,
    /// The pods themselves, in the same order.
    pub(super) pods: Vec<Vec<PodId>>,
    /// For each workload, the routes for calls from pods and the routes for node ports.
    routes: Vec<[ServiceRoutes; 2]>,
}

impl SimKube {
    /// Whether kube-proxy runs on the machine and has read the Services. Otherwise the kernel refuses connections to
    /// node ports.
    #[must_use]
    pub fn opens_node_ports(&self, machine: EndpointId) -> bool {
        self.node(machine).is_some_and(|node| node.proxy_runs)
    }

    /// Whether node ports, their endpoints, or containers may have changed since the last call.
    #[inline]
    pub fn take_port_change(&mut self) -> bool {
        std::mem::take(&mut self.has_port_change)
    }

    /// The Service of a workload.
    #[inline]
    #[must_use]
    pub fn service(&self, workload: WorkloadId) -> &ServiceSpec {
        &self.workloads[usize::from(workload.0)].spec.service
    }

    /// The pods, each with its machine, to which kube-proxy on `via` sends calls from pods with equal probability. The
    /// list may be stale and contain dead machines.
    #[must_use]
    pub fn cluster_ip_endpoints(&self, via: EndpointId, workload: WorkloadId) -> &[PodEndpoint] {
        self.routes(via, workload)
            .map_or(&[], |([routes, _], location)| routes.used_by(via, location))
    }

    /// Like [`Self::cluster_ip_endpoints`], for connections to the workload's node port.
    #[inline(always)]
    #[must_use]
    pub fn node_port_endpoints(&self, via: EndpointId, workload: WorkloadId) -> &[PodEndpoint] {
        self.routes(via, workload)
            .map_or(&[], |([_, routes], location)| routes.used_by(via, location))
    }

    #[inline(always)]
    fn routes(
        &self,
        via: EndpointId,
        workload: WorkloadId,
    ) -> Option<(&[ServiceRoutes; 2], usize)> {
        let node = self.node(via)?;
        Some((
            node.endpoints.routes.get(usize::from(workload.0))?,
            node.location,
        ))
    }

    /// Sets each provider's expected share of calls, for the failover agents' topology hints. `None` means no hints.
    pub fn set_hints<G: KubeEnv>(&mut self, env: &mut G, shares: Option<BTreeMap<String, u32>>) {
        if shares != self.caller_shares {
            self.caller_shares = shares;
            self.work.endpoints = true;
            self.queue_follow_ups(env);
        }
    }

    /// The machines of all endpoints that kube-proxy on `via` knows, with one entry for each pod.
    #[must_use]
    pub fn endpoints(&self, via: EndpointId, workload: WorkloadId) -> &[EndpointId] {
        let list = self
            .node(via)
            .and_then(|node| node.endpoints.machines.get(usize::from(workload.0)));
        list.map_or(&[], Vec::as_slice)
    }

    /// Machines with ready pods, as currently stored in the API: one entry per pod, ordered by machine.
    #[must_use]
    pub fn ready_nodes(&self, workload: WorkloadId) -> Vec<EndpointId> {
        let pods = self.ready_pods(workload).into_iter();
        pods.map(|(machine, _)| machine).collect()
    }

    pub(super) fn ready_pods(&self, workload: WorkloadId) -> Vec<(EndpointId, PodId)> {
        let state = &self.workloads[usize::from(workload.0)];
        let ready = |pod: &PodState| pod.node.filter(|_| pod.ready && !pod.terminating);
        let pods = state.pods.iter();
        let mut ready: Vec<(EndpointId, PodId)> = pods
            .filter_map(|id| Some((ready(&self.pods[id])?, *id)))
            .collect();
        ready.sort_unstable();
        ready
    }

    /// Publishes endpoint changes: the endpoint controller writes them, and each kube-proxy that reaches the API reads
    /// them.
    pub(super) fn on_publish<G: KubeEnv>(&mut self, env: &mut G) {
        self.work.publish_queued = false;
        if !self.component_works(env, ElectedComponent::ControllerManager) {
            return;
        }
        self.work.endpoints = false;
        self.publish();
        self.update_proxies(env);
    }

    /// Each kube-proxy that reaches the API reads the endpoints.
    pub(super) fn update_proxies<G: KubeEnv>(&mut self, env: &mut G) {
        if env.now() < self.next_proxy_sync {
            return;
        }
        for machine in self.node_machines() {
            if self.kubelet_sees_api(env, machine) {
                let table = Arc::clone(&self.endpoints);
                self.node_mut(machine).expect("listed").endpoints = table;
            }
        }
    }

    /// Builds the current list of endpoints for the nodes.
    pub(super) fn publish(&mut self) {
        let by_workload = (0..self.workloads.len())
            .map(|index| self.without_avoided(self.ready_pods(WorkloadId(index as u16))));
        let unzip = |pods: Vec<(EndpointId, PodId)>| -> (Vec<EndpointId>, Vec<PodId>) {
            pods.into_iter().unzip()
        };
        let (machines, pods) = by_workload.map(unzip).unzip();
        self.endpoints = Arc::new(self.endpoint_table(machines, pods));
    }

    /// Adds topology hints to the endpoints of all workloads.
    pub(super) fn endpoint_table(
        &self,
        machines: Vec<Vec<EndpointId>>,
        pods: Vec<Vec<PodId>>,
    ) -> EndpointTable {
        let inputs = self.hint_inputs();
        let location_of =
            |pod: &PodEndpoint| &self.locations[self.node(pod.0).expect("it has a pod").location];
        let routes = machines
            .iter()
            .zip(&pods)
            .enumerate()
            .map(|(index, (machines, pods))| {
                let workload = WorkloadId(index as u16);
                let mut draining = Vec::new();
                if let Some(provider) = inputs.draining {
                    draining = self.ready_pods(workload);
                    draining
                        .retain(|it| location_of(it).provider == provider && !pods.contains(&it.1));
                }
                let service = self.service(workload);
                [service.internal, service.external].map(|routing| {
                    let all = machines.iter().copied().zip(pods.iter().copied());
                    ServiceRoutes::new(routing, all.collect(), &draining, &inputs, location_of)
                })
            });
        let routes = routes.collect();
        EndpointTable {
            machines,
            pods,
            routes,
        }
    }

    fn hint_inputs(&self) -> HintInputs<'_> {
        let draining = self.draining_provider.as_deref();
        let shares = self.caller_shares.as_ref().map(|shares| {
            let machines = self.machines.iter().filter(|it| !self.is_avoided(**it));
            let nodes = machines
                .filter_map(|it| self.node(*it))
                .filter(|it| it.ready);
            let providers = nodes.map(|it| self.locations[it.location].provider.as_str());
            let serving: BTreeSet<&str> = providers.chain(draining).collect();
            let shares = shares.iter().map(|(it, share)| (it.as_str(), *share));
            shares_without(&shares.collect(), |it| !serving.contains(it))
        });
        HintInputs {
            locations: &self.locations,
            shares,
            draining,
        }
    }
}
