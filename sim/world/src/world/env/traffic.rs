//! The environment of the traffic model.

use super::KubeReadEnv;
use crate::etcd::SimEtcd;
use crate::fault::FaultProcess;
use crate::ids::{EndpointId, ListenerId, RecordId};
use crate::kernel::draws::service_time;
use crate::kube::SimKube;
use crate::net::CallBytes;
use crate::serving::SimServing;
use crate::traffic::{
    self, HealthProbe, HealthResponse, MachineService, PathEnd, PathState, PathTimes, RequestKind,
    RequestPath, ServeResult, ServedRequest, TrafficEvent, TrafficNote, UncertainPart,
};
use crate::world::dns_records::DnsRecords;
use crate::world::events::{ModelEffect, WorldEvent};
use crate::world::listeners::Listeners;
use crate::world::populations::Populations;
use crate::world::reads::{is_ready, read_time};
use crate::world::shared::{ProcessState, SharedState};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;

/// An API server's service time for a read, excluding etcd's. kube-apiserver 1.34.3 used 2.4 ms of CPU time for each of
/// 600 reads of a ConfigMap, on a busy machine.
pub(super) const API_READ: Span = Span::from_ms(2);

/// The CPU time of `/readyz`: a TLS handshake and a read. The measurement described at [`API_READ`] gave 4.5 ms.
const READYZ: Span = Span::from_ms(4);

pub(in crate::world) struct WorldTrafficEnv<'a> {
    pub(in crate::world) shared: &'a mut SharedState,
    pub(in crate::world) etcd: Option<&'a SimEtcd>,
    pub(in crate::world) kube: &'a SimKube,
    pub(in crate::world) serving: &'a SimServing,
    pub(in crate::world) listeners: &'a Listeners,
    pub(in crate::world) populations: &'a Populations,
    pub(in crate::world) dns_records: &'a DnsRecords,
}

impl WorldTrafficEnv<'_> {
    /// The network endpoint at one end of a path. Returns `None` for a machine that is not running.
    #[inline(always)]
    fn endpoint(&self, end: PathEnd) -> Option<EndpointId> {
        match end {
            PathEnd::Client(site) => Some(self.shared.sites[usize::from(site)]),
            PathEnd::Machine(endpoint) => self.shared.runs(endpoint).then_some(endpoint),
            PathEnd::DnsProvider(at) => Some(self.shared.dns_providers[usize::from(at)]),
        }
    }

    /// The service time of a pod on this machine.
    #[inline(always)]
    fn pod_service_time(&mut self, endpoint: EndpointId) -> Span {
        let mean = self.shared.pod_work;
        self.shared.service(mean) + self.shared.slow_cpu_delay(endpoint, mean)
    }

    /// The round trip to the pod, and the time that [`Self::ingress`] takes with the random `bits`, if both are certain
    /// to succeed within `route.limit`. `max_dial` is the longest round trip from the load balancer to the node.
    #[inline(always)]
    fn fast_path_service(
        &self,
        request: ServedRequest,
        route: RequestPath,
        max_dial: Span,
        bits: u64,
    ) -> Option<(Span, Span)> {
        let (shared, node) = (&*self.shared, route.backend);
        if !traffic::TrafficEnv::listens(self, node, MachineService::Ingress) {
            return None;
        }
        let (mut to_pod, mut longest) = (Span::ZERO, Span::ZERO);
        if let Some(workload) = self.workload_of(request) {
            let pod = self.chosen_pod(Some(workload), node, request.connection)?;
            if self.serving.has_workload(workload.0)
                || !self.kube.serves(&KubeReadEnv { shared }, workload, pod)
            {
                return None;
            }
            if pod != node {
                let trip = shared.net.plain_trip(node, pod)?;
                (to_pod, longest) = (trip.time(bits), trip.longest());
            }
        }
        longest += max_dial.max(service_time(shared.pod_work, u64::MAX));
        (longest < route.limit)
            .then(|| (to_pod, to_pod + service_time(shared.pod_work, bits << 32)))
    }

    /// Serves a request that has reached `node`, whose kube-proxy picks one of the endpoints that it knows.
    #[inline(always)]
    fn ingress(&mut self, request: ServedRequest, node: EndpointId) -> ServeResult {
        let Some(workload) = self.workload_of(request) else {
            return ServeResult::After(self.pod_service_time(node));
        };
        let pod = self.chosen_pod(Some(workload), node, request.connection);
        if pod.is_some_and(|pod| !self.reaches_pods_of(node, pod)) {
            return ServeResult::Later;
        }
        if self.serving.has_workload(workload.0) {
            self.shared.outbox.push_back(ModelEffect::Serve {
                connection: request.connection,
                request: request.id,
                endpoint: node,
                workload,
            });
            return ServeResult::Later;
        }
        let env = KubeReadEnv {
            shared: self.shared,
        };
        // Without an endpoint, or at a stale one, the kernel refuses the connection.
        let Some(pod) = pod.filter(|pod| self.kube.serves(&env, workload, *pod)) else {
            return ServeResult::Fails(Span::from_ms(1));
        };
        if pod == node {
            return ServeResult::After(self.pod_service_time(pod));
        }
        let now = self.shared.now();
        match self.shared.net.lossless_trip(now, node, pod) {
            Some(trip) => ServeResult::After(trip + self.pod_service_time(pod)),
            None => ServeResult::Later,
        }
    }
}

