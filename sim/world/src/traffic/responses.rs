//! Answers on their way that nothing can stop. They need no event: they are counted some time after they have arrived.
//!
//! Whatever could stop one calls [`SimTraffic::watch_answers`] first.

use super::SimTraffic;
use super::env::{RequestId, TrafficEnv, TrafficEvent};
use super::stats::ServiceChange;
use quorate_manifest::time::{Span, Time};

impl SimTraffic {
    /// The next step of a request comes after this time, unless its deadline ends it before.
    #[inline(always)]
    pub(super) fn wake_after<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, wait: Span) {
        let journey = &self.journeys[slot as usize];
        let (at, request) = (env.now() + wait, journey.id);
        if at >= journey.deadline {
            return;
        }
        let stats = &self.populations[usize::from(journey.population)].stats;
        if journey.will_succeed(&self.front_end) && !stats.awaits_success() {
            self.answers.push_back((request, at));
        } else {
            env.after(wait, TrafficEvent::Wake { request });
        }
    }

    /// Counts the first answers, as far as they have arrived.
    #[inline(always)]
    pub(super) fn count_first_answers(&mut self, now: Time) {
        while let Some((request, at)) = self.answers.pop_front_if(|(_, at)| *at <= now) {
            self.count_answer(request, at);
        }
    }

    /// Counts all answers that have arrived.
    pub(super) fn count_answers(&mut self, now: Time) {
        for _ in 0..self.answers.len() {
            match self.answers.pop_front().expect("counted") {
                (request, at) if at <= now => self.count_answer(request, at),
                later => self.answers.push_back(later),
            }
        }
    }

    /// Counts those that have arrived, and gives each of the others an event.
    pub(super) fn watch_answers<G: TrafficEnv>(&mut self, env: &mut G) {
        self.take_back(env);
        let now = env.now();
        self.count_answers(now);
        while let Some((request, at)) = self.answers.pop_front() {
            env.after(at.since(now), TrafficEvent::Wake { request });
        }
    }

    #[inline(always)]
    fn count_answer(&mut self, request: RequestId, at: Time) {
        let journey = &mut self.journeys[request.slot as usize];
        assert!(
            journey.is_open && journey.id == request,
            "a request ended before its answer"
        );
        journey.is_open = false;
        self.free.push(request.slot);
        let stats = &mut self.populations[usize::from(journey.population)].stats;
        let change = stats.succeed(journey.started, at);
        assert!(change == ServiceChange::Same, "nobody waited for it");
    }
}
