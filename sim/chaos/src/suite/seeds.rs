//! Chooses how many seeds a failure gets by default: one, and more as long as another seed may change the result.
//!
//! The choice depends only on the outcomes of earlier seeds, so it is independent of threads and shards.

use crate::outcome::{ExpectationOutcome, MeasureUnit, RunOutcome};
use crate::run::{allowance, expectation_of};
use crate::scenario::Scenario;
use quorate_world::fault::TargetPick;
use std::collections::BTreeMap;
use std::ops::Range;

/// 100% of the requests, in millionths.
const WHOLE: u64 = 1_000_000;

/// Returns the seeds to run after `runs`, up to the scenario's `seeds`. The range is empty if `runs` are enough.
#[must_use]
pub fn next_seeds(scenario: &Scenario, runs: &[RunOutcome]) -> Range<u64> {
    let total = match runs.len() {
        0 => 1,
        1 if is_noticed(scenario, &runs[0]) && !replaces_machines(scenario) => 2,
        count if is_undecided(scenario, runs) => 2 * count,
        count => count,
    };
    let counts = [runs.len(), total.min(scenario.seeds as usize)];
    let [from, to] = counts.map(|count| scenario.first_seed + count as u64);
    from..to
}

/// Whether a request failed or something was down. A second run shows how much that varies.
fn is_noticed(scenario: &Scenario, run: &RunOutcome) -> bool {
    let measured = run.expectations.iter();
    let mut measured = measured.filter(|it| expectation_of(it, scenario).is_some());
    run.clients.iter().any(|it| it.failed > 0)
        || measured.any(|it| it.unit == MeasureUnit::Ms && it.value != Some(0))
}

/// Whether many machines are replaced. Such a run is slow, and already repeats the same steps for each machine.
fn replaces_machines(scenario: &Scenario) -> bool {
    let mut changes = scenario.phases.iter().flat_map(|phase| &phase.changes);
    changes.any(|it| !it.replace.is_empty() || it.leave.is_some())
}

/// Whether more seeds may change the result.
fn is_undecided(scenario: &Scenario, runs: &[RunOutcome]) -> bool {
    let mut outcomes = BTreeMap::<&str, Vec<&ExpectationOutcome>>::new();
    for outcome in runs.iter().flat_map(|run| &run.expectations) {
        outcomes.entry(&outcome.name).or_default().push(outcome);
    }
    // Once an optional expectation is missed, only required expectations matter: the failure is already known not to be
    // survived, and baseline files omit optional expectations.
    let is_excused = outcomes.values().flatten().any(|it| it.is_excused());
    let matters = |outcome: &ExpectationOutcome| {
        !is_excused
            || expectation_of(outcome, scenario).is_none_or(|at| scenario.expect[at].required)
    };
    outcomes.retain(|_, group| matters(group[0]));
    picks_random_nodes(scenario)
        || runs.iter().any(|run| problems(run) != problems(&runs[0]))
        || outcomes
            .values()
            .any(|group| is_near_bound(scenario, group))
        || (!is_excused && has_unseen_risk(runs))
}

/// Whether each seed hits different, random nodes instead of those whose loss is predicted to be worst.
fn picks_random_nodes(scenario: &Scenario) -> bool {
    let faults = scenario.phases.iter().flat_map(|phase| &phase.faults);
    let mut targets = faults.filter_map(|fault| fault.target.as_ref());
    !scenario.worst_nodes && targets.any(|it| it.pick == TargetPick::One)
}

/// The names of the expectations and workloads that make a run fail.
fn problems(run: &RunOutcome) -> Vec<&String> {
    let missed = run.expectations.iter();
    let missed = missed.filter(|it| !it.verdict.is_acceptable());
    let workloads = run.diagnosis.affected.iter().map(|it| &it.name);
    missed.map(|it| &it.name).chain(workloads).collect()
}

/// Whether an expectation that all runs meet would be missed by a slightly worse run: one that exceeds the worst value
/// by twice the spread of these runs, or by 50%.
fn is_near_bound(scenario: &Scenario, outcomes: &[&ExpectationOutcome]) -> bool {
    let first = outcomes[0];
    let badness = |value: u64| match first.unit {
        MeasureUnit::Share => WHOLE.saturating_sub(value),
        MeasureUnit::Ms | MeasureUnit::Count | MeasureUnit::None => value,
    };
    let badness_values = || outcomes.iter().filter_map(|it| it.value).map(badness);
    let allowed = allowance(first, scenario).map(badness);
    let (Some(best), Some(worst), Some(allowed)) =
        (badness_values().min(), badness_values().max(), allowed)
    else {
        return false;
    };
    // The 50% margin does not apply to the length of a phase, which is mostly a fixed observation time.
    let is_measured = expectation_of(first, scenario).is_some();
    let margin = (2 * (worst - best)).max(if is_measured { worst / 2 } else { 0 });
    outcomes.iter().all(|it| it.verdict.is_acceptable()) && worst + margin > allowed
}

/// Whether a workload that no run has seen down may be down with another placement of its pods.
fn has_unseen_risk(runs: &[RunOutcome]) -> bool {
    let affected = || runs.iter().flat_map(|run| &run.diagnosis.affected);
    let mut risks = runs.iter().flat_map(|run| &run.diagnosis.at_risk);
    risks.any(|name| affected().all(|it| it.name != *name))
}

#[cfg(test)]
mod tests;
