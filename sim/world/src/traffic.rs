//! Traffic: clients, their resolvers, DNS round robin, load balancers and backends.
//!
//! A request resolves a name, connects to one address after the other, reaches a backend and
//! returns an answer. Each part is a state machine in virtual time; network, machines and services
//! come through [`TrafficEnv`]. Must not know clouds, etcd or Kubernetes.
//!
//! ```text
//! clients ── resolver ── name servers        checks: name servers ── load balancer ── backend
//!    └────── load balancer ── backend
//! ```

mod ahead;
mod backend;
mod checks;
pub mod clients;
pub mod connect;
pub mod dns;
mod dns_records;
mod draws;
pub mod env;
mod flow;
pub mod forward;
mod journey;
mod load_balancer;
mod populations;
mod port_forward;
pub mod resolver;
mod responses;
pub mod retry;
pub mod stats;
mod steering;
#[cfg(test)]
mod tests;

pub use clients::{Arrivals, ClientTarget, PopulationSettings};
pub use connect::{ClientOs, HappyEyeballs};
pub use dns::{DnsProbe, RecordSettings};
pub use env::{
    AddressRef, BackendRef, HealthProbe, HealthResponse, MachineService, PathEnd, PathState,
    RequestId, RequestKind, RequestWay, ServeResult, ServedRequest, TrafficEnv, TrafficEvent,
    TrafficNote, UnclearPart, WayTimes,
};
pub use forward::ForwardSettings;
pub use resolver::ResolverSettings;
pub use retry::RetrySettings;
pub use stats::{ClientOutage, FailedRequest, RequestError, RequestStats, SecondCounts};
pub use steering::BackendSteering;

use crate::ids::{EndpointId, ListenerId};
use dns::SimDns;
use journey::RequestJourney;
use load_balancer::LoadBalancerSet;
use populations::PopulationState;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use resolver::ResolverGroups;
use std::collections::VecDeque;

/// Everything between clients and backends: DNS, resolvers and load balancers.
#[derive(Debug, Clone)]
pub(crate) struct FrontEnd {
    dns: SimDns,
    resolvers: ResolverGroups,
    load_balancers: LoadBalancerSet,
    /// The environment may change without a call of [`SimTraffic::changed`].
    polling: bool,
    /// Counts calls of [`SimTraffic::changed`].
    version: u32,
    /// The time of the last one.
    changed_at: Time,
}

impl FrontEnd {
    /// The number of resolvers among which these clients are spread.
    fn resolvers_of(&self, clients: &PopulationSettings) -> u16 {
        match clients.target {
            ClientTarget::Name(_) => self.resolvers.size(clients.resolvers),
            ClientTarget::LoadBalancer(_) => 1,
        }
    }
}

/// All traffic of a run.
#[derive(Debug, Clone)]
pub struct SimTraffic {
    seed: Seed,
    front_end: FrontEnd,
    populations: Vec<PopulationState>,
    journeys: Vec<RequestJourney>,
    free: Vec<u32>,
    /// Requests that succeed, if nothing changes, and when.
    answers: VecDeque<(RequestId, Time)>,
    /// See [`Self::ways_changed`].
    has_other_ways: bool,
}

impl SimTraffic {
    /// A model without clients. It polls its environment: see [`Self::set_polling`].
    #[must_use]
    pub fn new(seed: Seed) -> Self {
        Self {
            seed,
            front_end: FrontEnd {
                dns: SimDns::new(seed),
                resolvers: ResolverGroups::default(),
                load_balancers: LoadBalancerSet::default(),
                polling: true,
                version: 0,
                changed_at: Time::ZERO,
            },
            populations: Vec::new(),
            journeys: Vec::new(),
            free: Vec::new(),
            answers: VecDeque::new(),
            has_other_ways: false,
        }
    }

    /// Sets how a load balancer forwards a role. One that forwards it already reloads: it considers
    /// every backend as up until a check with the new settings fails.
    pub fn set_forward(
        &mut self,
        env: &mut impl TrafficEnv,
        load_balancer: EndpointId,
        role: ListenerId,
        settings: ForwardSettings,
    ) {
        let load_balancers = &mut self.front_end.load_balancers;
        load_balancers.set_forward(load_balancer, role, settings);
        let here = (load_balancer, role);
        load_balancers.wake_checks(env, |at| (at.load_balancer, at.role) == here);
    }

    /// Sets the backends of a role. Removed backends get no new connections and keep the existing
    /// ones; new backends get connections at once, and their first check within an interval.
    ///
    /// # Panics
    /// If the load balancer does not forward the role.
    pub fn set_backends(
        &mut self,
        env: &mut impl TrafficEnv,
        load_balancer: EndpointId,
        role: ListenerId,
        machines: &[EndpointId],
    ) {
        let load_balancers = &mut self.front_end.load_balancers;
        let new = load_balancers.set_backends(load_balancer, role, machines);
        for at in new {
            let key = [at.load_balancer.0, at.role.0, at.slot, at.serial];
            let key = key.iter().fold(0, |key, part| key << 16 | u64::from(*part));
            let purpose = if at.with_etcd {
                "traffic-check-phase-whole"
            } else {
                "traffic-check-phase"
            };
            let mut stream = self.seed.stream_of(key, purpose);
            let backends = load_balancers.watched(at);
            let interval = backends.map_or(Span::ZERO, |backends| backends.settings.interval);
            let phase = Span(stream.below(interval.0));
            env.after(phase, TrafficEvent::Check(at));
        }
    }

