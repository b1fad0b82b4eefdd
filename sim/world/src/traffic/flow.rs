//! The flow of requests: begin, continue, time out, end.
//!
//! Must not know what happens to a request on its way (`journey`), nor when a client tries again
//! (`retry`).

use super::SimTraffic;
use crate::ids::{EndpointId, RoleId};
use crate::traffic::clients::ClientTarget;
use crate::traffic::env::{
    BackendRef, PathEnd, PathState, RequestId, TrafficEnv, TrafficEvent, TrafficNote,
};
use crate::traffic::journey::{JourneyStep, RequestJourney, RequestResult};
use crate::traffic::stats::{FailedRequest, RequestError, ServiceChange};
use quorate_engine::time::Span;

impl SimTraffic {
    pub(super) fn arrive<G: TrafficEnv>(&mut self, env: &mut G, population: u16, start: u16) {
        self.count_first_answers(env.now());
        let clients = &mut self.populations[usize::from(population)];
        if clients.start != start {
            return;
        }
        env.after(
            clients.next_gap(),
            TrafficEvent::Arrival { population, start },
        );
        let resolvers = match clients.settings.target {
            ClientTarget::Name(_) => self.front_end.resolvers.size(clients.settings.resolvers),
            ClientTarget::LoadBalancer(_) => 1,
        };
        let draw = clients.next_request(resolvers);
        let now = env.now();
        let deadline = now + clients.settings.request_timeout;
        let slot = match self.free.pop() {
            Some(slot) => slot,
            None => self.journeys.len() as u32,
        };
        let generation = match self.journeys.get(slot as usize) {
            Some(before) => before.id.generation.wrapping_add(1),
            None => 0,
        };
        let id = RequestId { slot, generation };
        let connection = draw
            .connection
            .and_then(|connection| clients.connections[usize::from(connection)]);
        let journey = RequestJourney::new(id, population, &draw, (now, deadline), connection);
        clients.stats.begun += 1;
        clients.await_deadline(env, population, id);
        if slot as usize == self.journeys.len() {
            self.journeys.push(journey);
        } else {
            self.journeys[slot as usize] = journey;
        }
        self.advance(env, slot);
    }

    /// Advances a request as far as possible without a timer.
    #[inline]
    pub(super) fn advance<G: TrafficEnv>(&mut self, env: &mut G, slot: u32) {
        let mut ahead = Span::ZERO;
        while let Some(further) = self.pass(env, slot, ahead) {
            ahead = further;
        }
    }

    /// One pass through the stages of a request. If it needs another, returns how far it is ahead of the clock.
    /// Most need one, so the loop stays outside: the compiler would load all settings before it.
    #[inline(never)]
    fn pass<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, ahead: Span) -> Option<Span> {
        let journey = &mut self.journeys[slot as usize];
        let settings = &self.populations[usize::from(journey.population)].settings;
        let wait = match journey.pass(settings, &mut self.front_end, env, ahead) {
            (JourneyStep::On(takes), ahead) => return Some(ahead + takes),
            (JourneyStep::Wait(takes), ahead) => ahead + takes,
            (JourneyStep::Park, _) => return None,
            (JourneyStep::Done(outcome), Span::ZERO) => {
                self.finish(env, slot, outcome);
                return None;
            }
            (JourneyStep::Done(outcome), ahead) => {
                journey.end_later(outcome);
                ahead
            }
        };
        self.wake_after(env, slot, wait);
        None
    }

    /// Ends the requests of a population that have timed out.
    pub(super) fn expire<G: TrafficEnv>(&mut self, env: &mut G, population: u16) {
        let now = env.now();
        self.count_answers(now);
        loop {
            let clients = &mut self.populations[usize::from(population)];
            let Some(&id) = clients.pending.front() else {
                clients.deadline_armed = false;
                return;
            };
            let journey = &self.journeys[id.slot as usize];
            let is_open = journey.is_open && journey.id == id;
            if is_open && journey.deadline > now {
                let wait = journey.deadline.since(now);
                env.after(wait, TrafficEvent::Deadline { population });
                return;
            }
            clients.pending.pop_front();
            if is_open {
                self.finish(env, id.slot, Err(RequestError::Timeout));
            }
        }
    }

    pub(super) fn finish<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, outcome: RequestResult) {
        assert!(
            self.journeys[slot as usize].is_open,
            "a request ended twice"
        );
        if outcome.is_err() && self.try_again(env, slot) {
            return;
        }
        let journey = &mut self.journeys[slot as usize];
        journey.is_open = false;
        self.free.push(slot);
        let population = journey.population;
        let clients = &mut self.populations[usize::from(population)];
        if let Some(connection) = journey.kept_connection {
            clients.connections[usize::from(connection)] =
                outcome.is_ok().then(|| journey.established());
        }
        let (start, end) = (journey.started, env.now());
        let fortune = match outcome {
            Ok(()) => clients.stats.succeed(start, end),
            Err(cause) => clients.stats.fail(FailedRequest {
                start,
                end,
                os: journey.os,
                cause,
            }),
        };
        match (fortune, outcome) {
            (ServiceChange::Same, _) | (ServiceChange::Fails, Ok(())) => {}
            (ServiceChange::Fails, Err(cause)) => {
                env.note(TrafficNote::PopulationFails { population, cause });
            }
            (ServiceChange::Recovers { since }, _) => {
                env.note(TrafficNote::PopulationRecovers { population, since });
            }
        }
    }

    /// `on-marked-down shutdown-sessions`: closes established connections to a backend that went
    /// down.
    pub(super) fn close_sessions<G: TrafficEnv>(
        &mut self,
        env: &mut G,
        at: BackendRef,
        fell: Option<EndpointId>,
    ) {
        let Some(machine) = fell else {
            return;
        };
        let forward = self
            .front_end
            .load_balancers
            .forward(at.load_balancer, at.role);
        if forward.is_some_and(|forward| forward.settings.shutdown_sessions) {
            self.end_connections(env, (at.load_balancer, machine), Some(at.role));
        }
    }

    /// Ends the established connections of a load balancer to a backend: those of one role, or all.
    pub fn end_connections<G: TrafficEnv>(
        &mut self,
        env: &mut G,
        (load_balancer, machine): (EndpointId, EndpointId),
        role: Option<RoleId>,
    ) {
        self.watch_answers(env);
        let has_role = |own: RoleId| role.is_none_or(|role| role == own);
        for clients in &mut self.populations {
            if !has_role(clients.settings.role) {
                continue;
            }
            for connection in &mut clients.connections {
                if connection.is_some_and(|connection| {
                    connection.load_balancer == load_balancer && connection.backend == machine
                }) {
                    *connection = None;
                }
            }
        }
        for slot in 0..self.journeys.len() {
            let journey = &self.journeys[slot];
            let settings = &self.populations[usize::from(journey.population)].settings;
            let concerned = journey.is_open
                && has_role(settings.role)
                && journey.goes_through(load_balancer, machine);
            let ends = (
                PathEnd::Machine(load_balancer),
                PathEnd::Client(settings.site),
            );
            if concerned && matches!(env.path(ends.0, ends.1), PathState::Open { .. }) {
                self.finish(env, slot as u32, Err(RequestError::Reset));
            }
        }
    }
}
