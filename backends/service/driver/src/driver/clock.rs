//! The engine's time: the wall clock when the driver started, plus the monotonic clock since then,
//! in nanoseconds since the Unix epoch.
//!
//! The time never goes back: a change of the wall clock has no effect within a run, and a run starts after the last
//! timestamp of the previous run.

use quorate_manifest::time::{Span, Time};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::Instant;

/// How long the driver sleeps when nothing is due.
const LONGEST_SLEEP: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug)]
pub(super) struct EngineClock {
    /// The engine's time at `started`.
    base: Time,
    started: Instant,
}

impl EngineClock {
    /// A clock that starts now, but no earlier than just after `latest`, the last timestamp of the previous run.
    pub(super) fn after(latest: u64) -> Self {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
        let wall_ns = since_epoch.map_or(0, |time| time.as_nanos() as u64);
        Self {
            base: Time(wall_ns.max(latest + 1)),
            started: Instant::now(),
        }
    }

    pub(super) fn now(&self) -> Time {
        self.base + Span(self.started.elapsed().as_nanos() as u64)
    }

    /// Sleeps until `at`, or for [`LONGEST_SLEEP`] if `at` is `None`.
    pub(super) fn sleep_until(&self, at: Option<Time>) -> tokio::time::Sleep {
        let offset = at.map(|at| Duration::from_nanos(at.since(self.base).0));
        let until = offset.map_or_else(
            || Instant::now() + LONGEST_SLEEP,
            |offset| self.started + offset,
        );
        tokio::time::sleep_until(until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn engine_clock_never_goes_back() {
        let ahead = u64::MAX / 4;
        assert!(EngineClock::after(ahead).now() > Time(ahead));
        let wall = EngineClock::after(0).now();
        assert!(
            EngineClock::after(ahead).now().since(wall) > Span(ahead / 2),
            "the clock starts after the run before"
        );
    }
}
