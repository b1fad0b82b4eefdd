//! Traffic: clients, their resolvers, DNS round robin, load balancers and backends.
//!
//! A request resolves a host name, tries one address after the other, reaches a backend and returns a response. Each
//! part is a state machine in virtual time; network, machines and services are reached through [`TrafficEnv`]. A
//! *population* is a group of clients of one kind, and a *journey* is a request in flight. This module does not depend
//! on clouds, etcd or Kubernetes.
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
    PathTimes, RequestId, RequestKind, RequestPath, ServeResult, ServedRequest, TrafficEnv,
    TrafficEvent, TrafficNote, UncertainPart,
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
    /// Whether the model has to poll its environment, because that may change without a call of
    /// [`SimTraffic::changed`].
    polling: bool,
    /// Counts calls of [`SimTraffic::changed`].
    version: u32,
    /// The time of the last call of [`SimTraffic::changed`].
    changed_at: Time,
}

impl FrontEnd {
    /// The number of resolvers among which these clients are spread.
    fn resolvers_of(&self, clients: &PopulationSettings) -> u16 {
        match clients.target {
            ClientTarget::Name(_) => self.resolvers.size(clients.resolver_group),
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
    free_slots: Vec<u32>,
    /// Requests that will succeed unless something changes, with their response times.
    responses: VecDeque<(RequestId, Time)>,
    /// See [`Self::paths_changed`].
    has_new_paths: bool,
}

impl SimTraffic {
    /// Creates a model without clients. It polls its environment: see [`Self::set_polling`].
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
            free_slots: Vec::new(),
            responses: VecDeque::new(),
            has_new_paths: false,
        }
    }

    /// Sets how a load balancer forwards a listener. If it already forwards the listener, it reloads, and considers
    /// every backend up until a check with the new settings fails.
    pub fn set_forward(
        &mut self,
        env: &mut impl TrafficEnv,
        load_balancer: EndpointId,
        listener: ListenerId,
        settings: ForwardSettings,
    ) {
        let load_balancers = &mut self.front_end.load_balancers;
        load_balancers.set_forward(load_balancer, listener, settings);
        let target = (load_balancer, listener);
        load_balancers.wake_checks(env, |it| (it.load_balancer, it.listener) == target);
    }

    /// Sets the backends of a listener. Removed backends get no new connections but keep their existing ones. New
    /// backends get connections at once, and their first check within one interval.
    ///
    /// # Panics
    /// If the load balancer does not forward the listener.
    pub fn set_backends(
        &mut self,
        env: &mut impl TrafficEnv,
        load_balancer: EndpointId,
        listener: ListenerId,
        machines: &[EndpointId],
    ) {
        let load_balancers = &mut self.front_end.load_balancers;
        let added = load_balancers.set_backends(load_balancer, listener, machines);
        for id in added {
            let key = [id.load_balancer.0, id.listener.0, id.slot, id.serial];
            let key = key.iter().fold(0, |key, part| key << 16 | u64::from(*part));
            let purpose = if id.with_etcd {
                "traffic-check-phase-whole"
            } else {
                "traffic-check-phase"
            };
            let mut stream = self.seed.stream_of(key, purpose);
            let backends = load_balancers.backend_list(id);
            let interval = backends.map_or(Span::ZERO, |backends| backends.settings.interval);
            let phase = Span(stream.below(interval.0));
            env.after(phase, TrafficEvent::Check(id));
        }
    }

    /// Sets how a load balancer chooses among the healthy backends of a listener.
    pub fn steer(
        &mut self,
        load_balancer: EndpointId,
        listener: ListenerId,
        steering: &BackendSteering,
    ) {
        self.front_end
            .load_balancers
            .steer(load_balancer, listener, steering);
    }

    /// Whether a load balancer considers any backend of the listener up.
    #[must_use]
    pub fn has_live_backend(&self, load_balancer: EndpointId, listener: ListenerId) -> bool {
        self.front_end
            .load_balancers
            .has_live(load_balancer, listener)
    }

