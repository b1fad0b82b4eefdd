//! The findings of a failed run, named stably across commits so that a baseline (a file of accepted findings) matches.

use quorate_chaos::outcome::{ExpectationOutcome, MeasureUnit, OutcomeKind, RunOutcome, Verdict};
use quorate_chaos::results::ScenarioRuns;
use quorate_chaos::shrink::without_bound;
use quorate_impact::{GateFinding, Recovery};
use quorate_manifest::units::Percent;
use std::cmp::Reverse;

/// The longest expected delay between the start of a phase and the first measurement of its outage.
const ONSET_MS: u64 = 15_000;

pub(super) fn workload_subject(name: &str) -> String {
    format!("workload {name}")
}

/// Returns a finding for each workload that is down, PodDisruptionBudget that blocks a drain, and missed expectation.
/// Empty if the run passed, or if no baseline may accept it. `prefix` distinguishes the manifests of a campaign.
pub(super) fn run_findings(
    suite: &ScenarioRuns,
    run: &RunOutcome,
    prefix: &str,
) -> Vec<GateFinding> {
    if suite.is_search || !matches!(run.verdict, Verdict::FailSlo | Verdict::FailLiveness) {
        return Vec::new();
    }
    let diagnosis = &run.diagnosis;
    // Any change can move a pod to another zone, so its outage is the same finding in every zone.
    let is_any_zone = suite.demand.is_some()
        && suite.scenario.starts_with("zone-")
        && !diagnosis.affected.is_empty();
    let failure = format!(
        "{prefix}{}",
        if is_any_zone { "zone" } else { &suite.scenario }
    );
    let workloads = diagnosis.affected.iter().map(|it| {
        let recovery = if it.recovers {
            seconds(it.down_ms)
        } else {
            Recovery::Never
        };
        (workload_subject(&it.name), recovery)
    });
    let budgets = diagnosis.blocking_budgets.iter();
    let budgets = budgets.map(|name| (format!("PodDisruptionBudget {name}"), Recovery::Never));
    let missed = run
        .expectations
        .iter()
        .filter(|it| !it.verdict.is_acceptable());
    let timed_out = missed.clone().filter(|it| it.kind == OutcomeKind::TimedOut);
    let timeout_ms = timed_out.filter_map(|it| it.value).min();
    let findings = workloads
        .chain(budgets)
        .chain(missed.map(|it| expectation_finding(it, timeout_ms)));
    findings
        .map(|(subject, recovery)| GateFinding {
            subject,
            failure: failure.clone(),
            recovery,
        })
        .collect()
}

/// Returns the subject and the recovery of a missed expectation.
///
/// `timeout_ms` is the length of a phase that timed out. An outage that lasts the whole phase has no known end.
fn expectation_finding(missed: &ExpectationOutcome, timeout_ms: Option<u64>) -> (String, Recovery) {
    let name = without_bound(&missed.name);
    match (missed.unit, missed.value) {
        (MeasureUnit::Ms, Some(ms)) if timeout_ms.is_none_or(|it| ms + ONSET_MS < it) => {
            (name.to_owned(), seconds(ms))
        }
        (MeasureUnit::Share, Some(share)) if missed.kind != OutcomeKind::ShareWithUpperBound => (
            name.to_owned(),
            Recovery::Availability(Reverse(Percent(share))),
        ),
        (MeasureUnit::Count, Some(count)) => (format!("{name}: {count}"), Recovery::Never),
        _ => (name.to_owned(), Recovery::Never),
    }
}

fn seconds(ms: u64) -> Recovery {
    Recovery::Seconds(ms.div_ceil(1_000))
}