impl traffic::TrafficEnv for WorldTrafficEnv<'_> {
    #[inline]
    fn now(&self) -> Time {
        self.shared.now()
    }

    #[inline(always)]
    fn after(&mut self, delay: Span, event: TrafficEvent) {
        self.shared.after(delay, WorldEvent::Traffic(event));
    }

    fn path(&mut self, from: PathEnd, to: PathEnd) -> PathState {
        let (now, ends) = (
            self.shared.now(),
            self.endpoint(from).zip(self.endpoint(to)),
        );
        match ends.and_then(|(from, to)| self.shared.net.packet_delay(now, from, to)) {
            Some(one_way) => PathState::Open { one_way },
            None => PathState::Blackhole,
        }
    }

    #[inline(always)]
    fn round_trip(&mut self, from: PathEnd, to: PathEnd) -> Option<Span> {
        let (from, to) = (self.endpoint(from)?, self.endpoint(to)?);
        self.shared.net.round_trip(self.shared.now(), from, to)
    }

    fn stays_unreachable(&self, from: EndpointId, to: EndpointId) -> bool {
        !self.shared.runs(to) || self.shared.net.are_cut_apart(from, to)
    }

    #[inline(always)]
    fn listens(&self, endpoint: EndpointId, what: MachineService) -> bool {
        match what {
            MachineService::LoadBalancer => {
                self.shared.runs(endpoint)
                    && self.shared.process_state(endpoint, FaultProcess::Haproxy)
                        != ProcessState::Dead
            }
            MachineService::Ingress => {
                self.shared.runs(endpoint) && self.kube.opens_node_ports(endpoint)
            }
            MachineService::Api => self.shared.api_listens(endpoint),
        }
    }

    #[inline(always)]
    fn is_frozen(&self, endpoint: EndpointId, what: MachineService) -> bool {
        let process = match what {
            MachineService::LoadBalancer => FaultProcess::Haproxy,
            MachineService::Api => FaultProcess::KubeApiserver,
            MachineService::Ingress => return false,
        };
        self.shared.process_state(endpoint, process) == ProcessState::Frozen
    }

    #[inline(always)]
    fn handshake(&mut self, from: PathEnd, to: PathEnd) -> Option<Span> {
        let (from, to) = (self.endpoint(from)?, self.endpoint(to)?);
        self.shared.net.handshake(self.shared.now(), from, to)
    }

    #[inline]
    fn pod_handshake(&mut self, request: ServedRequest, node: EndpointId) -> Option<Span> {
        match request.kind {
            RequestKind::Ingress => {
                self.connect_to_pod(self.workload_of(request), node, request.connection)
            }
            RequestKind::ApiRead | RequestKind::ApiWrite => Some(Span::ZERO),
        }
    }

    fn check_handshake(&mut self, listener: ListenerId, node: EndpointId) -> Option<Span> {
        let connection = mix(self.shared.now().0 ^ u64::from(node));
        self.connect_to_pod(self.listeners.workload(listener), node, connection)
    }

    #[inline(always)]
    fn loss_delay(
        &mut self,
        request: ServedRequest,
        (site, balancer, node): (u16, EndpointId, EndpointId),
        call: CallBytes,
    ) -> Option<Span> {
        if !self.shared.net.is_lossy() {
            return Some(Span::ZERO);
        }
        let pod = self.chosen_pod(self.workload_of(request), node, request.connection);
        let (now, client) = (self.shared.now(), self.shared.sites[usize::from(site)]);
        let net = &mut self.shared.net;
        let front = net.loss_delay(now, &[client, balancer], call)?;
        Some(front + net.loss_delay(now, &[balancer, node, pod.unwrap_or(node)], call)?)
    }

    fn accepts_every_check(&self, listener: ListenerId, endpoint: EndpointId) -> bool {
        !self.shared.net.is_degraded() && self.reaches_all_pods(listener, endpoint)
    }

    fn is_degraded(&self) -> bool {
        self.shared.net.is_degraded()
    }

    fn https_request(&mut self, from: EndpointId, to: EndpointId) -> Option<Span> {
        let (now, net) = (self.shared.now(), &mut self.shared.net);
        let connection = net.new_connection_delay(now, [from, to], CallBytes::TLS_HANDSHAKE)?;
        Some(connection + net.lossless_trip(now, from, to)? + net.round_trip(now, from, to)?)
    }

    fn checks_record(&self, record: RecordId) -> bool {
        !(self.shared.is_orchestrator_down && self.dns_records.is_checked_by_orchestrator(record))
    }

    fn has_valid_certificate(&self, request: ServedRequest, endpoint: EndpointId) -> bool {
        request.kind == RequestKind::Ingress
            || self
                .shared
                .has_valid_certificate(endpoint, FaultProcess::KubeApiserver)
    }

    fn health_delay(&self, endpoint: EndpointId, what: MachineService) -> Span {
        if self.shared.machine_faults.is_empty() || what != MachineService::Api {
            return Span::ZERO;
        }
        let read = read_time(self.etcd, self.shared, endpoint).unwrap_or_default();
        read + self.shared.slow_cpu_delay(endpoint, READYZ)
    }

    fn health(
        &self,
        endpoint: EndpointId,
        what: MachineService,
        probe: HealthProbe,
    ) -> HealthResponse {
        // The kernel accepts connections for a frozen process.
        if probe != HealthProbe::Connect && self.is_frozen(endpoint, what) {
            return HealthResponse::Pending;
        }
        let is_out_of_rotation = || {
            self.shared
                .machine(endpoint)
                .is_some_and(|it| it.is_out_of_rotation)
        };
        match (what, probe) {
            (MachineService::Api, HealthProbe::Ready) if is_out_of_rotation() => {
                HealthResponse::Unready
            }
            (MachineService::Api, HealthProbe::Ready)
                if !is_ready(self.etcd, self.shared, endpoint) =>
            {
                HealthResponse::Pending
            }
            (MachineService::Api | MachineService::LoadBalancer | MachineService::Ingress, _) => {
                HealthResponse::Ready
            }
        }
    }

    #[inline(always)]
    fn serve(&mut self, request: ServedRequest, endpoint: EndpointId) -> ServeResult {
        let is_api = request.kind != RequestKind::Ingress;
        if is_api && self.is_frozen(endpoint, MachineService::Api) {
            return ServeResult::Later;
        }
        match request.kind {
            RequestKind::Ingress => self.ingress(request, endpoint),
            // The API server waits for its etcd member, and the client waits for both.
            RequestKind::ApiRead | RequestKind::ApiWrite
                if self.shared.process_state(endpoint, FaultProcess::Etcd)
                    == ProcessState::Frozen =>
            {
                ServeResult::Later
            }
            RequestKind::ApiRead => match read_time(self.etcd, self.shared, endpoint) {
                Some(etcd_time) => {
                    let extra = self.shared.slow_cpu_delay(endpoint, API_READ);
                    ServeResult::After(etcd_time + self.shared.service(API_READ) + extra)
                }
                None => {
                    self.shared.outbox.push_back(ModelEffect::Read {
                        request: request.id,
                        endpoint,
                    });
                    ServeResult::Later
                }
            },
            RequestKind::ApiWrite => {
                self.shared.outbox.push_back(ModelEffect::Write {
                    request: request.id,
                    endpoint,
                });
                ServeResult::Later
            }
        }
    }

    #[inline(always)]
    fn fast_path(
        &self,
        request: ServedRequest,
        route: RequestPath,
        [front_bits, back_bits]: [u64; 2],
    ) -> Result<PathTimes, UncertainPart> {
        let (net, balancer) = (&self.shared.net, route.load_balancer);
        let forwards = self.shared.machine_faults.is_empty()
            && self.listens(balancer, MachineService::LoadBalancer)
            && !self.is_frozen(balancer, MachineService::LoadBalancer);
        let client = match net.plain_trip(self.shared.sites[usize::from(route.site)], balancer) {
            Some(trip) if forwards && trip.longest() < route.limit => trip,
            _ => return Err(UncertainPart::Front),
        };
        let dial = net
            .plain_trip(balancer, route.backend)
            .ok_or(UncertainPart::Back)?;
        let times = self.fast_path_service(request, route, dial.longest(), back_bits);
        let (pod_trip, service) = times.ok_or(UncertainPart::Back)?;
        Ok(PathTimes {
            client_trip: client.time(front_bits),
            backend_trip: dial.time(front_bits << 32),
            pod_trip,
            service,
        })
    }

    fn note(&mut self, note: TrafficNote) {
        self.shared.outbox.push_back(ModelEffect::Traffic(note));
    }
}
