//! Responses in flight that are certain to arrive. They need no event, and are counted some time after arrival.
//!
//! Any change that could stop such a response must call [`SimTraffic::schedule_responses`] first.

use super::SimTraffic;
use super::env::{RequestId, TrafficEnv, TrafficEvent};
use super::stats::ServiceChange;
use quorate_manifest::time::{Span, Time};

impl SimTraffic {
    /// Schedules the next step of a request after `wait`, unless its deadline comes first.
    #[inline(always)]
    pub(super) fn wake_after<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, wait: Span) {
        let journey = &self.journeys[slot as usize];
        let (at, request) = (env.now() + wait, journey.id);
        if at >= journey.deadline {
            return;
        }
        let stats = &self.populations[usize::from(journey.population)].stats;
        if journey.will_succeed(&self.front_end) && !stats.awaits_success() {
            self.responses.push_back((request, at));
        } else {
            env.after(wait, TrafficEvent::Wake { request });
        }
    }

    /// Counts the responses at the front of the queue that have arrived.
    #[inline(always)]
    pub(super) fn count_first_responses(&mut self, now: Time) {
        while let Some((request, at)) = self.responses.pop_front_if(|(_, at)| *at <= now) {
            self.count_response(request, at);
        }
    }

    /// Counts all responses that have arrived.
    pub(super) fn count_responses(&mut self, now: Time) {
        for _ in 0..self.responses.len() {
            match self.responses.pop_front().expect("counted") {
                (request, at) if at <= now => self.count_response(request, at),
                later => self.responses.push_back(later),
            }
        }
    }

    /// Counts the responses that have arrived, and schedules an event for each of the others.
    pub(super) fn schedule_responses<G: TrafficEnv>(&mut self, env: &mut G) {
        self.roll_back(env);
        let now = env.now();
        self.count_responses(now);
        while let Some((request, at)) = self.responses.pop_front() {
            env.after(at.since(now), TrafficEvent::Wake { request });
        }
    }

    #[inline(always)]
    fn count_response(&mut self, request: RequestId, at: Time) {
        let journey = &mut self.journeys[request.slot as usize];
        assert!(
            journey.is_open && journey.id == request,
            "a request ended before its answer"
        );
        journey.is_open = false;
        self.free_slots.push(request.slot);
        let stats = &mut self.populations[usize::from(journey.population)].stats;
        let change = stats.succeed(journey.started, at);
        assert!(change == ServiceChange::Same, "nobody waited for it");
    }
}
