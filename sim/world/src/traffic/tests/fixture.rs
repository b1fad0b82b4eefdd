//! A small environment for the tests: machines, paths, and an etcd that can lose its leader.

use crate::ids::{EndpointId, ListenerId};
use crate::kernel::SimQueue;
use crate::traffic::*;
use quorate_manifest::manifest::{BackendCheck, DnsCheck, LbKind};
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeSet;

/// The one-way latency from a client to a machine.
pub(super) const CLIENT_MS: u64 = 2;
/// The one-way latency between machines.
pub(super) const HOST_MS: u64 = 1;
/// The service time of a read; a write takes twice that.
pub(super) const SERVE_MS: u64 = 5;

#[derive(Debug, Clone, Copy)]
pub(super) enum FixtureEvent {
    Traffic(TrafficEvent),
    Served(RequestId),
}

/// The times at which etcd loses its leader, notices the loss, and elects a new leader.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimElection {
    pub(super) lost: Time,
    pub(super) noticed: Time,
    pub(super) elected: Time,
}

#[derive(Default)]
pub(super) struct TestTrafficEnv {
    pub(super) queue: SimQueue<FixtureEvent>,
    pub(super) cut: BTreeSet<(PathEnd, PathEnd)>,
    pub(super) off: BTreeSet<EndpointId>,
    pub(super) stopped: BTreeSet<(EndpointId, MachineService)>,
    pub(super) unready: BTreeSet<EndpointId>,
    /// API servers whose local etcd member is dead.
    pub(super) without_etcd: BTreeSet<EndpointId>,
    pub(super) election: Option<SimElection>,
    pub(super) fails: bool,
    pub(super) notes: Vec<(Time, TrafficNote)>,
    pub(super) served_by: Vec<EndpointId>,
}

impl TestTrafficEnv {
    fn is_off(&self, end: PathEnd) -> bool {
        match end {
            PathEnd::Machine(machine) => self.off.contains(&machine),
            PathEnd::Client(_) | PathEnd::DnsProvider(_) => false,
        }
    }

    fn write(&mut self, id: RequestId) -> ServeResult {
        let now = self.queue.now();
        let takes = Span::from_ms(2 * SERVE_MS);
        let at = match self.election {
            // The write was forwarded to the lost leader, which never responds.
            Some(e) if now >= e.lost && now < e.noticed => return ServeResult::Later,
            Some(e) if now >= e.noticed && now < e.elected => e.elected + takes,
            Some(_) | None => now + takes,
        };
        self.queue.at(at, FixtureEvent::Served(id));
        ServeResult::Later
    }
}

impl TrafficEnv for TestTrafficEnv {
    fn now(&self) -> Time {
        self.queue.now()
    }

    fn after(&mut self, delay: Span, event: TrafficEvent) {
        self.queue.after(delay, FixtureEvent::Traffic(event));
    }

    fn path(&mut self, from: PathEnd, to: PathEnd) -> PathState {
        if self.cut.contains(&(from, to)) || self.is_off(from) || self.is_off(to) {
            return PathState::Blackhole;
        }
        let ms = match (from, to) {
            (PathEnd::Machine(_), PathEnd::Machine(_)) => HOST_MS,
            _ => CLIENT_MS,
        };
        PathState::Open {
            one_way: Span::from_ms(ms),
        }
    }

    fn stays_unreachable(&self, _: EndpointId, to: EndpointId) -> bool {
        self.off.contains(&to)
    }

    fn listens(&self, machine: EndpointId, what: MachineService) -> bool {
        !self.off.contains(&machine) && !self.stopped.contains(&(machine, what))
    }

    fn health(&self, machine: EndpointId, _: MachineService, probe: HealthProbe) -> HealthResponse {
        let now = self.queue.now();
        let leaderless = self
            .election
            .is_some_and(|e| now >= e.lost && now < e.elected);
        if self.unready.contains(&machine) && probe != HealthProbe::Connect {
            HealthResponse::Unready
        } else if (leaderless || self.without_etcd.contains(&machine))
            && probe == HealthProbe::Ready
        {
            HealthResponse::Pending
        } else {
            HealthResponse::Ready
        }
    }

    fn serve(&mut self, request: ServedRequest, machine: EndpointId) -> ServeResult {
        assert!(!self.off.contains(&machine), "a machine that is off serves");
        self.served_by.push(machine);
        match request.kind {
            RequestKind::ApiWrite if self.without_etcd.contains(&machine) => ServeResult::Later,
            RequestKind::ApiWrite => self.write(request.id),
            _ if self.fails => ServeResult::Fails(Span::from_ms(SERVE_MS)),
            RequestKind::ApiRead | RequestKind::Ingress => {
                ServeResult::After(Span::from_ms(SERVE_MS))
            }
        }
    }

    fn note(&mut self, note: TrafficNote) {
        self.notes.push((self.queue.now(), note));
    }
}

