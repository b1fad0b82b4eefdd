//! Shorter and rounder times. Every step takes time away, so that there is a last one.

use super::{FailingRun, FailureKind};
use crate::scenario::Scenario;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;

/// A time of a scenario.
#[derive(Clone, Copy)]
enum TimePlace {
    FaultBegins(usize, usize),
    FaultLasts(usize, usize),
    ChangeIsMade(usize, usize),
    PhaseLasts(usize),
}

impl TimePlace {
    fn of(self, scenario: &mut Scenario) -> &mut Duration {
        match self {
            Self::FaultBegins(phase, fault) => &mut scenario.phases[phase].faults[fault].at,
            Self::FaultLasts(phase, fault) => {
                let fault = &mut scenario.phases[phase].faults[fault];
                fault.duration.get_or_insert_default()
            }
            Self::ChangeIsMade(phase, change) => &mut scenario.phases[phase].changes[change].at,
            Self::PhaseLasts(phase) => &mut scenario.phases[phase].duration,
        }
    }

    /// What lasts no time would not be there.
    fn least(self) -> Span {
        match self {
            Self::FaultBegins(..) | Self::ChangeIsMade(..) => Span::ZERO,
            Self::FaultLasts(..) | Self::PhaseLasts(_) => Span::from_secs(1),
        }
    }
}

/// The run with each time shortened, in several ways.
pub(super) fn with_less(run: &FailingRun, kind: &FailureKind) -> Vec<FailingRun> {
    let mut smaller = Vec::new();
    for place in places(&run.scenario, kind) {
        let time = place.of(&mut run.scenario.clone()).0;
        for less in shorter(time, place.least()) {
            let mut next = run.clone();
            place.of(&mut next.scenario).0 = less;
            smaller.push(next);
        }
    }
    smaller
}

fn places(scenario: &Scenario, kind: &FailureKind) -> Vec<TimePlace> {
    let mut places = Vec::new();
    for (phase, planned) in scenario.phases.iter().enumerate() {
        for (number, fault) in planned.faults.iter().enumerate() {
            places.push(TimePlace::FaultBegins(phase, number));
            if fault.duration.is_some() {
                places.push(TimePlace::FaultLasts(phase, number));
            }
        }
        let changes = 0..planned.changes.len();
        places.extend(changes.map(|number| TimePlace::ChangeIsMade(phase, number)));
        // What a phase waits for, or shows by design, needs its time.
        let is_free = planned.until.is_none() && !planned.unavailable_by_design;
        if is_free && !kind.judges(planned, scenario) {
            places.push(TimePlace::PhaseLasts(phase));
        }
    }
    places
}

/// Shorter times to try, the shortest first: the least, a half, and one that is easier to read.
fn shorter(time: Span, least: Span) -> Vec<Span> {
    let mut shorter = vec![least, round(Span(time.0 / 2)), round(time)];
    shorter.retain(|less| *less < time && *less >= least);
    shorter.dedup();
    shorter
}

/// Rounded down to whole minutes, tens of seconds or seconds.
fn round(time: Span) -> Span {
    let unit = match time.as_secs() {
        0..20 => 1,
        20..120 => 10,
        _ => 60,
    };
    Span::from_secs(time.as_secs() / unit * unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_become_shorter_and_rounder() {
        let from = |ms: u64, least: u64| {
            let shorter = shorter(Span::from_ms(ms), Span::from_secs(least));
            let texts = shorter.into_iter().map(|less| Duration(less).to_string());
            texts.collect::<Vec<_>>()
        };
        assert_eq!(from(437_000, 0), ["0s", "3m", "7m"]);
        assert_eq!(from(60_000, 1), ["1s", "30s"]);
        assert_eq!(from(2_500, 0), ["0s", "1s", "2s"]);
        assert_eq!(from(1_000, 1), [""; 0]);
    }
}
