//! Reruns failures of a suite with another manifest.

use crate::campaign::{ScenarioSeeds, run_all, without_notes};
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::ScenarioRuns;
use quorate_chaos::run::PreparedScenario;
use quorate_manifest::manifest::Manifest;
use quorate_planning::advice::SuiteTrial;
use std::sync::Arc;

/// Returns, for each failure, whether the cluster survives it with all seeds.
pub(super) fn simulate_all(failures: &[(&PreparedScenario, &[u64])], jobs: usize) -> Vec<bool> {
    let scenarios = failures
        .iter()
        .map(|&(runner, seeds)| ScenarioSeeds { runner, seeds });
    let runs = run_all(&scenarios.collect::<Vec<_>>(), jobs, &without_notes);
    runs.iter()
        .map(|runs| runs.iter().all(RunOutcome::passes))
        .collect()
}

/// Returns two lists for one failure: the seeds of the runs that did not pass, and the seeds of all runs.
pub(super) fn seeds_of(runs: &ScenarioRuns) -> [Vec<u64>; 2] {
    [false, true].map(|include_passed| {
        let selected = runs
            .runs
            .iter()
            .filter(|run| include_passed || !run.passes());
        selected.map(|run| run.seed).collect()
    })
}

/// Returns whether the cluster of another manifest survives a failure with every seed that was run. Returns `None` if
/// that manifest's suite does not include the failure.
pub(crate) fn survives_with(
    manifest: &Arc<Manifest>,
    runs: &ScenarioRuns,
    jobs: usize,
) -> Option<bool> {
    let [failed_seeds, all] = seeds_of(runs);
    SuiteTrial::new(manifest, &all)
        .survives(&runs.scenario, &failed_seeds, &|it| simulate_all(it, jobs))
}
