//! Runs a scenario that must pass, and examines its outcome.

use crate::inputs::read_scenario;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::run::PreparedScenario;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Time;
use std::collections::BTreeMap;

/// Runs seeds 1 to `seeds`, and asserts that each run passes.
pub(crate) fn passing_runs<const N: usize>(
    scenario: &str,
    manifests: [(&str, Manifest); N],
    seeds: u64,
) -> Vec<RunOutcome> {
    let manifests = manifests.map(|(name, manifest)| (name.to_owned(), manifest));
    let prepared = PreparedScenario::new(read_scenario(scenario), &BTreeMap::from(manifests));
    let runs = (1..=seeds).map(|seed| {
        let run = prepared.run(seed);
        let expectations = &run.expectations;
        assert_eq!(run.verdict, Verdict::Pass, "seed {seed}: {expectations:#?}");
        run
    });
    runs.collect()
}

/// Runs seed 1 of a scenario whose manifest is named `m`, and asserts that the run passes.
pub(crate) fn passing_run(scenario: &str, manifest: Manifest) -> RunOutcome {
    passing_runs(scenario, [("m", manifest)], 1).swap_remove(0)
}

/// Returns the number of timeline entries that contain `text`.
pub(crate) fn count(run: &RunOutcome, text: &str) -> usize {
    run.notes.iter().filter(|it| it.text.contains(text)).count()
}

/// Returns the time of the first timeline entry that contains `text`.
pub(crate) fn time_of(run: &RunOutcome, text: &str) -> Option<Time> {
    let note = run.notes.iter().find(|it| it.text.contains(text))?;
    Some(note.at)
}
