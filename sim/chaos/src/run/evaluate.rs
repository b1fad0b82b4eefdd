//! Compares the evidence (measurements) of a run with the expectations of its scenario.

mod by_design;
mod client_measures;
mod latency;
mod measured_value;
mod measures;
mod phase_goals;
mod repair;

use super::evidence::RunEvidence;
use super::share::{ShareResult, evaluate_share};
use crate::outcome::{
    ExpectationOutcome, MeasureUnit, OutcomeKind, RunOutcome, Verdict, value_text,
};
use crate::scenario::{Expectation, ExpectedAmount, Scenario, ScenarioMeasure};
use measured_value::MeasuredValue;
use quorate_manifest::units::{Duration, Percent};

pub(super) use client_measures::failures_after;
pub(super) use measures::interval;
pub(super) use phase_goals::phase_of;

/// Returns the outcomes of phases that are unavailable by design, then of phases with a goal, and then of the
/// scenario's expectations in their order.
pub(super) fn evaluate(scenario: &Scenario, evidence: &RunEvidence) -> Vec<ExpectationOutcome> {
    let mut outcomes = by_design::unavailable_by_design(scenario, evidence);
    outcomes.extend(phase_goals::phase_goals(scenario, evidence));
    for (index, expected) in scenario.expect.iter().enumerate() {
        outcomes.push(match evidence.not_measured.get(&index) {
            Some(reason) => without_value(name(expected), Verdict::Skipped, reason),
            None => evaluate_one(evidence, expected),
        });
    }
    outcomes
}

fn without_value(name: String, verdict: Verdict, reason: &str) -> ExpectationOutcome {
    ExpectationOutcome {
        name,
        verdict,
        detail: reason.to_owned(),
        value: None,
        unit: MeasureUnit::None,
        kind: OutcomeKind::Other,
    }
}

fn evaluate_one(evidence: &RunEvidence, expected: &Expectation) -> ExpectationOutcome {
    let measured = match measures::measure(evidence, expected) {
        Ok(measured) => measured,
        Err(reason) => return without_value(name(expected), Verdict::Invalid, &reason),
    };
    let (verdict, remark) = compare(expected, &measured);
    let no_fault =
        measures::is_undisturbed(evidence, expected).then(|| "no fault in this phase".to_owned());
    let mut detail = measured.detail;
    for remark in remark.into_iter().chain(no_fault) {
        if let (true, Some(value)) = (detail.is_empty(), measured.value) {
            detail = value_text(value, measured.unit);
        }
        detail = format!("{detail}, {remark}");
    }
    let outcome = ExpectationOutcome {
        name: name(expected),
        verdict,
        detail,
        value: measured.value,
        unit: measured.unit,
        kind: if measured.unit == MeasureUnit::Share && expected.at_most.is_some() {
            OutcomeKind::ShareWithUpperBound
        } else {
            OutcomeKind::Other
        },
    };
    if expected.required || matches!(verdict, Verdict::Pass | Verdict::Invalid) {
        outcome
    } else {
        outcome.excused()
    }
}

/// Compares a value with its bounds. Returns the verdict and an optional remark.
fn compare(expected: &Expectation, measured: &MeasuredValue) -> (Verdict, Option<String>) {
    let measure = expected.measure;
    let limit = |amount: &Option<ExpectedAmount>| bound(measure, amount.as_ref()?);
    let (min, max) = (limit(&expected.at_least), limit(&expected.at_most));
    if let Some(requests) = measured.requests {
        return compare_availability(requests, min, max);
    }
    // An event that never happened is later than any bound.
    let verdict = |value: Option<u64>| {
        if max.is_some_and(|max| value.is_none_or(|value| value > max)) {
            verdict_if_above(measure)
        } else if min.is_some_and(|min| value.is_some_and(|value| value < min)) {
            verdict_if_below(measure)
        } else {
            Verdict::Pass
        }
    };
    let result = verdict(measured.value);
    match measured.outlier {
        Some((without_outlier, needed))
            if result != Verdict::Pass && verdict(Some(without_outlier)) == Verdict::Pass =>
        {
            let remark = format!("too few requests to evaluate this percentile: it needs {needed}");
            (Verdict::Invalid, Some(remark))
        }
        Some(_) | None => (result, None),
    }
}