pub(super) struct TrafficFixture {
    pub(super) traffic: SimTraffic,
    pub(super) env: TestTrafficEnv,
}

pub(super) fn secs(s: u64) -> Span {
    Span::from_secs(s)
}

pub(super) fn ms(ms: u64) -> Span {
    Span::from_ms(ms)
}

/// The load balancers of the fixture.
pub(super) const BALANCERS: [EndpointId; 3] = [EndpointId(1), EndpointId(2), EndpointId(3)];
/// The backends of the fixture.
pub(super) const BACKENDS: [EndpointId; 3] = [EndpointId(11), EndpointId(12), EndpointId(13)];

/// A record set with the default health check.
pub(super) fn record(ttl_secs: u64) -> RecordSettings {
    RecordSettings {
        provider: 0,
        ttl: secs(ttl_secs),
        check: Some(DnsCheck::default()),
        reads_rank: false,
        probe: DnsProbe::LiveBackend {
            listener: ListenerId(0),
        },
        publish_delay: Span::ZERO,
        dual_stack: false,
    }
}

/// The default settings of a listener for workloads.
pub(super) fn ingress_settings() -> ForwardSettings {
    ForwardSettings::of(LbKind::Ingress, &BackendCheck::default())
}

/// Clients that send requests of this kind, on average one in each `interval`.
pub(super) fn requests(kind: RequestKind, interval: Span) -> PopulationSettings {
    PopulationSettings {
        kind,
        interval,
        ..PopulationSettings::default()
    }
}

/// Resolvers that respect TTLs.
pub(super) fn resolvers() -> ResolverSettings {
    ResolverSettings {
        extending_share: 0.0,
        ..ResolverSettings::default()
    }
}

impl TrafficFixture {
    /// Three load balancers with one host name, and three backends.
    pub(super) fn new(seed: u64, forward: ForwardSettings, record: RecordSettings) -> Self {
        let mut lab = Self {
            traffic: SimTraffic::new(quorate_model::random::Seed(seed)),
            env: TestTrafficEnv::default(),
        };
        for load_balancer in BALANCERS {
            lab.traffic
                .set_forward(&mut lab.env, load_balancer, ListenerId(0), forward);
            lab.traffic
                .set_backends(&mut lab.env, load_balancer, ListenerId(0), &BACKENDS);
        }
        lab.traffic.add_record(&mut lab.env, record, &BALANCERS);
        lab.traffic.add_resolvers(resolvers());
        lab
    }

    /// The default fixture for workloads.
    pub(super) fn ingress(seed: u64) -> Self {
        Self::new(seed, ingress_settings(), record(60))
    }

    pub(super) fn clients(&mut self, settings: PopulationSettings) -> u16 {
        let number = self.traffic.add_population(settings);
        self.traffic.start(&mut self.env, number);
        number
    }

    pub(super) fn now(&self) -> Time {
        self.env.queue.now()
    }

    pub(super) fn run(&mut self, span: Span) {
        let until = self.now() + span;
        while let Some(event) = self.env.queue.pop_until(until) {
            match event {
                FixtureEvent::Traffic(event) => self.traffic.handle(&mut self.env, event),
                FixtureEvent::Served(id) => {
                    self.traffic.served(&mut self.env, id, true);
                }
            }
        }
        self.traffic.count_requests(until);
    }

    pub(super) fn power_off(&mut self, machine: EndpointId) {
        self.env.off.insert(machine);
        self.traffic.machine_lost(&mut self.env, machine);
    }

    pub(super) fn power_on(&mut self, machine: EndpointId) {
        self.env.off.remove(&machine);
        self.traffic.changed(&mut self.env);
    }

    /// Drops all packets from one machine to another.
    pub(super) fn cut(&mut self, from: EndpointId, to: EndpointId) {
        let path = (PathEnd::Machine(from), PathEnd::Machine(to));
        self.env.cut.insert(path);
    }

    /// Stops a service on a machine, so that its port refuses connections.
    pub(super) fn stop(&mut self, machine: EndpointId, service: MachineService) {
        self.env.stopped.insert((machine, service));
    }

    /// Whether the first load balancer considers any backend up.
    pub(super) fn has_live_backend(&self) -> bool {
        self.traffic.has_live_backend(EndpointId(1), ListenerId(0))
    }

    /// Returns the time from `fault` to the end of the last failed request. Some request must have failed.
    pub(super) fn recovery(&self, clients: u16, fault: Time) -> Span {
        let stats = self.traffic.stats(clients);
        let recovery = stats.last_failure_after(fault, self.now(), None);
        recovery.expect("requests fail")
    }

    pub(super) fn noted(&self, predicate: impl Fn(&TrafficNote) -> bool) -> Vec<Time> {
        let notes = self.env.notes.iter().filter(|(_, note)| predicate(note));
        notes.map(|(at, _)| *at).collect()
    }
}