    /// Removes a load balancer's configuration. The world stops its process.
    pub fn remove_load_balancer(&mut self, load_balancer: EndpointId) {
        self.front_end.load_balancers.remove(load_balancer);
    }

    /// The number of requests in flight.
    #[must_use]
    pub fn open_requests(&self) -> usize {
        let ahead = self.populations.iter().map(|it| it.ahead.in_flight());
        self.journeys.len() - self.free_slots.len() + ahead.sum::<usize>()
    }

    /// Sets whether to poll the environment for changes. Without polling, the caller must call [`Self::changed`] at
    /// each change of a path, a process or its health. The model then skips health checks that could only confirm the
    /// known state, and does not check a path again when the response returns: see [`Self::count_requests`].
    pub fn set_polling(&mut self, env: &mut impl TrafficEnv, polling: bool) {
        self.front_end.polling = polling;
        self.changed(env);
    }

    /// Tells the model that a path, a process or its health has changed.
    pub fn changed(&mut self, env: &mut impl TrafficEnv) {
        self.schedule_responses(env);
        self.front_end.version = self.front_end.version.wrapping_add(1);
        self.front_end.changed_at = env.now();
        self.front_end.load_balancers.wake_checks(env, |_| true);
    }

    /// Tells the model that a machine has lost its state (power loss, reboot, deletion). Connections through it get no
    /// response, and a reset once it is back. Includes [`Self::changed`].
    pub fn machine_lost(&mut self, env: &mut impl TrafficEnv, machine: EndpointId) {
        self.schedule_responses(env);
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

    /// Tells the model that a load balancer or a backend has died on a running machine, whose kernel resets its
    /// connections. Includes [`Self::changed`].
    pub fn process_died(&mut self, env: &mut impl TrafficEnv, machine: EndpointId) {
        self.schedule_responses(env);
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
        // This handles keep-alive connections, and connections that notice the failure later.
        self.machine_lost(env, machine);
    }

    /// Tells the model that a load balancer's process has restarted. It considers every backend up until a check fails.
    pub fn load_balancer_restarted(&mut self, load_balancer: EndpointId) {
        self.front_end.load_balancers.restarted(load_balancer);
    }

    /// Completes a request for which [`TrafficEnv::serve`] returned [`ServeResult::Later`]. Returns false if its client
    /// is no longer waiting.
    pub fn served(&mut self, env: &mut impl TrafficEnv, request: RequestId, ok: bool) -> bool {
        let journey = &mut self.journeys[request.slot as usize];
        if !journey.is_open || journey.id != request {
            return false;
        }
        let Some(delay) = journey.served(ok) else {
            return false;
        };
        self.wake_after(env, request.slot, delay);
        true
    }

    /// Handles a timer.
    #[inline(always)]
    pub fn handle<G: TrafficEnv>(&mut self, env: &mut G, event: TrafficEvent) {
        match event {
            TrafficEvent::Arrival { population, epoch } => self.arrive(env, population, epoch),
            TrafficEvent::Deadline { population } => self.expire(env, population),
            TrafficEvent::Wake { request } => {
                let journey = &self.journeys[request.slot as usize];
                if journey.is_open && journey.id == request {
                    self.advance(env, request.slot);
                }
            }
            TrafficEvent::Retry { request } => self.start_retry(env, request),
            TrafficEvent::Check(target) => {
                let may_pause = !self.front_end.polling;
                let went_down = self.front_end.load_balancers.check(env, target, may_pause);
                self.close_sessions(env, target, went_down);
            }
            TrafficEvent::Checked {
                backend,
                was_pending,
            } => {
                let went_down = self
                    .front_end
                    .load_balancers
                    .checked(env, backend, was_pending);
                self.close_sessions(env, backend, went_down);
            }
            TrafficEvent::DnsCheck(target) => {
                let FrontEnd {
                    dns,
                    load_balancers,
                    ..
                } = &mut self.front_end;
                dns.check(env, load_balancers, target);
            }
            TrafficEvent::DnsChecked { address, ok } => {
                self.front_end.dns.checked(env, address, ok)
            }
            TrafficEvent::DnsPublish { record } => self.front_end.dns.publish(env, record),
        }
    }
}
