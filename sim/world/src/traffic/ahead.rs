//! Requests that are computed ahead of the clock. Requests that no fault can affect take the *fast path*: one event
//! computes many of them, and each is counted when the clock reaches it. The first request that may meet a fault or
//! needs a DNS query gets its own event.
//!
//! Any change of a path rolls back the requests that have not started yet. They are computed again, with the same times
//! and the same draws. Only the load balancers' round robin continues from its current position.

use super::SimTraffic;
use super::draws::ArrivalDraws;
use crate::traffic::env::{TrafficEnv, TrafficEvent, UncertainPart};
use crate::traffic::journey::RequestJourney;
use crate::traffic::stats::{RECOVERY_PERIOD, RequestStats, ServiceChange};
use quorate_manifest::time::{Span, Time};

/// The maximum number of a population's requests ahead of the clock, which limits the work that a change wastes.
const MAX_AHEAD: usize = 64;

/// How far ahead of the clock requests may be computed. It is less than [`RECOVERY_PERIOD`], so a precomputed request
/// can never be the success that ends an outage that starts meanwhile.
const HORIZON: Span = Span(RECOVERY_PERIOD.0 / 2);

/// After a backend problem, this many requests are simulated stage by stage before the fast path is tried again.
const PAUSE_REQUESTS: u16 = 256;

/// A request that succeeds unless something changes.
#[derive(Debug, Clone)]
struct RequestAhead {
    journey: RequestJourney,
    /// The time of the response; `None` once it is counted.
    response_at: Option<Time>,
    /// The state of the population's random draws before this request.
    draws: ArrivalDraws,
}

/// The precomputed requests of one population, ordered by start time.
#[derive(Debug, Clone, Default)]
pub(crate) struct RequestsAhead {
    all: Vec<RequestAhead>,
    /// The number of requests that have started.
    started: usize,
    /// The number of leading requests whose responses are counted.
    counted: usize,
    /// The number of requests for which the fast path is still paused.
    paused_requests: u16,
}

impl RequestsAhead {
    /// Counts the starts and responses up to `now`.
    #[inline(always)]
    pub(super) fn count(&mut self, stats: &mut RequestStats, now: Time) {
        if self.counted < self.all.len() {
            self.count_open(stats, now);
        }
    }

    #[inline(never)]
    fn count_open(&mut self, stats: &mut RequestStats, now: Time) {
        let newly_started = self.all[self.started..]
            .iter()
            .take_while(|it| it.journey.started <= now)
            .count();
        stats.started += newly_started as u64;
        self.started += newly_started;
        let open = &mut self.all[self.counted..self.started];
        for request in &mut *open {
            if let Some(at) = request.response_at.take_if(|at| *at <= now) {
                let change = stats.succeed(request.journey.started, at);
                assert!(change == ServiceChange::Same, "nobody waited for it");
            }
        }
        self.counted += open
            .iter()
            .take_while(|it| it.response_at.is_none())
            .count();
    }

    fn forget_counted(&mut self) {
        self.all.drain(..self.counted);
        (self.started, self.counted) = (self.started - self.counted, 0);
    }

    /// The number of requests that were in flight at the last count.
    pub(super) fn in_flight(&self) -> usize {
        self.all[..self.started]
            .iter()
            .filter(|it| it.response_at.is_some())
            .count()
    }
}

impl SimTraffic {
    /// Precomputes a population's requests from time `at` on. Returns the start time of the first request that was not
    /// precomputed.
    #[inline(always)]
    pub(super) fn run_ahead<G: TrafficEnv>(&mut self, env: &G, population: u16, at: Time) -> Time {
        let clients = &mut self.populations[usize::from(population)];
        clients.ahead.paused_requests = clients.ahead.paused_requests.saturating_sub(1);
        let is_steady = clients.ahead.paused_requests == 0
            && !self.front_end.polling
            && !clients.stats.awaits_success();
        if is_steady && clients.settings.allows_fast_path() {
            self.precompute(env, population, at)
        } else {
            at
        }
    }