/// Compares the share of requests that succeeded with its bounds, in millionths.
fn compare_availability(
    (ok, ended): (u64, u64),
    min: Option<u64>,
    max: Option<u64>,
) -> (Verdict, Option<String>) {
    let failed = min.map(|min| evaluate_share(ended - ok, ended, 1_000_000 - min));
    let succeeded = max.map(|max| evaluate_share(ok, ended, max));
    let mut outcome = (Verdict::Pass, None);
    for result in failed.into_iter().chain(succeeded) {
        match result {
            ShareResult::Met => {}
            ShareResult::Missed => return (Verdict::FailSlo, None),
            ShareResult::TooFew { needed } => {
                let remark =
                    format!("too few requests to evaluate this percentage: it needs {needed}");
                outcome = (Verdict::Invalid, Some(remark));
            }
        }
    }
    outcome
}

/// The outcome of a scenario's first expectation about a measure. `None` if the scenario has no such expectation, or if
/// the run ended before its first phase.
#[must_use]
pub fn find_outcome<'a>(
    run: &'a RunOutcome,
    scenario: &Scenario,
    measure: ScenarioMeasure,
    subject: Option<&str>,
) -> Option<&'a ExpectationOutcome> {
    let is_match = |one: &&Expectation| one.measure == measure && one.of.as_deref() == subject;
    let name = name(scenario.expect.iter().find(is_match)?);
    run.expectations.iter().find(|outcome| outcome.name == name)
}

/// The index of the expectation that an outcome belongs to, or `None` for the checks that every run has to pass.
#[must_use]
pub fn expectation_of(outcome: &ExpectationOutcome, scenario: &Scenario) -> Option<usize> {
    let mut expected = scenario.expect.iter();
    expected.position(|expected| name(expected) == outcome.name)
}

/// The bound that an outcome was compared with, in its unit. If there are two bounds, returns the upper one.
pub(crate) fn allowance(outcome: &ExpectationOutcome, scenario: &Scenario) -> Option<u64> {
    let Some(expected) = expectation_of(outcome, scenario).map(|at| &scenario.expect[at]) else {
        return phase_of(outcome, scenario).map(|at| scenario.phases[at].duration.0.as_ms());
    };
    let amount = expected.at_most.as_ref().or(expected.at_least.as_ref())?;
    bound(expected.measure, amount)
}

/// The name of an expectation in reports.
pub(crate) fn name(expected: &Expectation) -> String {
    let mut name = match expected.measure {
        ScenarioMeasure::Leaderless => "longest time without a leader",
        ScenarioMeasure::Converged => "converged after the last fault",
        ScenarioMeasure::Availability => "availability",
        ScenarioMeasure::Latency => "latency",
        ScenarioMeasure::Recovery => "recovery",
        ScenarioMeasure::FailedOutsideElections => "requests failed outside elections",
        ScenarioMeasure::LostWrites => "acknowledged writes lost",
        ScenarioMeasure::LostVolumes => "volumes lost",
        ScenarioMeasure::Repair => "repair",
        ScenarioMeasure::Replaced => "machines replaced",
        ScenarioMeasure::Machines => "machines",
        ScenarioMeasure::Voters => "voters",
        ScenarioMeasure::Elections => "elections",
        ScenarioMeasure::Crashes => "crashes of the orchestrator",
        ScenarioMeasure::Diagnosed => "the checker warns:",
        ScenarioMeasure::PodsMissing => "longest time with pods missing",
        ScenarioMeasure::WorkloadDown => "longest time without the needed pods",
        ScenarioMeasure::WorkersApart => "longest time with workers apart",
        ScenarioMeasure::FailedCalls => "failed calls",
    }
    .to_owned();
    if expected.measure == ScenarioMeasure::Latency {
        let percentile = expected.percentile_or_default().to_string();
        name = format!("p{} {name}", percentile.trim_end_matches('%'));
    }
    if let Some(of) = &expected.of {
        let joiner = match expected.measure {
            ScenarioMeasure::Diagnosed => " ",
            ScenarioMeasure::LostWrites => " by ",
            _ => " of ",
        };
        name.push_str(&format!("{joiner}{of}"));
    }
    if let Some(phase) = &expected.phase {
        name.push_str(&format!(" in \"{phase}\""));
    }
    let show = |amount: &ExpectedAmount| match amount {
        ExpectedAmount::Count(count) => count.to_string(),
        ExpectedAmount::Text(text) => text.clone(),
    };
    if let Some(min) = &expected.at_least {
        name.push_str(&format!(" >= {}", show(min)));
    }
    if let Some(max) = &expected.at_most {
        name.push_str(&format!(" <= {}", show(max)));
    }
    if !expected.required {
        name.push_str(" (not required)");
    }
    name
}

