//! The interface between the traffic model and the other models: its env, its events, and the notes that it reports.
//!
//! This module does not depend on the other models. The environment determines network paths, processes and service
//! times; the traffic model determines how clients react.

use crate::ids::{EndpointId, ListenerId, RecordId};
use crate::net::CallBytes;
use crate::traffic::stats::RequestError;
use quorate_manifest::time::{Span, Time};

/// One end of a network path. The environment numbers the ends; the numbers must stay small, because they are array
/// indices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PathEnd {
    /// Clients, and their resolvers, at a site.
    Client(u16),
    /// A machine.
    Machine(EndpointId),
    /// The name servers, and the health checkers, of a DNS provider.
    DnsProvider(u16),
}

/// The current state of a path in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathState {
    /// Packets arrive.
    Open {
        /// The delay.
        one_way: Span,
    },
    /// Packets are dropped: by a partition, by packet loss, or because a machine is off.
    Blackhole,
}

/// A process that accepts connections on a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MachineService {
    /// The load balancer.
    LoadBalancer,
    /// The API server.
    Api,
    /// The ingress of workloads.
    Ingress,
}

/// The endpoint that a health check queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthProbe {
    /// `/readyz` of an API server, which includes etcd: without a leader no server is ready.
    Ready,
    /// `/readyz?exclude=etcd`: the server itself.
    ReadyWithoutEtcd,
    /// Only a TCP connection.
    Connect,
}

/// The response of a health endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthResponse {
    /// The service is ready.
    Ready,
    /// The service is not ready.
    Unready,
    /// No response yet: `/readyz` reads from etcd, and waits while there is no leader.
    Pending,
}

/// The ID of one attempt of a request. A slot is reused with the next generation, so IDs stay unique.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId {
    /// The request's index in the table of requests in flight.
    pub slot: u32,
    /// Counts the attempts that have used the slot.
    pub generation: u32,
}

/// The kind of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestKind {
    /// A request to a workload, through an ingress.
    Ingress,
    /// A read from the Kubernetes API: an etcd quorum confirms that the data is current.
    ApiRead,
    /// A write to the Kubernetes API, which goes through etcd.
    ApiWrite,
}

/// The path of a new connection to the port of a workload.
#[derive(Debug, Clone, Copy)]
pub struct RequestPath {
    /// The site of the client.
    pub site: u16,
    /// The load balancer.
    pub load_balancer: EndpointId,
    /// The backend that the load balancer chooses.
    pub backend: EndpointId,
    /// The request cannot time out if each of its [`PathTimes`] is shorter than this.
    pub limit: Span,
}

/// The part of a path where a request may be disturbed, which rules out [`TrafficEnv::fast_path`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UncertainPart {
    /// From the client to its load balancer.
    Front,
    /// From the load balancer on. This part depends on the next backend in the rotation.
    Back,
}

/// The times of a request on its path.
#[derive(Debug, Clone, Copy)]
pub struct PathTimes {
    /// The round trip between client and load balancer.
    pub client_trip: Span,
    /// The round trip between load balancer and backend.
    pub backend_trip: Span,
    /// The round trip between the backend and the pod to which its node port leads.
    pub pod_trip: Span,
    /// The time from the request's arrival at the backend to the response.
    pub service: Span,
}

/// A request, as the machine that serves it sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServedRequest {
    /// The request's ID, for [`SimTraffic::served`](crate::traffic::SimTraffic::served).
    pub id: RequestId,
    /// The population that sent the request.
    pub population: u16,
    /// The request's kind.
    pub kind: RequestKind,
    /// Random bits of the connection to the machine, which choose the pod. Each attempt has different bits.
    pub connection: u64,
}

/// How a machine serves a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServeResult {
    /// The request succeeds after this time.
    After(Span),
    /// The request fails with an error after this time.
    Fails(Span),
    /// The environment calls [`SimTraffic::served`](crate::traffic::SimTraffic::served) later, or
    /// never.
    Later,
}