    #[inline(never)]
    fn precompute<G: TrafficEnv>(&mut self, env: &G, population: u16, mut at: Time) -> Time {
        let clients = &mut self.populations[usize::from(population)];
        let (horizon, resolvers) = (
            env.now() + HORIZON,
            self.front_end.resolvers_of(&clients.settings),
        );
        let limit = clients.settings.shortest_timeout();
        clients.ahead.forget_counted();
        let keep = clients.ahead.all.len();
        for _ in 0..MAX_AHEAD {
            if at >= horizon {
                break;
            }
            let draws = clients.draws.clone();
            let draw = clients.next_request(resolvers);
            let times = (at, at + clients.settings.request_timeout);
            let mut journey = RequestJourney::new(population, &draw, times, None);
            match journey.take_fast_path(&clients.settings, limit, &mut self.front_end, env) {
                Ok(at) => clients.ahead.all.push(RequestAhead {
                    journey,
                    response_at: Some(at),
                    draws,
                }),
                Err(part) => {
                    clients.draws = draws;
                    return match part {
                        UncertainPart::Front => at,
                        UncertainPart::Back => self.undo_ahead(population, keep).unwrap_or(at),
                    };
                }
            }
            at += clients.next_gap();
        }
        at
    }

    /// Undoes all but the first `keep` requests, and returns the start of the first undone one. Without this, the round
    /// robin would stop at a failing backend, and give that backend to the next request of other clients.
    #[cold]
    fn undo_ahead(&mut self, population: u16, keep: usize) -> Option<Time> {
        let clients = &mut self.populations[usize::from(population)];
        clients.ahead.paused_requests = PAUSE_REQUESTS;
        let mut first_start = None;
        for request in clients.ahead.all.drain(keep..).rev() {
            request
                .journey
                .undo_fast_path(&clients.settings, &mut self.front_end);
            (clients.draws, first_start) = (request.draws, Some(request.journey.started));
        }
        first_start
    }

    /// Updates [`Self::stats`] up to `now`.
    pub fn count_requests(&mut self, now: Time) {
        for clients in &mut self.populations {
            clients.ahead.count(&mut clients.stats, now);
        }
        self.count_responses(now);
    }

    /// Notes that new requests may get another path or response. For requests in flight, see [`Self::changed`].
    pub fn paths_changed(&mut self) {
        self.has_new_paths = true;
    }

    /// Whether [`Self::roll_back`] must be called before the clock advances.
    #[inline]
    #[must_use]
    pub fn must_roll_back(&self) -> bool {
        self.has_new_paths || self.front_end.load_balancers.has_changed
    }

    /// Rolls back the precomputed requests that have not started yet. Those in flight continue as normal requests.
    pub fn roll_back(&mut self, env: &mut impl TrafficEnv) {
        (
            self.has_new_paths,
            self.front_end.load_balancers.has_changed,
        ) = (false, false);
        let now = env.now();
        for population in 0..self.populations.len() as u16 {
            let clients = &mut self.populations[usize::from(population)];
            clients.ahead.count(&mut clients.stats, now);
            let RequestsAhead { all, started, .. } = std::mem::take(&mut clients.ahead);
            let mut all = all.into_iter();
            for request in all.by_ref().take(started) {
                if let Some(at) = request.response_at {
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
                clients.epoch = clients.epoch.wrapping_add(2);
                let (wait, epoch) = (first.journey.started.since(now), clients.epoch);
                env.after(wait, TrafficEvent::Arrival { population, epoch });
            }
        }
    }

    /// Verifies the precomputed requests that have not started yet, and returns their number.
    ///
    /// # Panics
    /// If a request would now be computed differently.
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
                let again = request
                    .journey
                    .recompute(&clients.settings, &mut self.front_end, env);
                assert_eq!(again, request.response_at, "at {now}: {request:?}");
                checked += 1;
            }
        }
        checked
    }
}
