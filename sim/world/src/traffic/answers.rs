//! Answers on their way that nothing can stop. They need no event: they are counted some time after they have arrived.
//!
//! Whatever could stop one calls [`SimTraffic::watch_answers`] first.

use super::SimTraffic;
use crate::traffic::env::{RequestId, TrafficEnv, TrafficEvent};
use crate::traffic::stats::ServiceChange;
use quorate_engine::time::{Span, Time};

impl SimTraffic {
    /// The next step of a request comes after this time, unless its deadline ends it before.
    #[inline]
    pub(super) fn wake_after<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, wait: Span) {
        let journey = &self.journeys[slot as usize];
        let (at, request) = (env.now() + wait, journey.id);
        if at >= journey.deadline {
            return;
        }
        let stats = &self.populations[usize::from(journey.population)].stats;
        if journey.will_succeed(&self.front_end) && !stats.awaits_success() {
            self.answers.push_back((at, request));
        } else {
            env.after(wait, TrafficEvent::Wake { request });
        }
    }

    /// Counts the first answers, as far as they have arrived.
    #[inline]
    pub(super) fn count_first_answers(&mut self, now: Time) {
        while let Some((at, request)) = self.answers.pop_front_if(|(at, _)| *at <= now) {
            self.count_answer(at, request);
        }
    }

    /// Counts all answers that have arrived. [`Self::stats`] may lack some before that.
    pub fn count_answers(&mut self, now: Time) {
        for _ in 0..self.answers.len() {
            match self.answers.pop_front().expect("counted") {
                (at, request) if at <= now => self.count_answer(at, request),
                later => self.answers.push_back(later),
            }
        }
    }

    /// Counts those that have arrived, and gives each of the others an event.
    pub(super) fn watch_answers<G: TrafficEnv>(&mut self, env: &mut G) {
        let now = env.now();
        self.count_answers(now);
        for (at, request) in self.answers.drain(..) {
            env.after(at.since(now), TrafficEvent::Wake { request });
        }
    }

    #[inline]
    fn count_answer(&mut self, at: Time, request: RequestId) {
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
