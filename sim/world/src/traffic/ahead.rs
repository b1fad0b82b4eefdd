//! Requests that begin ahead of the clock. While nothing is in their way, many are worked out at one event, and they are
//! counted when their time has come. The first one that may meet a fault, or needs a name server, gets an event.
//!
//! Whatever changes a way takes back those that have not begun yet. They begin again, at the same times and with the same
//! draws. Only the round robin of load balancers goes on from where it is.

use super::SimTraffic;
use super::draws::ArrivalDraws;
use crate::traffic::env::{TrafficEnv, TrafficEvent, UnclearPart};
use crate::traffic::journey::RequestJourney;
use crate::traffic::stats::{CALM, RequestStats, ServiceChange};
use quorate_manifest::time::{Span, Time};

/// The most requests of a population ahead of the clock: a change wastes no more work than that.
const MOST_AHEAD: usize = 64;

/// How far they may be ahead. None of them can end an outage that begins meanwhile.
const HORIZON: Span = Span(CALM.0 / 2);

/// After trouble with a backend, so many requests go through their stages before the next try.
const PAUSE: u16 = 256;

/// A request that succeeds unless something changes.
#[derive(Debug, Clone)]
struct RequestAhead {
    journey: RequestJourney,
    /// None once it is counted.
    answered_at: Option<Time>,
    /// The draws of its population before it.
    draws: ArrivalDraws,
}

/// Those of one population, in order of their beginning.
#[derive(Debug, Clone, Default)]
pub(crate) struct RequestsAhead {
    all: Vec<RequestAhead>,
    /// So many have begun.
    begun: usize,
    /// So many of the first ones are counted as answered.
    counted: usize,
    /// What is left of [`PAUSE`].
    pause: u16,
}

impl RequestsAhead {
    /// Counts what has happened until now.
    #[inline(always)]
    pub(super) fn count(&mut self, stats: &mut RequestStats, now: Time) {
        if self.counted < self.all.len() {
            self.count_open(stats, now);
        }
    }

    #[inline(never)]
    fn count_open(&mut self, stats: &mut RequestStats, now: Time) {
        let new = self.all[self.begun..]
            .iter()
            .take_while(|it| it.journey.started <= now)
            .count();
        stats.begun += new as u64;
        self.begun += new;
        let open = &mut self.all[self.counted..self.begun];
        for request in &mut *open {
            if let Some(at) = request.answered_at.take_if(|at| *at <= now) {
                let change = stats.succeed(request.journey.started, at);
                assert!(change == ServiceChange::Same, "nobody waited for it");
            }
        }
        self.counted += open
            .iter()
            .take_while(|it| it.answered_at.is_none())
            .count();
    }

    fn forget_counted(&mut self) {
        self.all.drain(..self.counted);
        (self.begun, self.counted) = (self.begun - self.counted, 0);
    }

    /// The number of those that were under way when they were last counted.
    pub(super) fn under_way(&self) -> usize {
        self.all[..self.begun]
            .iter()
            .filter(|it| it.answered_at.is_some())
            .count()
    }
}

impl SimTraffic {
    /// Works out the requests of a population from the one at `at` on. Returns when the first one begins that is left.
    #[inline(always)]
    pub(super) fn run_ahead<G: TrafficEnv>(&mut self, env: &G, population: u16, at: Time) -> Time {
        let clients = &mut self.populations[usize::from(population)];
        clients.ahead.pause = clients.ahead.pause.saturating_sub(1);
        let is_calm =
            clients.ahead.pause == 0 && !self.front_end.polling && !clients.stats.awaits_success();
        if is_calm && clients.settings.may_take_clear_ways() {
            self.take_clear_ways(env, population, at)
        } else {
            at
        }
    }

