//! Shrinks times to shorter and rounder values. Every step reduces a time, so shrinking terminates.

use super::{FailingRun, FailureKind};
use crate::scenario::Scenario;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;

/// A time field of a scenario, identified by the indexes of its phase and its fault or change.
#[derive(Clone, Copy)]
enum TimeField {
    FaultStart(usize, usize),
    FaultDuration(usize, usize),
    ChangeStart(usize, usize),
    PhaseDuration(usize),
}

impl TimeField {
    fn get_mut(self, scenario: &mut Scenario) -> &mut Duration {
        match self {
            Self::FaultStart(phase, fault) => &mut scenario.phases[phase].faults[fault].at,
            Self::FaultDuration(phase, fault) => {
                let fault = &mut scenario.phases[phase].faults[fault];
                fault.duration.get_or_insert_default()
            }
            Self::ChangeStart(phase, change) => &mut scenario.phases[phase].changes[change].at,
            Self::PhaseDuration(phase) => &mut scenario.phases[phase].duration,
        }
    }

    /// The smallest allowed value. A fault or phase of zero duration would not exist.
    fn minimum(self) -> Span {
        match self {
            Self::FaultStart(..) | Self::ChangeStart(..) => Span::ZERO,
            Self::FaultDuration(..) | Self::PhaseDuration(_) => Span::from_secs(1),
        }
    }
}

/// Returns candidates that each shorten one time field.
pub(super) fn with_shorter_times(run: &FailingRun, kind: &FailureKind) -> Vec<FailingRun> {
    let mut candidates = Vec::new();
    for field in time_fields(&run.scenario, kind) {
        let time = field.get_mut(&mut run.scenario.clone()).0;
        for value in shorter(time, field.minimum()) {
            let mut next = run.clone();
            field.get_mut(&mut next.scenario).0 = value;
            candidates.push(next);
        }
    }
    candidates
}

fn time_fields(scenario: &Scenario, kind: &FailureKind) -> Vec<TimeField> {
    let mut fields = Vec::new();
    for (phase, planned) in scenario.phases.iter().enumerate() {
        for (number, fault) in planned.faults.iter().enumerate() {
            fields.push(TimeField::FaultStart(phase, number));
            if fault.duration.is_some() {
                fields.push(TimeField::FaultDuration(phase, number));
            }
        }
        let changes = 0..planned.changes.len();
        fields.extend(changes.map(|number| TimeField::ChangeStart(phase, number)));
        // A phase with `until` or `unavailableByDesign` needs its full duration.
        let can_shorten = planned.until.is_none() && !planned.unavailable_by_design;
        if can_shorten && !kind.depends_on_length(planned, scenario) {
            fields.push(TimeField::PhaseDuration(phase));
        }
    }
    fields
}

/// Returns the times to try, shortest first: the minimum, half of `time`, and `time` rounded down.
fn shorter(time: Span, minimum: Span) -> Vec<Span> {
    let mut shorter = vec![minimum, round(Span(time.0 / 2)), round(time)];
    shorter.retain(|it| *it < time && *it >= minimum);
    shorter.dedup();
    shorter
}

/// Rounds down to whole minutes, tens of seconds or seconds.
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
