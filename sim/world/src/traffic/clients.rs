//! Populations of clients: their settings, when their requests begin, and their timeouts.
//!
//! Arrivals are open-loop: a slow cluster does not get fewer requests. Must not know what happens
//! to a request on its way (`journey`). All random draws of a request are made when it begins, so
//! that a fault does not change the draws of other requests.

use crate::ids::{EndpointId, RecordId, RoleId};
use crate::traffic::ahead::RequestsAhead;
use crate::traffic::connect::{ClientOs, HappyEyeballs};
use crate::traffic::env::{RequestId, RequestKind, TrafficEnv, TrafficEvent};
use crate::traffic::retry::RetrySettings;
use crate::traffic::stats::RequestStats;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng, below, mix};
use std::collections::VecDeque;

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
    /// A name: this record set.
    Name(RecordId),
    /// The address of this load balancer.
    LoadBalancer(EndpointId),
}

/// The settings of a population: clients of one kind.
#[derive(Debug, Clone, PartialEq)]
pub struct PopulationSettings {
    /// Their site.
    pub site: u16,
    /// Their group of resolvers.
    pub resolvers: u16,
    /// The target of their requests.
    pub target: ClientTarget,
    /// The load balancer's role that takes their connections.
    pub role: RoleId,
    /// The kind of their requests.
    pub kind: RequestKind,
    /// The mean interval between two requests of the whole population.
    pub interval: Span,
    /// How the requests of a population are distributed over time.
    pub arrivals: Arrivals,
    /// Operating systems and their weights.
    pub os_mix: Vec<(ClientOs, u32)>,
    /// The timeout of a request from its beginning; with retries, of each attempt.
    pub request_timeout: Span,
    /// What clients do after a failed attempt.
    pub retries: RetrySettings,
    /// The timeout of a connection before the application tries the next address; `None`: that of
    /// the operating system.
    pub connect_timeout: Option<Span>,
    /// Whether clients race IPv6 against IPv4.
    pub happy_eyeballs: HappyEyeballs,
    /// The share of requests that use a connection kept open.
    pub keep_alive: f64,
    /// The number of connections kept open.
    pub connections: u16,
    /// A new connection needs one more round trip for TLS 1.3.
    pub tls: bool,
    /// Time of a request beside the network: cryptography, and queues for a processor at both ends.
    pub work: Span,
    /// Requests to workloads wait for their turn where they are served, so their order counts.
    pub queued: bool,
}

impl Default for PopulationSettings {
    fn default() -> Self {
        Self {
            site: 0,
            resolvers: 0,
            target: ClientTarget::Name(RecordId(0)),
            role: RoleId(0),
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
            work: Span::ZERO,
            queued: false,
        }
    }
}

impl PopulationSettings {
    /// Answers of the API, and of pods with a queue, depend on the moment at which a request arrives.
    pub(crate) fn may_take_clear_ways(&self) -> bool {
        self.kind == RequestKind::Ingress && !self.queued
    }

    /// No client gives a request up if each round trip, and its service, take less than this.
    pub(crate) fn shortest_timeout(&self) -> Span {
        // A request has at most three round trips to its load balancer, three to its backend, and its service.
        let per_part = Span((self.request_timeout - self.work).0 / 7);
        let systems = self.os_mix.iter().map(|(os, _)| os.gives_up_after());
        systems
            .chain(self.connect_timeout)
            .fold(per_part, Span::min)
    }
}

/// A connection that is kept open for further requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KeptConnection {
    pub(crate) load_balancer: EndpointId,
    pub(crate) backend: EndpointId,
    /// One of its machines has lost its state: a request gets no answer, then a reset.
    pub(crate) is_lost: bool,
}

/// A population, its results and its open connections.
#[derive(Debug, Clone)]
pub(crate) struct PopulationState {
    pub(crate) settings: PopulationSettings,
    pub(crate) stats: RequestStats,
    pub(crate) connections: Vec<Option<KeptConnection>>,
    /// Counts starts and stops: arrivals of earlier ones are void; odd while clients send requests. It grows by
    /// two when requests are taken back.
    pub(crate) start: u16,
    /// Requests in order of their deadlines; some have ended already.
    pub(crate) pending: VecDeque<(RequestId, Time)>,
    /// When they are checked next.
    pub(crate) deadline_at: Option<Time>,
    pub(crate) ahead: RequestsAhead,
    pub(crate) draws: ArrivalDraws,
    weight: u64,
}