/// A timer of the traffic model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrafficEvent {
    /// The next request of a population starts.
    Arrival {
        /// The population.
        population: u16,
        /// The population's timer epoch when the timer was set. The timer is ignored if the epoch has changed.
        epoch: u16,
    },
    /// The oldest open request of a population may have timed out.
    Deadline {
        /// The population.
        population: u16,
    },
    /// A request continues.
    Wake {
        /// The request.
        request: RequestId,
    },
    /// A client retries a failed request.
    Retry {
        /// The new attempt.
        request: RequestId,
    },
    /// A load balancer checks a backend.
    Check(BackendRef),
    /// The result of a failed or a slow check.
    Checked {
        /// The backend.
        backend: BackendRef,
        /// Whether the endpoint had not responded yet, so that its current state decides the result.
        was_pending: bool,
    },
    /// A DNS provider checks an address.
    DnsCheck(AddressRef),
    /// The result of a DNS provider's check.
    DnsChecked {
        /// The address.
        address: AddressRef,
        /// Whether the check succeeded.
        ok: bool,
    },
    /// Changed records reach the name servers.
    DnsPublish {
        /// The record set.
        record: RecordId,
    },
}

const _: () = assert!(size_of::<TrafficEvent>() <= 24);

/// A backend in the configuration of a load balancer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackendRef {
    /// The load balancer's machine.
    pub load_balancer: EndpointId,
    /// The forwarded listener.
    pub listener: ListenerId,
    /// The index in the configuration.
    pub slot: u16,
    /// A serial number that distinguishes the backends that have had this index.
    pub serial: u16,
    /// Whether this is the entry in the list of backends with a working etcd, which has its own checks.
    pub with_etcd: bool,
}

/// An address in a record set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressRef {
    /// The record set.
    pub record: RecordId,
    /// The load balancer's machine.
    pub machine: EndpointId,
    /// A serial number that changes when the machine is added to the set again, or its health check changes.
    pub serial: u16,
}

/// An event that the traffic model reports for the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrafficNote {
    /// Name servers no longer return an address.
    AddressLeft {
        /// The record set.
        record: RecordId,
        /// The load balancer's machine.
        machine: EndpointId,
    },
    /// Name servers return a new address.
    AddressEntered {
        /// The record set.
        record: RecordId,
        /// The load balancer's machine.
        machine: EndpointId,
    },
    /// All addresses are unhealthy, so all are published: an empty answer would not help clients.
    AllAddressesUnhealthy {
        /// The record set.
        record: RecordId,
    },
    /// A load balancer marks a backend down.
    BackendDown {
        /// The load balancer's machine.
        load_balancer: EndpointId,
        /// The forwarded listener.
        listener: ListenerId,
        /// The backend's machine.
        machine: EndpointId,
    },
    /// A load balancer marks a backend up.
    BackendUp {
        /// The load balancer's machine.
        load_balancer: EndpointId,
        /// The forwarded listener.
        listener: ListenerId,
        /// The backend's machine.
        machine: EndpointId,
    },
    /// A load balancer has no backend left.
    NoBackend {
        /// The load balancer's machine.
        load_balancer: EndpointId,
        /// The forwarded listener.
        listener: ListenerId,
    },
    /// Requests of a population start to fail.
    PopulationFails {
        /// The population.
        population: u16,
        /// The error of the first failed request.
        cause: RequestError,
    },
    /// Requests of a population have succeeded again for a while.
    PopulationRecovers {
        /// The population.
        population: u16,
        /// When the last failed request ended.
        since: Time,
    },
}

/// The services that the traffic model needs from the rest of the world: a virtual clock, a network, machines.
///
/// Results are valid at the time of the call. An implementation must not call the traffic model.
pub trait TrafficEnv {
    /// The current time.
    fn now(&self) -> Time;

    /// Passes `event` to [`SimTraffic::handle`](crate::traffic::SimTraffic::handle) after `delay`.
    fn after(&mut self, delay: Span, event: TrafficEvent);

    /// The state of a path in one direction. It is also a blackhole if the machine at either end is off.
    fn path(&mut self, from: PathEnd, to: PathEnd) -> PathState;

    /// Whether no round trip between two machines succeeds until the next
    /// [`SimTraffic::changed`](crate::traffic::SimTraffic::changed). False if that is not certain.
    fn stays_unreachable(&self, from: EndpointId, to: EndpointId) -> bool;