    /// Sets how a load balancer chooses among the healthy backends of a role.
    pub fn steer(
        &mut self,
        load_balancer: EndpointId,
        role: ListenerId,
        steering: &BackendSteering,
    ) {
        self.front_end
            .load_balancers
            .steer(load_balancer, role, steering);
    }

    /// Whether a load balancer considers a backend of the role as up.
    #[must_use]
    pub fn has_live_backend(&self, load_balancer: EndpointId, role: ListenerId) -> bool {
        self.front_end.load_balancers.has_live(load_balancer, role)
    }

    /// Removes a load balancer's configuration. The world stops its process.
    pub fn remove_load_balancer(&mut self, load_balancer: EndpointId) {
        self.front_end.load_balancers.remove(load_balancer);
    }

    /// The number of requests under way.
    #[must_use]
    pub fn open_requests(&self) -> usize {
        let ahead = self.populations.iter().map(|it| it.ahead.under_way());
        self.journeys.len() - self.free.len() + ahead.sum::<usize>()
    }

    /// Whether to poll the environment for changes. Without polling, the caller must call
    /// [`Self::changed`] at each change of a path, a process or its health. Then health checks that
    /// could only confirm the known state are skipped, and so is the second check of an answer's
    /// path: see [`Self::count_requests`].
    pub fn set_polling(&mut self, env: &mut impl TrafficEnv, watchful: bool) {
        self.front_end.polling = watchful;
        self.changed(env);
    }

    /// A path, a process or its health has changed.
    pub fn changed(&mut self, env: &mut impl TrafficEnv) {
        self.watch_answers(env);
        self.front_end.version = self.front_end.version.wrapping_add(1);
        self.front_end.changed_at = env.now();
        self.front_end.load_balancers.wake_checks(env, |_| true);
    }

    /// A machine has lost its state (power, reboot, deletion): connections through it get no
    /// answer, and a reset once it is back. Includes [`Self::changed`].
    pub fn machine_lost(&mut self, env: &mut impl TrafficEnv, machine: EndpointId) {
        self.watch_answers(env);
        for journey in self.journeys.iter_mut().filter(|journey| journey.is_open) {
            journey.machine_lost(machine);
        }
        for clients in &mut self.populations {
            for connection in clients.connections.iter_mut().flatten() {
                connection.is_lost |=
                    connection.load_balancer == machine || connection.backend == machine;
            }
        }
        self.changed(env);
    }

    /// A load balancer or a backend has died on a running machine, whose kernel resets its
    /// connections. Includes [`Self::changed`].
    pub fn process_died(&mut self, env: &mut impl TrafficEnv, machine: EndpointId) {
        self.watch_answers(env);
        for slot in 0..self.journeys.len() {
            let journey = &self.journeys[slot];
            if !journey.is_open || !journey.is_carried_by(machine) {
                continue;
            }
            let settings = &self.populations[usize::from(journey.population)].settings;
            let ends = (
                PathEnd::Machine(journey.balancer()),
                PathEnd::Client(settings.site),
            );
            if matches!(env.path(ends.0, ends.1), PathState::Open { .. }) {
                self.finish(env, slot as u32, Err(RequestError::Reset));
            }
        }
        // Connections that were kept open, and those that notice it later.
        self.machine_lost(env, machine);
    }

    /// A load balancer's process has restarted: it considers every backend as up until a check
    /// fails.
    pub fn load_balancer_restarted(&mut self, load_balancer: EndpointId) {
        self.front_end.load_balancers.restarted(load_balancer);
    }

    /// Answers a request for which [`TrafficEnv::serve`] returned [`ServeResult::Later`]. False if
    /// its client no longer waits.
    pub fn served(&mut self, env: &mut impl TrafficEnv, request: RequestId, ok: bool) -> bool {
        let journey = &mut self.journeys[request.slot as usize];
        if !journey.is_open || journey.id != request {
            return false;
        }
        let Some(after) = journey.served(ok) else {
            return false;
        };
        self.wake_after(env, request.slot, after);
        true
    }

    /// Handles a timer.
    #[inline(always)]
    pub fn handle<G: TrafficEnv>(&mut self, env: &mut G, event: TrafficEvent) {
        match event {
            TrafficEvent::Arrival { population, start } => self.arrive(env, population, start),
            TrafficEvent::Deadline { population } => self.expire(env, population),
            TrafficEvent::Wake { request } => {
                let journey = &self.journeys[request.slot as usize];
                if journey.is_open && journey.id == request {
                    self.advance(env, request.slot);
                }
            }
            TrafficEvent::Retry { request } => self.begin_retry(env, request),
            TrafficEvent::Check(at) => {
                let restful = !self.front_end.polling;
                let fell = self.front_end.load_balancers.check(env, at, restful);
                self.close_sessions(env, at, fell);
            }
            TrafficEvent::Checked { backend, silent } => {
                let fell = self.front_end.load_balancers.checked(env, backend, silent);
                self.close_sessions(env, backend, fell);
            }
            TrafficEvent::DnsCheck(at) => {
                let FrontEnd {
                    dns,
                    load_balancers,
                    ..
                } = &mut self.front_end;
                dns.check(env, load_balancers, at);
            }
            TrafficEvent::DnsChecked { address, ok } => {
                self.front_end.dns.checked(env, address, ok)
            }
            TrafficEvent::DnsPublish { record } => self.front_end.dns.publish(env, record),
        }
    }
}