/// The verdict if a measure is above its upper bound.
fn verdict_if_above(measure: ScenarioMeasure) -> Verdict {
    match measure {
        ScenarioMeasure::LostWrites | ScenarioMeasure::LostVolumes | ScenarioMeasure::Replaced => {
            Verdict::FailSafety
        }
        ScenarioMeasure::Leaderless
        | ScenarioMeasure::Converged
        | ScenarioMeasure::Machines
        | ScenarioMeasure::Voters => Verdict::FailLiveness,
        ScenarioMeasure::Availability
        | ScenarioMeasure::Latency
        | ScenarioMeasure::Recovery
        | ScenarioMeasure::Repair
        | ScenarioMeasure::FailedOutsideElections
        | ScenarioMeasure::PodsMissing
        | ScenarioMeasure::WorkloadDown
        | ScenarioMeasure::WorkersApart
        | ScenarioMeasure::Diagnosed
        | ScenarioMeasure::Elections
        | ScenarioMeasure::Crashes
        | ScenarioMeasure::FailedCalls => Verdict::FailSlo,
    }
}

/// The verdict if a measure is below its lower bound.
fn verdict_if_below(measure: ScenarioMeasure) -> Verdict {
    match measure {
        // The faults were meant to cause these events, so without the events the run proves nothing.
        ScenarioMeasure::Elections | ScenarioMeasure::Crashes | ScenarioMeasure::FailedCalls => {
            Verdict::Invalid
        }
        other => verdict_if_above(other),
    }
}

/// A bound in the unit of its measure, or `None` if it is written in another unit, which validation reports.
pub(super) fn bound(measure: ScenarioMeasure, amount: &ExpectedAmount) -> Option<u64> {
    match (measure, amount) {
        (
            ScenarioMeasure::Leaderless
            | ScenarioMeasure::Converged
            | ScenarioMeasure::Latency
            | ScenarioMeasure::Recovery
            | ScenarioMeasure::Repair
            | ScenarioMeasure::WorkloadDown
            | ScenarioMeasure::WorkersApart
            | ScenarioMeasure::PodsMissing,
            _,
        ) => match amount {
            ExpectedAmount::Text(text) => Some(text.parse::<Duration>().ok()?.0.as_ms()),
            ExpectedAmount::Count(0) => Some(0),
            ExpectedAmount::Count(_) => None,
        },
        (ScenarioMeasure::Availability, ExpectedAmount::Text(text)) => {
            text.parse::<Percent>().ok().map(|percent| percent.0)
        }
        (
            ScenarioMeasure::FailedOutsideElections
            | ScenarioMeasure::LostWrites
            | ScenarioMeasure::LostVolumes
            | ScenarioMeasure::Replaced
            | ScenarioMeasure::Machines
            | ScenarioMeasure::Voters
            | ScenarioMeasure::Elections
            | ScenarioMeasure::Crashes
            | ScenarioMeasure::Diagnosed
            | ScenarioMeasure::FailedCalls,
            ExpectedAmount::Count(count),
        ) => Some(*count),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
