//! Plays failures of a suite again with another manifest.

use crate::campaign::{ScenarioSeeds, run_all, without_notes};
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::ScenarioRuns;
use quorate_chaos::run::PreparedScenario;
use quorate_manifest::manifest::Manifest;
use quorate_planning::advice::SuiteTrial;
use std::sync::Arc;

/// Whether each failure holds with all its seeds.
pub(super) fn play(failures: &[(&PreparedScenario, &[u64])], jobs: usize) -> Vec<bool> {
    let scenarios = failures
        .iter()
        .map(|&(runner, seeds)| ScenarioSeeds { runner, seeds });
    let runs = run_all(&scenarios.collect::<Vec<_>>(), jobs, &without_notes);
    runs.iter()
        .map(|runs| runs.iter().all(RunOutcome::holds))
        .collect()
}

/// The seeds of a failure's runs: those that do not hold, and all.
pub(super) fn seeds_of(runs: &ScenarioRuns) -> [Vec<u64>; 2] {
    [false, true].map(|all| {
        let meant = runs.runs.iter().filter(|run| all || !run.holds());
        meant.map(|run| run.seed).collect()
    })
}

/// Whether a failure holds with another manifest, for every seed that was run. None if that one's suite does
/// not have it.
pub(crate) fn holds_with(
    manifest: &Arc<Manifest>,
    runs: &ScenarioRuns,
    jobs: usize,
) -> Option<bool> {
    let [failed, all] = seeds_of(runs);
    SuiteTrial::of(manifest, &all).holds(&runs.scenario, &failed, &|it| play(it, jobs))
}