    #[inline(never)]
    fn take_clear_ways<G: TrafficEnv>(&mut self, env: &G, population: u16, mut at: Time) -> Time {
        let clients = &mut self.populations[usize::from(population)];
        let (horizon, resolvers) = (
            env.now() + HORIZON,
            self.front_end.resolvers_of(&clients.settings),
        );
        let limit = clients.settings.shortest_timeout();
        clients.ahead.forget_counted();
        let earlier = clients.ahead.all.len();
        for _ in 0..MOST_AHEAD {
            if at >= horizon {
                break;
            }
            let draws = clients.draws.clone();
            let draw = clients.next_request(resolvers);
            let times = (at, at + clients.settings.request_timeout);
            let mut journey = RequestJourney::new(population, &draw, times, None);
            match journey.take_clear_way(&clients.settings, limit, &mut self.front_end, env) {
                Ok(at) => clients.ahead.all.push(RequestAhead {
                    journey,
                    answered_at: Some(at),
                    draws,
                }),
                Err(part) => {
                    clients.draws = draws;
                    return match part {
                        UnclearPart::Front => at,
                        UnclearPart::Back => self.give_up_ahead(population, earlier).unwrap_or(at),
                    };
                }
            }
            at += clients.next_gap();
        }
        at
    }

    /// Undoes all but the `earlier` requests. Else the round robin would wait at a backend in trouble, and hand that to
    /// the next request of other clients. Returns when the first one that is undone begins.
    #[cold]
    fn give_up_ahead(&mut self, population: u16, earlier: usize) -> Option<Time> {
        let clients = &mut self.populations[usize::from(population)];
        clients.ahead.pause = PAUSE;
        let mut first = None;
        for request in clients.ahead.all.drain(earlier..).rev() {
            request
                .journey
                .leave_clear_way(&clients.settings, &mut self.front_end);
            (clients.draws, first) = (request.draws, Some(request.journey.started));
        }
        first
    }

    /// Brings [`Self::stats`] up to now.
    pub fn count_requests(&mut self, now: Time) {
        for clients in &mut self.populations {
            clients.ahead.count(&mut clients.stats, now);
        }
        self.count_answers(now);
    }

    /// New requests may take another way, or get another answer. Those under way are not concerned: see [`Self::changed`].
    pub fn ways_changed(&mut self) {
        self.has_other_ways = true;
    }

    /// Whether [`Self::take_back`] is due. That must be called before the clock moves on.
    #[inline]
    #[must_use]
    pub fn must_take_back(&self) -> bool {
        self.has_other_ways || self.front_end.load_balancers.has_changed
    }

    /// Takes back the requests that have not begun yet. Those under way go on as all others.
    pub fn take_back(&mut self, env: &mut impl TrafficEnv) {
        (
            self.has_other_ways,
            self.front_end.load_balancers.has_changed,
        ) = (false, false);
        let now = env.now();
        for population in 0..self.populations.len() as u16 {
            let clients = &mut self.populations[usize::from(population)];
            clients.ahead.count(&mut clients.stats, now);
            let RequestsAhead { all, begun, .. } = std::mem::take(&mut clients.ahead);
            let mut all = all.into_iter();
            for request in all.by_ref().take(begun) {
                if let Some(at) = request.answered_at {
                    let slot = self.open(env, request.journey);
                    self.wake_after(env, slot, at.since(now));
                }
            }
            let Some(first) = all.next() else {
                continue;
            };
            let clients = &mut self.populations[usize::from(population)];
            clients.draws = first.draws;
            if clients.is_running() {
                clients.start = clients.start.wrapping_add(2);
                let (wait, start) = (first.journey.started.since(now), clients.start);
                env.after(wait, TrafficEvent::Arrival { population, start });
            }
        }
    }

    /// How many requests have not begun yet.
    ///
    /// # Panics
    /// If one is not as it would be worked out now.
    #[cfg(test)]
    pub(crate) fn check_ahead(&mut self, env: &impl TrafficEnv) -> usize {
        let (now, mut checked) = (env.now(), 0);
        for clients in &self.populations {
            for request in clients
                .ahead
                .all
                .iter()
                .filter(|it| it.journey.started > now)
            {
                assert!(clients.is_running() && !self.front_end.polling, "at {now}");
                let again =
                    request
                        .journey
                        .answered_now(&clients.settings, &mut self.front_end, env);
                assert_eq!(again, request.answered_at, "at {now}: {request:?}");
                checked += 1;
            }
        }
        checked
    }
}
