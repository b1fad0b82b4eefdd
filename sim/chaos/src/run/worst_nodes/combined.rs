//! Combines the runs for several lost nodes into one outcome: the worst run, with the problems of all runs. Otherwise a
//! problem that the user has accepted in a baseline file would hide problems on other nodes.

use crate::outcome::{AffectedWorkload, ExpectationOutcome, MeasureUnit, RunOutcome, Verdict};
use crate::run::evaluate::expectation_of;
use crate::scenario::Scenario;
use std::cmp::Reverse;

/// Combines runs, each paired with the name of its lost node. Returns `None` if there are no runs.
pub(super) fn combine(
    mut runs: Vec<(&str, RunOutcome)>,
    scenario: &Scenario,
) -> Option<RunOutcome> {
    runs.sort_by_key(|(_, run)| Reverse((run.verdict, longest_outage(run, scenario))));
    let names: Vec<&str> = runs.iter().map(|(name, _)| *name).collect();
    let mut runs = runs.into_iter();
    let (_, mut worst) = runs.next()?;
    for (node, run) in runs {
        for outcome in run.expectations {
            add_expectation(&mut worst.expectations, outcome, node);
        }
        for workload in run.diagnosis.affected {
            add_workload(&mut worst.diagnosis.affected, workload);
        }
        worst.reached.extend(run.reached);
    }
    let name = "nodes lost in separate simulations, the worst first".to_owned();
    worst.parameters.push((name, names.join(", ")));
    Some(worst)
}

fn longest_outage(run: &RunOutcome, scenario: &Scenario) -> Option<u64> {
    let times = run.expectations.iter();
    let times = times.filter(|it| it.unit == MeasureUnit::Ms);
    let expected = times.filter(|it| expectation_of(it, scenario).is_some());
    expected.map(|it| severity(it).1).max()
}

/// A sort key that is greater for worse outcomes. An event that never happened counts as the latest.
fn severity(outcome: &ExpectationOutcome) -> (Verdict, u64) {
    let value = outcome.value.map(|value| match outcome.unit {
        MeasureUnit::Share => u64::MAX - value,
        MeasureUnit::Ms | MeasureUnit::Count | MeasureUnit::None => value,
    });
    (outcome.verdict, value.unwrap_or(u64::MAX))
}

fn add_expectation(
    merged: &mut Vec<ExpectationOutcome>,
    mut outcome: ExpectationOutcome,
    node: &str,
) {
    let detail = format!("{} (with the loss of {node})", outcome.detail);
    detail.trim_start().clone_into(&mut outcome.detail);
    match merged.iter_mut().find(|it| it.name == outcome.name) {
        Some(old) if severity(&outcome) > severity(old) => *old = outcome,
        Some(_) => {}
        None => merged.push(outcome),
    }
}

fn add_workload(merged: &mut Vec<AffectedWorkload>, workload: AffectedWorkload) {
    match merged.binary_search_by(|it| it.name.cmp(&workload.name)) {
        Ok(at) => {
            merged[at].down_ms = merged[at].down_ms.max(workload.down_ms);
            merged[at].recovers &= workload.recovers;
        }
        Err(at) => merged.insert(at, workload),
    }
}
