//! Runs a scenario that must pass.

use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::document;
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeMap;

/// Runs seeds 1 to `seeds`, and asserts that each run passes.
pub(crate) fn passing_runs<const N: usize>(
    scenario: &str,
    manifests: [(&str, Manifest); N],
    seeds: u64,
) -> Vec<RunOutcome> {
    let manifests = manifests.map(|(name, manifest)| (name.to_owned(), manifest));
    let scenario = document::read::<Scenario>(scenario.as_bytes(), &[]);
    let scenario = scenario.unwrap_or_else(|found| panic!("{found:#?}")).value;
    let prepared = PreparedScenario::new(scenario, &BTreeMap::from(manifests));
    let runs = (1..=seeds).map(|seed| {
        let run = prepared.run(seed);
        let expectations = &run.expectations;
        assert_eq!(run.verdict, Verdict::Pass, "seed {seed}: {expectations:#?}");
        run
    });
    runs.collect()
}
