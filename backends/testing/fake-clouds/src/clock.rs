//! Virtual time: real time multiplied by a factor, plus any time that tests skip.
//!
//! This is the only file that reads a clock. Models get the time as an argument, and a [`ScaledCalendar`] to convert
//! times for clients.

use jiff::Timestamp;
use quorate_manifest::time::{Span, Time};
use std::sync::Mutex;
use std::time::{Duration, Instant, SystemTime};

/// A clock that runs `speed` times faster than real time.
#[derive(Debug)]
pub(crate) struct ScaledClock {
    started: Instant,
    speed: f64,
    skipped: Mutex<Span>,
}

impl ScaledClock {
    /// Starts at [`Time::ZERO`].
    pub(crate) fn new(speed: f64) -> Self {
        assert!(
            speed.is_finite() && speed > 0.0,
            "the speed must be positive"
        );
        Self {
            started: Instant::now(),
            speed,
            skipped: Mutex::new(Span::ZERO),
        }
    }

    pub(crate) fn now(&self) -> Time {
        let real_ns = self.started.elapsed().as_nanos() as f64;
        let skipped = *self
            .skipped
            .lock()
            .expect("no thread panics with the clock");
        Time((real_ns * self.speed) as u64) + skipped
    }

    pub(crate) fn skip(&self, span: Span) {
        *self
            .skipped
            .lock()
            .expect("no thread panics with the clock") += span;
    }

    pub(crate) fn real_duration(&self, span: Span) -> Duration {
        Duration::from_nanos((span.0 as f64 / self.speed) as u64)
    }

    pub(crate) fn calendar(&self) -> ScaledCalendar {
        let unix_ns = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .map_or(0, |since| since.as_nanos() as u64);
        ScaledCalendar {
            zero_ns: unix_ns - self.started.elapsed().as_nanos() as u64,
            speed: self.speed,
        }
    }
}

/// Converts virtual times to the real times that clients compare with their own clock. `speed` virtual seconds are one
/// real second.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct ScaledCalendar {
    /// Nanoseconds since the Unix epoch at [`Time::ZERO`].
    pub(crate) zero_ns: u64,
    pub(crate) speed: f64,
}

impl ScaledCalendar {
    /// Returns a Unix timestamp in seconds, rounded up.
    pub(crate) fn unix_seconds(self, at: Time) -> u64 {
        (self.zero_ns + (at.0 as f64 / self.speed) as u64).div_ceil(1_000_000_000)
    }

    /// Converts a wait to whole seconds of the client's clock, at least one, for `Retry-After`.
    pub(crate) fn client_seconds(self, now: Time, wait: Span) -> u64 {
        (self.unix_seconds(now + wait) - self.unix_seconds(now)).max(1)
    }

    /// Returns an RFC 3339 timestamp in UTC, with whole seconds.
    pub(crate) fn timestamp(self, at: Time) -> String {
        let ns = self.zero_ns + (at.0 as f64 / self.speed) as u64;
        let second = Timestamp::from_second((ns / 1_000_000_000) as i64);
        second.expect("jiff knows more years").to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_writes_utc_dates() {
        let at = |unix: u64| {
            let calendar = ScaledCalendar {
                zero_ns: unix * 1_000_000_000,
                speed: 1.0,
            };
            calendar.timestamp(Time::ZERO)
        };
        // Values of `date -u -d @...`.
        assert_eq!(at(0), "1970-01-01T00:00:00Z");
        assert_eq!(at(951_782_400), "2000-02-29T00:00:00Z");
        assert_eq!(at(1_735_689_599), "2024-12-31T23:59:59Z");
        assert_eq!(at(4_107_542_399), "2100-02-28T23:59:59Z");
    }

    #[test]
    fn unix_seconds_scales_waits_to_the_clients_clock() {
        let calendar = ScaledCalendar {
            zero_ns: 1_000_000_000_000,
            speed: 50.0,
        };
        assert_eq!(
            calendar.unix_seconds(Time::ZERO + Span::from_secs(500)),
            1_010
        );
    }

    #[test]
    fn a_fast_clock_skips_ahead_and_shortens_waits() {
        let clock = ScaledClock::new(50.0);
        clock.skip(Span::from_secs(3_600));
        assert!(clock.now() >= Time::ZERO + Span::from_secs(3_600));
        assert_eq!(
            clock.real_duration(Span::from_secs(5)),
            Duration::from_millis(100)
        );
    }
}
