//! The problems of a failed run, under names that stay the same from one commit to the next.

use quorate_chaos::outcome::{ExpectationOutcome, MeasureUnit, OutcomeKind, RunOutcome, Verdict};
use quorate_chaos::results::ScenarioRuns;
use quorate_chaos::shrink::without_bound;
use quorate_impact::{GateFinding, Harm};
use quorate_manifest::units::Percent;
use std::cmp::Reverse;

/// An outage can be measured from this long after the start of its phase.
const ONSET_MS: u64 = 15_000;

pub(super) fn workload_subject(name: &str) -> String {
    format!("workload {name}")
}

/// Each workload that is down, each budget that blocks a drain, and each missed expectation. Empty for a
/// run that passed, and for one that no baseline may accept. `prefix` tells the manifests of a campaign apart.
pub(super) fn of_run(suite: &ScenarioRuns, run: &RunOutcome, prefix: &str) -> Vec<GateFinding> {
    if suite.is_search || !matches!(run.verdict, Verdict::FailSlo | Verdict::FailLiveness) {
        return Vec::new();
    }
    let diagnosis = &run.diagnosis;
    // Any change can move a pod to another zone, so its outage is the same finding in each of them.
    let moves = suite.demand.is_some()
        && suite.scenario.starts_with("zone-")
        && !diagnosis.affected.is_empty();
    let failure = format!("{prefix}{}", if moves { "zone" } else { &suite.scenario });
    let workloads = diagnosis.affected.iter().map(|it| {
        let harm = if it.recovers {
            seconds(it.down_ms)
        } else {
            Harm::Never
        };
        (workload_subject(&it.name), harm)
    });
    let budgets = diagnosis.blocking_budgets.iter();
    let budgets = budgets.map(|name| (format!("PodDisruptionBudget {name}"), Harm::Never));
    let missed = run
        .expectations
        .iter()
        .filter(|it| !it.verdict.is_acceptable());
    let timed_out = missed.clone().filter(|it| it.kind == OutcomeKind::TimedOut);
    let watched_ms = timed_out.filter_map(|it| it.value).min();
    let all = workloads
        .chain(budgets)
        .chain(missed.map(|it| of_expectation(it, watched_ms)));
    all.map(|(subject, harm)| GateFinding {
        subject,
        failure: failure.clone(),
        harm,
    })
    .collect()
}

/// `watched_ms` is the length of a phase that timed out. An outage that fills it has no known end.
fn of_expectation(missed: &ExpectationOutcome, watched_ms: Option<u64>) -> (String, Harm) {
    let name = without_bound(&missed.name);
    match (missed.unit, missed.value) {
        (MeasureUnit::Ms, Some(ms)) if watched_ms.is_none_or(|it| ms + ONSET_MS < it) => {
            (name.to_owned(), seconds(ms))
        }
        (MeasureUnit::Share, Some(share)) if missed.kind != OutcomeKind::ShareWithUpperBound => {
            (name.to_owned(), Harm::Availability(Reverse(Percent(share))))
        }
        (MeasureUnit::Count, Some(count)) => (format!("{name}: {count}"), Harm::Never),
        _ => (name.to_owned(), Harm::Never),
    }
}

fn seconds(ms: u64) -> Harm {
    Harm::Seconds(ms.div_ceil(1_000))
}
