//! The lifecycle of requests: they start, advance, time out and finish.
//!
//! This module does not depend on what happens to a request in flight (`journey`), or on when a client retries
//! (`retry`).

use super::SimTraffic;
use crate::ids::{EndpointId, ListenerId};
use crate::traffic::env::{
    BackendRef, PathEnd, PathState, RequestId, TrafficEnv, TrafficEvent, TrafficNote,
};
use crate::traffic::journey::{JourneyStep, RequestJourney, RequestResult};
use crate::traffic::stats::{FailedRequest, RequestError, ServiceChange};
use quorate_manifest::time::Span;

impl SimTraffic {
    /// Starts a request now, and precomputes the following requests as long as they can take the fast path.
    #[inline(never)]
    pub(super) fn arrive<G: TrafficEnv>(&mut self, env: &mut G, population: u16, epoch: u16) {
        let (now, index) = (env.now(), usize::from(population));
        if self.populations[index].epoch != epoch {
            return;
        }
        self.count_first_responses(now);
        let clients = &mut self.populations[index];
        clients.ahead.count(&mut clients.stats, now);
        clients.stats.started += 1;
        let draw = clients.next_request(self.front_end.resolvers_of(&clients.settings));
        let reused = draw
            .connection
            .and_then(|index| clients.connections[usize::from(index)]);
        let times = (now, now + clients.settings.request_timeout);
        let next = now + clients.next_gap();
        let slot = self.open(env, RequestJourney::new(population, &draw, times, reused));
        self.advance(env, slot);
        let next = self.run_ahead(env, population, next);
        env.after(next.since(now), TrafficEvent::Arrival { population, epoch });
    }

    /// Assigns an ID to a request that has started, and registers its deadline. Returns its index in `journeys`.
    #[inline(always)]
    pub(super) fn open<G: TrafficEnv>(&mut self, env: &mut G, mut journey: RequestJourney) -> u32 {
        let slot = self.free_slots.pop().unwrap_or(self.journeys.len() as u32);
        let previous = self.journeys.get_mut(slot as usize);
        let generation = previous
            .as_ref()
            .map_or(0, |it| it.id.generation.wrapping_add(1));
        journey.id = RequestId { slot, generation };
        let clients = &mut self.populations[usize::from(journey.population)];
        clients.add_deadline(env, journey.population, journey.id, journey.deadline);
        match previous {
            Some(previous) => *previous = journey,
            None => self.journeys.push(journey),
        }
        slot
    }

    /// Advances a request as far as possible without a timer.
    #[inline]
    pub(super) fn advance<G: TrafficEnv>(&mut self, env: &mut G, slot: u32) {
        let mut ahead = Span::ZERO;
        while let Some(further) = self.pass(env, slot, ahead) {
            ahead = further;
        }
    }

    /// Makes one pass through a request's stages. If it needs another pass, returns how far it is ahead of the clock.
    /// The loop is in the caller for speed: most requests need one pass, and with a loop here the compiler would load
    /// all settings up front.
    #[inline(never)]
    fn pass<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, ahead: Span) -> Option<Span> {
        let journey = &mut self.journeys[slot as usize];
        let settings = &self.populations[usize::from(journey.population)].settings;
        let wait = match journey.pass(settings, &mut self.front_end, env, ahead) {
            (JourneyStep::Continue(delay), ahead) => return Some(ahead + delay),
            (JourneyStep::Wait(delay), ahead) => ahead + delay,
            (JourneyStep::Park, _) => return None,
            (JourneyStep::Done(outcome), Span::ZERO) => {
                self.finish(env, slot, outcome);
                return None;
            }
            (JourneyStep::Done(outcome), ahead) => {
                journey.finish_later(outcome);
                ahead
            }
        };
        self.wake_after(env, slot, wait);
        None
    }

    /// Finishes the requests of a population that have timed out.
    pub(super) fn expire<G: TrafficEnv>(&mut self, env: &mut G, population: u16) {
        let now = env.now();
        if self.populations[usize::from(population)].deadline_at != Some(now) {
            return; // superseded by an earlier deadline
        }
        self.count_responses(now);
        loop {
            let clients = &mut self.populations[usize::from(population)];
            let Some(&(id, deadline)) = clients.deadlines.front() else {
                clients.deadline_at = None;
                return;
            };
            let journey = &self.journeys[id.slot as usize];
            let is_open = journey.is_open && journey.id == id;
            if is_open && deadline > now {
                clients.deadline_at = Some(deadline);
                env.after(deadline.since(now), TrafficEvent::Deadline { population });
                return;
            }
            clients.deadlines.pop_front();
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
        self.free_slots.push(slot);
        let population = journey.population;
        let clients = &mut self.populations[usize::from(population)];
        if let Some(connection) = journey.kept_connection {
            clients.connections[usize::from(connection)] =
                outcome.is_ok().then(|| journey.established());
        }
        let (start, end) = (journey.started, env.now());
        let change = match outcome {
            Ok(()) => clients.stats.succeed(start, end),
            Err(cause) => clients.stats.fail(FailedRequest {
                start,
                end,
                os: journey.os,
                cause,
            }),
        };
        match (change, outcome) {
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
        backend: BackendRef,
        went_down: Option<EndpointId>,
    ) {
        let Some(machine) = went_down else {
            return;
        };
        let forward = self
            .front_end
            .load_balancers
            .forward(backend.load_balancer, backend.listener);
        if forward.is_some_and(|forward| forward.settings.shutdown_sessions) {
            self.end_connections(env, backend.load_balancer, machine, Some(backend.listener));
        }
    }

    /// Closes a load balancer's established connections to a backend, for one listener or for all.
    pub fn end_connections<G: TrafficEnv>(
        &mut self,
        env: &mut G,
        load_balancer: EndpointId,
        machine: EndpointId,
        listener: Option<ListenerId>,
    ) {
        self.schedule_responses(env);
        let has_listener = |it: ListenerId| listener.is_none_or(|listener| listener == it);
        for clients in &mut self.populations {
            if !has_listener(clients.settings.listener) {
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
            let is_affected = journey.is_open
                && has_listener(settings.listener)
                && journey.goes_through(load_balancer, machine);
            let ends = (
                PathEnd::Machine(load_balancer),
                PathEnd::Client(settings.site),
            );
            if is_affected && matches!(env.path(ends.0, ends.1), PathState::Open { .. }) {
                self.finish(env, slot as u32, Err(RequestError::Reset));
            }
        }
    }
}
