//! Answers on their way that nothing can stop. They need no event: they are counted some time after they have arrived.
//!
//! Whatever could stop one calls [`SimTraffic::watch_answers`] first.

use super::SimTraffic;
use crate::traffic::env::{RequestId, TrafficEnv, TrafficEvent};
use crate::traffic::stats::ServiceChange;
use quorate_engine::time::{Span, Time};

impl SimTraffic {
    /// The next step of a request comes after this time, unless its deadline ends it before.
    #[inline(always)]
    pub(super) fn wake_after<G: TrafficEnv>(&mut self, env: &mut G, slot: u32, wait: Span) {
        let journey = &mut self.journeys[slot as usize];
        let (at, request) = (env.now() + wait, journey.id);
        if at >= journey.deadline {
            return;
        }
        let stats = &self.populations[usize::from(journey.population)].stats;
        if journey.will_succeed(&self.front_end) && !stats.awaits_success() {
            journey.answered_at = at;
            self.answers.push_back(request);
        } else {
            env.after(wait, TrafficEvent::Wake { request });
        }
    }

    /// Counts the first answers, as far as they have arrived.
    #[inline]
    pub(super) fn count_first_answers(&mut self, now: Time) {
        while let Some(&request) = self.answers.front()
            && self.answered_at(request) <= now
        {
            self.answers.pop_front();
            self.count_answer(request);
        }
    }

    /// Counts all answers that have arrived. [`Self::stats`] may lack some before that.
    pub fn count_answers(&mut self, now: Time) {
        for _ in 0..self.answers.len() {
            match self.answers.pop_front().expect("counted") {
                request if self.answered_at(request) <= now => self.count_answer(request),
                later => self.answers.push_back(later),
            }
        }
    }

    /// Counts those that have arrived, and gives each of the others an event.
    pub(super) fn watch_answers<G: TrafficEnv>(&mut self, env: &mut G) {
        let now = env.now();
        self.count_answers(now);
        while let Some(request) = self.answers.pop_front() {
            let wait = self.answered_at(request).since(now);
            env.after(wait, TrafficEvent::Wake { request });
        }
    }

    #[inline]
    fn answered_at(&self, request: RequestId) -> Time {
        self.journeys[request.slot as usize].answered_at
    }

    #[inline(always)]
    fn count_answer(&mut self, request: RequestId) {
        let journey = &mut self.journeys[request.slot as usize];
        assert!(
            journey.is_open && journey.id == request,
            "a request ended before its answer"
        );
        journey.is_open = false;
        self.free.push(request.slot);
        let stats = &mut self.populations[usize::from(journey.population)].stats;
        let change = stats.succeed(journey.started, journey.answered_at);
        assert!(change == ServiceChange::Same, "nobody waited for it");
    }
}
