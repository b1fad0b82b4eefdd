//! The settings of a population of clients: when its requests start, and their timeouts.
//!
//! Arrivals are open-loop: a slow cluster does not get fewer requests. This module does not depend on what happens to a
//! request in flight (`journey`). All random draws of a request are made when it starts, so that a fault does not
//! change the draws of other requests.

use crate::ids::{EndpointId, ListenerId, RecordId};
use crate::net::CallBytes;
use crate::traffic::connect::{ClientOs, HappyEyeballs};
use crate::traffic::env::RequestKind;
use crate::traffic::retry::RetrySettings;
use quorate_manifest::time::Span;

/// How the requests of a population are distributed over time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrivals {
    /// Independent arrivals with exponential gaps.
    Poisson,
    /// One request in each interval, as a probe sends them.
    Regular,
}

/// The target of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientTarget {
    /// The host name of this record set.
    Name(RecordId),
    /// The address of this load balancer.
    LoadBalancer(EndpointId),
}

/// The settings of a population: clients of one kind.
#[derive(Debug, Clone, PartialEq)]
pub struct PopulationSettings {
    /// The index of the clients' site: their location in the network.
    pub site: u16,
    /// The index of the clients' group of resolvers.
    pub resolver_group: u16,
    /// The target of their requests.
    pub target: ClientTarget,
    /// The load balancer listener that accepts their connections.
    pub listener: ListenerId,
    /// The kind of their requests.
    pub kind: RequestKind,
    /// The mean interval between two requests of the whole population.
    pub interval: Span,
    /// How the requests of a population are distributed over time.
    pub arrivals: Arrivals,
    /// Operating systems and their weights.
    pub os_mix: Vec<(ClientOs, u32)>,
    /// The timeout of a request, measured from its start. With retries, it applies to each attempt.
    pub request_timeout: Span,
    /// What clients do after a failed attempt.
    pub retries: RetrySettings,
    /// The connect timeout after which the application tries the next address; `None` for the operating system's
    /// timeout.
    pub connect_timeout: Option<Span>,
    /// Whether clients race IPv6 against IPv4.
    pub happy_eyeballs: HappyEyeballs,
    /// The share of requests that use a keep-alive connection.
    pub keep_alive: f64,
    /// The number of keep-alive connections.
    pub connections: u16,
    /// Whether a new connection needs one more round trip for TLS 1.3.
    pub tls: bool,
    /// The sizes of a request and its response.
    pub bytes: CallBytes,
    /// The time that a request spends outside the network: cryptography, and waiting for a CPU at both ends.
    pub work: Span,
    /// Whether requests are queued at the pods that serve them, so that their order matters.
    pub queued: bool,
}

impl Default for PopulationSettings {
    fn default() -> Self {
        Self {
            site: 0,
            resolver_group: 0,
            target: ClientTarget::Name(RecordId(0)),
            listener: ListenerId(0),
            kind: RequestKind::Ingress,
            interval: Span::from_ms(20),
            arrivals: Arrivals::Poisson,
            os_mix: vec![(ClientOs::Linux, 1)],
            request_timeout: Span::from_secs(30),
            retries: RetrySettings::default(),
            connect_timeout: Some(Span::from_secs(3)),
            happy_eyeballs: HappyEyeballs::Off,
            keep_alive: 0.0,
            connections: 0,
            tls: true,
            bytes: CallBytes::default(),
            work: Span::ZERO,
            queued: false,
        }
    }
}

impl PopulationSettings {
    /// Whether requests may be precomputed. Responses of the API and of pods with a queue depend on the arrival time.
    pub(crate) fn allows_fast_path(&self) -> bool {
        self.kind == RequestKind::Ingress && !self.queued
    }

    /// A time limit for each round trip and for the service time. If each of them stays below it, no client times out.
    pub(crate) fn shortest_timeout(&self) -> Span {
        // A request takes at most three round trips to its load balancer and three to its pod, plus the service time
        // and the round trips of slow start.
        let parts = 7 + self.bytes.slow_start_round_trips();
        let per_part = Span((self.request_timeout - self.work).0 / parts);
        let os_timeouts = self.os_mix.iter().map(|(os, _)| os.gives_up_after());
        os_timeouts
            .chain(self.connect_timeout)
            .fold(per_part, Span::min)
    }
}

/// A keep-alive connection, which stays open for further requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KeptConnection {
    pub(crate) load_balancer: EndpointId,
    pub(crate) backend: EndpointId,
    /// Whether one of its machines has lost its state, so that a request gets no response, and later a reset.
    pub(crate) is_lost: bool,
}
