//! Shrinks a scenario's expectations, clients, phases and settings.

use super::{FailingRun, FailureKind};
use crate::scenario::{Expectation, Orchestrator, Scenario, ScenarioMeasure};

fn edited(run: &FailingRun, change: impl FnOnce(&mut Scenario)) -> FailingRun {
    let mut next = run.clone();
    change(&mut next.scenario);
    next
}

/// Returns candidates that each omit one thing that the failure may not need.
pub(super) fn without_one(run: &FailingRun, kind: &FailureKind) -> Vec<FailingRun> {
    let mut candidates = Vec::new();
    let scenario = &run.scenario;
    // A scenario needs an expectation. If an invariant failed, keep `lost-writes`, which every run must pass.
    let kept_expectation = kind.find_expectation(scenario);
    let kept_expectation = kept_expectation.or_else(|| scenario.expect.iter().find(is_lost_writes));
    if let Some(kept_expectation) = kept_expectation.filter(|_| scenario.expect.len() > 1) {
        let kept_expectation = vec![kept_expectation.clone()];
        candidates.push(edited(run, |scenario| scenario.expect = kept_expectation));
    }
    for (at, phase) in scenario.phases.iter().enumerate() {
        if !kind.depends_on_length(phase, scenario) {
            candidates.push(edited(run, |scenario| drop(scenario.phases.remove(at))));
        }
    }
    for at in 0..scenario.clients.len() {
        candidates.push(edited(run, |scenario| drop(scenario.clients.remove(at))));
    }
    if scenario.orchestrator != Orchestrator::default() {
        let reset = |scenario: &mut Scenario| scenario.orchestrator = Orchestrator::default();
        candidates.push(edited(run, reset));
    }
    if !scenario.round_trips.is_empty() {
        candidates.push(edited(run, |scenario| scenario.round_trips.clear()));
    }
    candidates
}

fn is_lost_writes(expected: &&Expectation) -> bool {
    expected.measure == ScenarioMeasure::LostWrites && expected.of.is_none()
}

/// Returns candidates that each remove one setting that only helped to reproduce the failure: a first seed other than
/// 1, a fault's pinned random stream (`drawn_as`), or its `optional` flag.
pub(super) fn without_shrink_aids(run: &FailingRun, _: &FailureKind) -> Vec<FailingRun> {
    let mut candidates = Vec::new();
    if run.scenario.first_seed != 1 {
        candidates.push(edited(run, |scenario| scenario.first_seed = 1));
    }
    for (phase, planned) in run.scenario.phases.iter().enumerate() {
        for (number, fault) in planned.faults.iter().enumerate() {
            let reset = |scenario: &mut Scenario, drawn_as: Option<String>| {
                let fault = &mut scenario.phases[phase].faults[number];
                (fault.drawn_as, fault.optional) = (drawn_as, false);
            };
            if fault.drawn_as.is_some() {
                candidates.push(edited(run, |scenario| reset(scenario, None)));
            }
            if fault.optional {
                let drawn_as = fault.drawn_as.clone();
                candidates.push(edited(run, |scenario| reset(scenario, drawn_as)));
            }
        }
    }
    candidates
}