    /// Whether the process accepts connections. If not, the machine's kernel responds with a reset.
    fn listens(&self, machine: EndpointId, service: MachineService) -> bool;

    /// Whether a listening process is frozen: the kernel accepts connections, but the process does not respond.
    fn is_frozen(&self, _machine: EndpointId, _service: MachineService) -> bool {
        false
    }

    /// The round-trip time of one connection attempt. Returns `None` if a packet is lost.
    fn handshake(&mut self, from: PathEnd, to: PathEnd) -> Option<Span> {
        self.round_trip(from, to)
    }

    /// The time that a connection attempt spends behind a listening port: a workload's port leads to a pod, perhaps on
    /// another machine. Returns `None` if the pod does not respond.
    fn pod_handshake(&mut self, _request: ServedRequest, _machine: EndpointId) -> Option<Span> {
        Some(Span::ZERO)
    }

    /// Like [`Self::pod_handshake`], for the connection of a listener's health check.
    fn check_handshake(&mut self, _listener: ListenerId, _machine: EndpointId) -> Option<Span> {
        Some(Span::ZERO)
    }

    /// The time that lost packets add to a call from a site through a load balancer and its backend. Returns `None` if
    /// the call never completes.
    fn loss_delay(
        &mut self,
        _request: ServedRequest,
        _route: (u16, EndpointId, EndpointId),
        _call: CallBytes,
    ) -> Option<Span> {
        Some(Span::ZERO)
    }

    /// Whether the result of a health check depends neither on chance nor on the pod that it reaches.
    fn accepts_every_check(&self, _listener: ListenerId, _machine: EndpointId) -> bool {
        true
    }

    /// Whether any link loses a share of its packets or delays them.
    fn is_degraded(&self) -> bool {
        false
    }

    /// The network time of a small HTTPS request on a new connection. Returns `None` if it never completes.
    fn https_request(&mut self, from: EndpointId, to: EndpointId) -> Option<Span> {
        Some(
            self.round_trip(PathEnd::Machine(from), PathEnd::Machine(to))?
                .times(3),
        )
    }

    /// Whether the health checker of this record set is running now.
    fn checks_record(&self, _record: RecordId) -> bool {
        true
    }

    /// Whether clients that connect now accept the server's certificate.
    fn has_valid_certificate(&self, _request: ServedRequest, _machine: EndpointId) -> bool {
        true
    }

    /// The time that faults of the machine add to the response of a health endpoint.
    fn health_delay(&self, _machine: EndpointId, _service: MachineService) -> Span {
        Span::ZERO
    }

    /// The response of a listening process to a health check.
    fn health(
        &self,
        machine: EndpointId,
        service: MachineService,
        probe: HealthProbe,
    ) -> HealthResponse;

    /// Serves a request that has reached its machine.
    fn serve(&mut self, request: ServedRequest, machine: EndpointId) -> ServeResult;

    /// The fast path: returns a request's times if, for any random values, each is below the limit and the request
    /// succeeds without an event. The times come from `random_bits`, and are distributed like those of
    /// [`Self::round_trip`] and [`Self::serve`]. An environment that returns times must call
    /// [`SimTraffic::paths_changed`](crate::traffic::SimTraffic::paths_changed) when they are no longer valid.
    ///
    /// # Errors
    /// The first part of the path where success is not certain. Returning an error is always safe.
    fn fast_path(
        &self,
        _request: ServedRequest,
        _path: RequestPath,
        _random_bits: [u64; 2],
    ) -> Result<PathTimes, UncertainPart> {
        Err(UncertainPart::Front)
    }

    /// Reports an event for the timeline.
    fn note(&mut self, note: TrafficNote);

    /// The round-trip time, if both directions are open. An implementation may compute it faster.
    fn round_trip(&mut self, from: PathEnd, to: PathEnd) -> Option<Span> {
        match (self.path(from, to), self.path(to, from)) {
            (PathState::Open { one_way: outbound }, PathState::Open { one_way: inbound }) => {
                Some(outbound + inbound)
            }
            (PathState::Blackhole, _) | (_, PathState::Blackhole) => None,
        }
    }
}