/// What decides about the requests that are still to come.
#[derive(Debug, Clone)]
pub(crate) struct ArrivalDraws {
    gaps: SeededRng,
    request_seeds: SeededRng,
}

/// The random draws of a request.
pub(crate) struct RequestDraw {
    pub(crate) seed: u64,
    pub(crate) os: ClientOs,
    pub(crate) resolver: u16,
    pub(crate) connection: Option<u16>,
}

/// The `n`-th random bits of the request with this seed.
#[inline(always)]
pub(crate) fn bits(seed: u64, n: u64) -> u64 {
    mix(seed.wrapping_add(n.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
}

/// Its `n`-th draw below `limit`.
pub(crate) fn draw(seed: u64, n: u64, limit: u64) -> u64 {
    below(bits(seed, n), limit)
}

/// The draws of a request by purpose. The halves of its seed choose its system and its resolver.
pub(crate) const POD: u64 = 0;
/// This and the next one give its times on a clear way.
pub(crate) const TIMES: u64 = 1;
const KEEP_ALIVE: u64 = 3;
const CONNECTION: u64 = 4;
/// Further draws order the addresses: one for each position.
pub(crate) const ORDER: u64 = 5;

const MILLIONTHS: u64 = 1_000_000;

impl PopulationState {
    pub(crate) fn new(seed: Seed, number: u16, settings: PopulationSettings) -> Self {
        let weight = settings.os_mix.iter().map(|(_, w)| u64::from(*w)).sum();
        assert!(weight > 0, "a population of clients without a system");
        assert!(
            settings.interval > Span::ZERO,
            "requests without a gap between them"
        );
        Self {
            stats: RequestStats::default(),
            connections: vec![None; usize::from(settings.connections)],
            start: 0,
            pending: VecDeque::new(),
            deadline_at: None,
            ahead: RequestsAhead::default(),
            draws: ArrivalDraws {
                gaps: seed.stream_of(u64::from(number), "traffic-arrivals"),
                request_seeds: seed.stream_of(u64::from(number), "traffic-requests"),
            },
            weight,
            settings,
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.start % 2 == 1
    }

    /// An attempt has begun: its deadline ends it if nothing else does.
    pub(crate) fn await_deadline<G: TrafficEnv>(
        &mut self,
        env: &mut G,
        population: u16,
        (request, deadline): (RequestId, Time),
    ) {
        match self.pending.back() {
            // It began ahead of the clock.
            Some((_, last)) if *last > deadline => {
                let place = self.pending.partition_point(|(_, it)| *it <= deadline);
                self.pending.insert(place, (request, deadline));
            }
            _ => self.pending.push_back((request, deadline)),
        }
        if self.deadline_at.is_none_or(|at| deadline < at) {
            self.deadline_at = Some(deadline);
            env.after(
                deadline.since(env.now()),
                TrafficEvent::Deadline { population },
            );
        }
    }

    #[inline(always)]
    pub(crate) fn next_gap(&mut self) -> Span {
        match self.settings.arrivals {
            Arrivals::Poisson => self.draws.gaps.exponential(self.settings.interval),
            Arrivals::Regular => self.settings.interval,
        }
    }

    #[inline(always)]
    pub(crate) fn next_request(&mut self, resolvers: u16) -> RequestDraw {
        let rng = self.draws.request_seeds.bits();
        let mut ticket = below(rng, self.weight);
        let mut os = self.settings.os_mix[0].0;
        for &(candidate, weight) in &self.settings.os_mix {
            os = candidate;
            if ticket < u64::from(weight) {
                break;
            }
            ticket -= u64::from(weight);
        }
        let lines = self.connections.len() as u64;
        let kept = || (self.settings.keep_alive * MILLIONTHS as f64) as u64;
        let keeps = lines > 0 && draw(rng, KEEP_ALIVE, MILLIONTHS) < kept();
        RequestDraw {
            seed: rng,
            os,
            resolver: below(rng << 32, u64::from(resolvers)) as u16,
            connection: keeps.then(|| draw(rng, CONNECTION, lines) as u16),
        }
    }
}
