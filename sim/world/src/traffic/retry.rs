//! Retries: a client whose request failed sends it again after a pause.
//!
//! Each attempt is load for the cluster, but results count the user's request once, from the first attempt to the end
//! of the last. Sources: the standard mode of AWS's clients makes two retries and doubles the pause up to 20 s (AWS CLI
//! user guide, "retries"); the actual pause is uniform between zero and that value (Google API extensions,
//! `RetrySettings.BackoffJitter`).

use super::SimTraffic;
use super::draws::draw;
use crate::traffic::env::{RequestId, TrafficEnv, TrafficEvent};
use quorate_manifest::time::Span;

/// The maximum pause, unless the first pause is already longer.
const PAUSE_MAX: Span = Span::from_secs(20);

/// The index of the attempt's random value that determines the pause.
const PAUSE_DRAW: u64 = 0;

/// How often a client retries, and after which pauses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RetrySettings {
    /// The number of attempts after the first.
    pub max_retries: u8,
    /// The longest pause before the first retry; it doubles with each further retry.
    pub backoff: Span,
}

impl RetrySettings {
    /// The longest pause before retry number `retry`, counted from 1.
    fn longest_pause(self, retry: u8) -> Span {
        let doubled = self.backoff.times(1 << u64::from(retry - 1).min(40));
        doubled.min(PAUSE_MAX.max(self.backoff))
    }

    /// The pause before retry number `retry`, counted from 1: a random fraction of the longest pause. `seed` is the
    /// attempt's seed.
    #[must_use]
    pub fn pause(self, retry: u8, seed: u64) -> Span {
        let longest = self.longest_pause(retry);
        Span(draw(seed, PAUSE_DRAW, longest.0.saturating_add(1)))
    }

    /// How long a request takes at most, with this timeout for each attempt.
    #[must_use]
    pub fn longest_request(self, timeout: Span) -> Span {
        let pauses = (1..=self.max_retries).map(|retry| self.longest_pause(retry));
        pauses.fold(timeout, |sum, pause| sum + pause + timeout)
    }
}

impl SimTraffic {
    /// Schedules a retry after a failed attempt. Returns false if that was the client's last attempt.
    pub(super) fn try_again<G: TrafficEnv>(&mut self, env: &mut G, slot: u32) -> bool {
        let journey = &mut self.journeys[slot as usize];
        let clients = &mut self.populations[usize::from(journey.population)];
        let settings = clients.settings.retries;
        if journey.retries == settings.max_retries {
            return false;
        }
        if let Some(connection) = journey.kept_connection {
            clients.connections[usize::from(connection)] = None;
        }
        let seed = journey.back_off();
        let pause = settings.pause(journey.retries, seed);
        let request = journey.id;
        env.after(pause, TrafficEvent::Retry { request });
        true
    }

    /// Starts the next attempt, once the pause is over.
    pub(super) fn start_retry<G: TrafficEnv>(&mut self, env: &mut G, request: RequestId) {
        let journey = &mut self.journeys[request.slot as usize];
        assert!(
            journey.is_open && journey.id == request,
            "nothing ends a pause"
        );
        let population = journey.population;
        let clients = &mut self.populations[usize::from(population)];
        let deadline = env.now() + clients.settings.request_timeout;
        journey.restart(deadline);
        clients.add_deadline(env, population, request, deadline);
        self.advance(env, request.slot);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_doubles_up_to_its_limit_and_is_random() {
        let settings = RetrySettings {
            max_retries: 9,
            backoff: Span::from_secs(1),
        };
        let longest: Vec<u64> = (1..=7)
            .map(|retry| settings.longest_pause(retry).as_secs())
            .collect();
        assert_eq!(longest, [1, 2, 4, 8, 16, 20, 20]);
        let pauses: Vec<u64> = (0..1_000)
            .map(|seed| settings.pause(3, seed).as_ms())
            .collect();
        let mean = pauses.iter().sum::<u64>() / 1_000;
        assert!((1_850..2_150).contains(&mean), "{mean}");
        assert!(pauses.iter().all(|pause| *pause <= 4_000));
    }

    #[test]
    fn longest_request_has_every_attempt_and_pause() {
        let settings = RetrySettings {
            max_retries: 2,
            backoff: Span::from_secs(1),
        };
        let timeout = Span::from_secs(10);
        assert_eq!(settings.longest_request(timeout), Span::from_secs(33));
        assert_eq!(RetrySettings::default().longest_request(timeout), timeout);
    }
}
