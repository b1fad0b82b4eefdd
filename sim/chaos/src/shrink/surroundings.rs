//! What stands around the faults: expectations, clients, phases and settings.

use super::{FailingRun, FailureKind};
use crate::scenario::{Expectation, Orchestrator, Scenario, ScenarioMeasure};

fn changed(run: &FailingRun, change: impl FnOnce(&mut Scenario)) -> FailingRun {
    let mut next = run.clone();
    change(&mut next.scenario);
    next
}

/// The run without one thing that it may not need, for each such thing.
pub(super) fn without_one(run: &FailingRun, kind: &FailureKind) -> Vec<FailingRun> {
    let mut smaller = Vec::new();
    let scenario = &run.scenario;
    // A scenario expects something: here what every run has to keep.
    let needed = kind.expected(scenario);
    let needed = needed.or_else(|| scenario.expect.iter().find(is_lost_writes));
    if let Some(needed) = needed.filter(|_| scenario.expect.len() > 1) {
        let needed = vec![needed.clone()];
        smaller.push(changed(run, |scenario| scenario.expect = needed));
    }
    for (at, phase) in scenario.phases.iter().enumerate() {
        if !kind.judges(phase, scenario) {
            smaller.push(changed(run, |scenario| drop(scenario.phases.remove(at))));
        }
    }
    for at in 0..scenario.clients.len() {
        smaller.push(changed(run, |scenario| drop(scenario.clients.remove(at))));
    }
    if scenario.orchestrator != Orchestrator::default() {
        let usual = |scenario: &mut Scenario| scenario.orchestrator = Orchestrator::default();
        smaller.push(changed(run, usual));
    }
    if !scenario.round_trips.is_empty() {
        smaller.push(changed(run, |scenario| scenario.round_trips.clear()));
    }
    smaller
}

fn is_lost_writes(expected: &&Expectation) -> bool {
    expected.measure == ScenarioMeasure::LostWrites && expected.of.is_none()
}

/// The run without what only helped to cut it down: another first seed than 1, places of draws, and faults
/// that need not happen.
pub(super) fn without_marks(run: &FailingRun, _: &FailureKind) -> Vec<FailingRun> {
    let mut smaller = Vec::new();
    if run.scenario.first_seed != 1 {
        smaller.push(changed(run, |scenario| scenario.first_seed = 1));
    }
    for (phase, planned) in run.scenario.phases.iter().enumerate() {
        for (number, fault) in planned.faults.iter().enumerate() {
            let mark = |scenario: &mut Scenario, drawn_as: Option<String>| {
                let fault = &mut scenario.phases[phase].faults[number];
                (fault.drawn_as, fault.optional) = (drawn_as, false);
            };
            if fault.drawn_as.is_some() {
                smaller.push(changed(run, |scenario| mark(scenario, None)));
            }
            if fault.optional {
                let drawn_as = fault.drawn_as.clone();
                smaller.push(changed(run, |scenario| mark(scenario, drawn_as)));
            }
        }
    }
    smaller
}
