//! The calendar of the simulated world. It runs ahead of the clock once idle time has been skipped.
//!
//! Timers and measurements follow the clock, which stands still during a skip: connections, leases, elections and the
//! orchestrator continue as if there had been none. That is correct only if the world is idle, because then each minute
//! is like the previous one. Everything with a date follows the calendar: certificates, the maintenance window, and the
//! age of snapshots. This module does not depend on what a scenario plans.

use super::SharedState;
use crate::timeline::format_span;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::hash_name;

/// One skip covers at most a day, so work whose due date the calendar does not track is delayed by at most a day.
const LONGEST_SKIP: Span = Span::from_secs(DAY_S);

const DAY_S: u64 = 86_400;

/// How far the calendar is ahead of the clock.
#[derive(Debug, Clone, Default)]
pub(crate) struct Calendar {
    /// Each entry is a clock time, and how far the calendar is ahead from that time on.
    offsets: Vec<(Time, Span)>,
    /// The time skipped since the last timeline entry.
    unreported_skip: Span,
}

impl Calendar {
    /// The date of an instant on the clock.
    pub(crate) fn date_of(&self, at: Time) -> Time {
        let mut skips = self.offsets.iter().rev();
        let ahead = skips.find(|(since, _)| *since <= at);
        ahead.map_or(at, |(_, ahead)| at + *ahead)
    }

    fn skip(&mut self, now: Time, span: Span) {
        let ahead = self.offsets.last().map_or(Span::ZERO, |(_, ahead)| *ahead);
        self.offsets.push((now, ahead + span));
        self.unreported_skip += span;
    }

    /// Returns a timeline entry with the current date, once after time was skipped.
    pub(crate) fn take_note(&mut self, now: Time) -> Option<String> {
        let skipped = std::mem::take(&mut self.unreported_skip);
        if skipped == Span::ZERO {
            return None;
        }
        let date = self.date_of(now).since(Time::ZERO).as_secs();
        let (day, hour, minute) = (date / DAY_S, date / 3_600 % 24, date / 60 % 60);
        let skipped = format_span(skipped);
        Some(format!(
            "day {day}, {hour:02}:{minute:02}, after {skipped} without a change"
        ))
    }
}

impl SharedState {
    /// The time on the calendar.
    pub(crate) fn date(&self) -> Time {
        self.calendar.date_of(self.now())
    }

    /// The longest time that may be skipped at once: at most a day, and never past the expiry of a certificate or its
    /// CA, or the opening of the maintenance window.
    pub(crate) fn skippable(&self) -> Span {
        let date = self.date();
        let endpoints = self.by_machine.values().copied();
        let cas = endpoints.clone();
        let cas = cas.filter_map(|endpoint| self.ca_expiry(endpoint));
        let machines = endpoints.filter_map(|endpoint| self.machine(endpoint));
        let expiries = machines.filter_map(|machine| machine.certificates.next_expiry(date));
        let expiries = expiries.chain(cas.filter(|end| *end > date));
        let opens = self.maintenance_opens();
        let opens = opens.map(|opens_s| Time::ZERO + Span::from_secs(opens_s));
        let dates = expiries.chain(opens).map(|at| at.since(date));
        dates.fold(LONGEST_SKIP, Span::min)
    }

    /// Lets the calendar advance while the clock stands still.
    pub(crate) fn skip_time(&mut self, span: Span) {
        assert!(span <= self.skippable(), "{span} pass over a date");
        self.hash_chain.add(hash_name("skip"), span.0);
        self.calendar.skip(self.now(), span);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Span = Span::from_secs(3_600);

    #[test]
    fn instants_keep_the_date_that_they_had() {
        let at = |hours: u64| Time::ZERO + HOUR.times(hours);
        let mut calendar = Calendar::default();
        assert_eq!(calendar.date_of(at(3)), at(3));
        calendar.skip(at(1), HOUR.times(24));
        calendar.skip(at(2), HOUR.times(48));
        let dates = [0, 1, 2, 3].map(|hours| calendar.date_of(at(hours)));
        assert_eq!(dates, [at(0), at(25), at(74), at(75)]);
    }

    #[test]
    fn skipped_time_is_noted_once() {
        let mut calendar = Calendar::default();
        let now = Time::ZERO + HOUR;
        assert_eq!(calendar.take_note(now), None);
        calendar.skip(now, HOUR.times(20));
        calendar.skip(now, HOUR.times(30));
        let note = "day 2, 03:00, after 2 days without a change";
        assert_eq!(calendar.take_note(now).as_deref(), Some(note));
        assert_eq!(calendar.take_note(now), None);
    }
}
