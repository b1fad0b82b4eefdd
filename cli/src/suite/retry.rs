//! Plays a failure of a suite again with another manifest.

use crate::campaign::{ScenarioSeeds, run_all, without_notes};
use quorate_engine::manifest::Manifest;
use quorate_sim::report::ScenarioRuns;
use quorate_sim::run::PreparedScenario;
use quorate_sim::suite::suite;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Failing runs that are repeated first: most changes do not help, and one run shows it.
const FIRST_SEEDS: usize = 2;

/// Whether a failure holds with another manifest, for every seed that was run. None if that one's suite does
/// not have it.
pub(crate) fn holds_with(
    manifest: &Arc<Manifest>,
    runs: &ScenarioRuns,
    jobs: usize,
) -> Option<bool> {
    let failures = suite(manifest, &runs.file).unwrap_or_default();
    let mut failures = failures.into_iter();
    let same = failures.find(|failure| failure.scenario.name == runs.scenario)?;
    let manifests = BTreeMap::from([(runs.file.clone(), Manifest::clone(manifest))]);
    let ready = PreparedScenario::new(same.scenario, &manifests);
    let holds = |seeds: &[u64]| {
        let runner = &ready;
        let runs = run_all(&[ScenarioSeeds { runner, seeds }], jobs, &without_notes);
        let mut runs = runs.iter().flatten();
        runs.all(|run| run.holds())
    };
    let seeds = |failed: bool| {
        let runs = runs.runs.iter();
        let runs = runs.filter(move |run| run.holds() != failed);
        runs.map(|run| run.seed).collect::<Vec<u64>>()
    };
    let failed = seeds(true);
    let (first, others) = failed.split_at(failed.len().min(FIRST_SEEDS));
    Some(holds(first) && holds(others) && holds(&seeds(false)))
}
