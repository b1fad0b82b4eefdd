//! The environment of pods that serve requests.

use super::KubeReadEnv;
use super::traffic::API_READ;
use crate::etcd::SimEtcd;
use crate::ids::EndpointId;
use crate::kernel::draws::one_of;
use crate::kube::{PodId, SimKube, WorkloadId};
use crate::net::CallBytes;
use crate::serving::{
    self, ContainerState, ReadState, RequestOrigin, RequestRoute, ServingEvent, ServingNeed,
    ServingPod,
};
use crate::traffic::RequestId;
use crate::world::api_servers::pods_reach;
use crate::world::databases::WorldDatabases;
use crate::world::reads::read_time;
use crate::world::shared::SharedState;
use crate::world::{ModelEffect, WorldEvent};
use quorate_manifest::time::{Span, Time};

pub(in crate::world) struct WorldServingEnv<'a> {
    pub(in crate::world) shared: &'a mut SharedState,
    pub(in crate::world) etcd: Option<&'a SimEtcd>,
    pub(in crate::world) kube: &'a SimKube,
    pub(in crate::world) databases: &'a WorldDatabases,
}

impl WorldServingEnv<'_> {
    /// The pod for a request: the primary of a database, or else one of the endpoints that kube-proxy
    /// knows on the sender's machine.
    fn pick_pod(
        &self,
        from: EndpointId,
        origin: RequestOrigin,
        workload: WorkloadId,
        pick: u64,
    ) -> Option<(EndpointId, PodId)> {
        if let Some(database) = self.databases.get(workload) {
            return database.primary_pod();
        }
        let endpoints = match origin {
            RequestOrigin::NodePort => self.kube.node_port_endpoints(from, workload),
            RequestOrigin::Pod => self.kube.cluster_ip_endpoints(from, workload),
        };
        one_of(endpoints, pick)
    }

    /// Whether the workload is a database without a primary that accepts requests.
    fn is_without_primary(&self, workload: WorkloadId) -> bool {
        let database = self.databases.get(workload);
        database.is_some_and(|database| !database.serves())
    }

    /// The delays from one machine to another, and back. `call` has the message sizes, if a new connection is needed.
    fn path_delays(
        &mut self,
        from: EndpointId,
        to: EndpointId,
        call: Option<CallBytes>,
    ) -> Option<(Span, Span)> {
        if from == to {
            return Some((Span::ZERO, Span::ZERO));
        }
        if !self.shared.reaches_pod(from, to) {
            return None;
        }
        let now = self.shared.now();
        let net = &mut self.shared.net;
        let one_way = Span(net.lossless_trip(now, from, to)?.0 / 2);
        let delay = match call {
            Some(call) => net.new_connection_delay(now, [from, to], call)?,
            None => Span::ZERO,
        };
        Some((delay + one_way, one_way))
    }

    /// Whether a machine's API server or etcd member, depending on `need`, accepts requests.
    fn accepts_reads(&self, endpoint: EndpointId, need: ServingNeed) -> bool {
        if need == ServingNeed::Api {
            return self.shared.api_up(endpoint);
        }
        let member = self.shared.member_at(endpoint).zip(self.etcd);
        member.is_some_and(|(member, etcd)| etcd.status(member).running)
    }
}

impl serving::ServingEnv for WorldServingEnv<'_> {
    fn now(&self) -> Time {
        self.shared.now()
    }

    fn after(&mut self, delay: Span, event: ServingEvent) {
        self.shared.after(delay, WorldEvent::Serving(event));
    }

    fn route(
        &mut self,
        from: EndpointId,
        origin: RequestOrigin,
        workload: u16,
        pick: u64,
    ) -> RequestRoute {
        let workload = WorkloadId(workload);
        let Some((machine, pod)) = self.pick_pod(from, origin, workload, pick) else {
            return RequestRoute::Refused;
        };
        let env = KubeReadEnv {
            shared: self.shared,
        };
        let container = self.kube.container(&env, pod);
        let container = container.filter(|container| container.machine == machine);
        let is_down = self.is_without_primary(workload) || self.kube.lacks_quorum(&env, workload);
        let Some(container) = container.filter(|_| !is_down) else {
            return if self.shared.runs(machine) && self.shared.is_open_for_pods(from, machine) {
                RequestRoute::Refused
            } else {
                RequestRoute::Unreachable
            };
        };
        let pod = ServingPod {
            number: pod.0,
            start_count: container.start_count,
            machine,
        };
        let call = (origin == RequestOrigin::Pod).then(|| self.kube.service(workload).call_bytes);
        match self.path_delays(from, machine, call) {
            Some((outbound, inbound)) => RequestRoute::To {
                pod,
                outbound,
                inbound,
            },
            None => RequestRoute::Unreachable,
        }
    }

    fn container(&self, pod: ServingPod, from: EndpointId) -> ContainerState {
        if !self.shared.runs(pod.machine) || !self.shared.is_open_for_pods(from, pod.machine) {
            return ContainerState::Unreachable;
        }
        let env = KubeReadEnv {
            shared: self.shared,
        };
        let container = self.kube.container(&env, PodId(pod.number));
        match container {
            Some(current)
                if (current.machine, current.start_count) == (pod.machine, pod.start_count) =>
            {
                ContainerState::Running
            }
            Some(_) | None => ContainerState::Gone,
        }
    }

    /// Reads through the node's API proxy, which picks an API server that responds.
    fn read(&mut self, from: EndpointId, need: ServingNeed, pick: u64, waited: Span) -> ReadState {
        let shared = &*self.shared;
        let is_reachable = |endpoint: &EndpointId| pods_reach(shared, from, *endpoint);
        let accepts = |endpoint: &EndpointId| self.accepts_reads(*endpoint, need);
        let servers = shared.api_servers();
        let servers: Vec<EndpointId> = servers
            .filter(|at| is_reachable(at) && accepts(at))
            .collect();
        let read_times = servers.iter().filter_map(|endpoint| {
            let rtt = if *endpoint == from {
                Span::ZERO
            } else {
                shared.net.base_rtt(from, *endpoint)
            };
            Some(rtt + read_time(self.etcd, shared, *endpoint)?)
        });
        let read_times: Vec<Span> = read_times.collect();
        if let Some(at) = pick.checked_rem(read_times.len() as u64) {
            let service_time = match need {
                ServingNeed::Api => self.shared.service(API_READ),
                ServingNeed::Etcd | ServingNeed::Workload(_) => Span::ZERO,
            };
            return ReadState::After(read_times[at as usize] + service_time);
        }
        let limit = self.etcd.map(|etcd| etcd.options().request_timeout());
        if limit.is_some_and(|limit| waited < limit) && !servers.is_empty() {
            ReadState::Waits
        } else {
            ReadState::Fails
        }
    }

    fn work(&mut self, machine: EndpointId, mean: Option<Span>) -> Span {
        let mean = mean.unwrap_or(self.shared.pod_work);
        self.shared.service(mean) + self.shared.slow_cpu_delay(machine, mean)
    }

    fn respond(&mut self, request: u64, ok: bool) {
        let request = RequestId {
            slot: (request >> 32) as u32,
            generation: request as u32,
        };
        let served = ModelEffect::Served { request, ok };
        self.shared.outbox.push_back(served);
    }
}
