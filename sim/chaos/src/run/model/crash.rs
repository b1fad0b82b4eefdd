//! Crashes an orchestrator that is building a cluster, just before or after a journal entry becomes durable.

use super::ModelRun;
use super::build::build_limit;
use crate::run::timeline::target_rng;
use crate::scenario::{Scenario, ScenarioStart};
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use quorate_world::fault::{Fault, FaultVerb};
use quorate_world::world::CrashPoint;

/// The crash that is set up before the orchestrator starts. All other crashes happen at their scheduled times.
fn planned_crash(scenario: &Scenario) -> Option<&Fault> {
    let mut faults = scenario.phases.iter().flat_map(|phase| &phase.faults);
    let crash = faults.find(|fault| {
        let is_crash = fault.verb == FaultVerb::OrchestratorCrash;
        is_crash && fault.every.is_none() && fault.when.is_none()
    });
    crash.filter(|_| scenario.start == ScenarioStart::Empty)
}

/// Whether a fault of the scenario is its planned crash.
pub(super) fn is_planned_crash(scenario: &Scenario, fault: &Fault) -> bool {
    planned_crash(scenario).is_some_and(|planned| std::ptr::eq(planned, fault))
}

impl ModelRun<'_> {
    /// Schedules the crash. If the scenario names no journal entry, the seed picks the entry and whether the crash
    /// comes before or after it is durable, so two seeds for each entry cover all crash points.
    pub(super) fn plan_crash(&mut self) {
        let prepared = self.prepared;
        let Some(crash) = planned_crash(&prepared.scenario) else {
            return;
        };
        let durable = self.seed.is_multiple_of(2);
        let entry = crash.entry.unwrap_or_else(|| {
            let entries = self.entries_without_crash().max(1);
            ((self.seed.saturating_sub(1) / 2) % u64::from(entries)) as u32 + 1
        });
        let when = if durable { "after" } else { "before" };
        self.parameters.push((
            "crash".to_owned(),
            format!("{when} entry {entry} is durable"),
        ));
        self.world.crash_at(CrashPoint { entry, durable });
    }

    /// The length of the journal without a crash, under the faults that start with the run.
    fn entries_without_crash(&self) -> u32 {
        let mut dry_run = self.prepared.start.new_world(self.seed);
        let faults = &self.prepared.scenario.phases[0].faults;
        for (number, fault) in faults.iter().enumerate() {
            let is_crash = fault.verb == FaultVerb::OrchestratorCrash;
            if !is_crash && fault.at.0 == Span::ZERO && fault.when.is_none() {
                let mut rng = target_rng(Seed(self.seed), &fault.draw_position(0, number), 0);
                // Ignore a fault that finds no target: the real run reports it.
                let _ = dry_run.start_fault(fault, &mut rng);
            }
        }
        dry_run.start_orchestrator();
        let limit = dry_run.now() + build_limit(&self.prepared.manifest);
        dry_run.run_until(limit, |world| world.converged_at().is_some());
        dry_run.journal().len() as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn first_crash_without_interval_or_condition_is_planned() {
        let crashes = [
            json!({"do": "orchestrator.crash", "every": "90s"}),
            json!({"do": "orchestrator.crash", "when": "changing"}),
            json!({"do": "orchestrator.crash", "entry": 5}),
            json!({"do": "orchestrator.crash", "at": "30s"}),
        ];
        let planned = |start: &str| -> Vec<bool> {
            let scenario: Scenario = serde_json::from_value(json!({
                "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s", "manifest": "m",
                "start": start, "phases": [{"name": "p", "for": "1m", "faults": crashes}], "expect": [],
            }))
            .expect("a scenario");
            let faults = scenario.phases[0].faults.iter();
            faults
                .map(|fault| is_planned_crash(&scenario, fault))
                .collect()
        };
        assert_eq!(planned("empty"), [false, false, true, false]);
        assert_eq!(planned("built"), [false; 4]);
    }
}
