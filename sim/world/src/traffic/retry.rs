//! Retries: a client whose request failed sends it again after a pause.
//!
//! Each attempt is load for the cluster; results count the user's request once, from the first attempt
//! to the end of the last. Sources: the standard mode of AWS's clients makes two retries, doubles the
//! pause and ends at 20 s (AWS CLI user guide, "retries"); the pause is uniform between nothing and
//! that (Google API extensions, `RetrySettings.BackoffJitter`).

use super::SimTraffic;
use super::draws::draw;
use crate::traffic::env::{RequestId, TrafficEnv, TrafficEvent};
use quorate_manifest::time::Span;

/// No pause is longer, unless the first one is.
const PAUSE_MAX: Span = Span::from_secs(20);

/// The draw of the pause; a request has no other with this number.
const PAUSE: u64 = 0;

/// How often a client tries again, and after which pauses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RetrySettings {
    /// Attempts after the first.
    pub times: u8,
    /// The longest pause before the first retry; it doubles with each further one.
    pub backoff: Span,
}

impl RetrySettings {
    /// The longest pause before a retry, counted from 1.
    fn longest_pause(self, retry: u8) -> Span {
        let doubled = self.backoff.times(1 << u64::from(retry - 1).min(40));
        doubled.min(PAUSE_MAX.max(self.backoff))
    }

    /// The pause before a retry, counted from 1: a random part of the longest one. `seed` belongs to
    /// the attempt.
    #[must_use]
    pub fn pause(self, retry: u8, seed: u64) -> Span {
        let longest = self.longest_pause(retry);
        Span(draw(seed, PAUSE, longest.0.saturating_add(1)))
    }

    /// How long a request takes at most, with this timeout for each attempt.
    #[must_use]
    pub fn longest_request(self, timeout: Span) -> Span {
        let pauses = (1..=self.times).map(|retry| self.longest_pause(retry));
        pauses.fold(timeout, |sum, pause| sum + pause + timeout)
    }
}

impl SimTraffic {
    /// An attempt has failed. False if it was the client's last one.
    pub(super) fn try_again<G: TrafficEnv>(&mut self, env: &mut G, slot: u32) -> bool {
        let journey = &mut self.journeys[slot as usize];
        let clients = &mut self.populations[usize::from(journey.population)];
        let settings = clients.settings.retries;
        if journey.retries == settings.times {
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

    /// The pause is over: the next attempt begins.
    pub(super) fn begin_retry<G: TrafficEnv>(&mut self, env: &mut G, request: RequestId) {
        let journey = &mut self.journeys[request.slot as usize];
        assert!(
            journey.is_open && journey.id == request,
            "nothing ends a pause"
        );
        let population = journey.population;
        let clients = &mut self.populations[usize::from(population)];
        let deadline = env.now() + clients.settings.request_timeout;
        journey.begin_again(deadline);
        clients.await_deadline(env, population, request, deadline);
        self.advance(env, request.slot);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_doubles_up_to_its_limit_and_is_random() {
        let settings = RetrySettings {
            times: 9,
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
            times: 2,
            backoff: Span::from_secs(1),
        };
        let timeout = Span::from_secs(10);
        assert_eq!(settings.longest_request(timeout), Span::from_secs(33));
        assert_eq!(RetrySettings::default().longest_request(timeout), timeout);
    }
}
