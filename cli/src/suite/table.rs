//! Compares the runs of standard suites with their manifests' failure tables, which predict outcomes by calculation.

use crate::scenario_world::RunnableScenario;
use quorate_chaos::outcome::RunOutcome;
use quorate_planning::suite_check::SuiteCheck;
use std::collections::BTreeMap;

/// Adds the predictions of the failure tables to the runs of each scenario.
pub(crate) fn compare_with_tables<'a, Runs: IntoIterator<Item = &'a mut RunOutcome>>(
    simulated: impl IntoIterator<Item = (&'a RunnableScenario, Runs)>,
) {
    let mut tables = BTreeMap::new();
    for (scenario, runs) in simulated {
        let Some((manifest, demand)) = scenario.cluster.as_ref().zip(scenario.demand) else {
            continue;
        };
        for run in runs
            .into_iter()
            .filter(|run| run.diagnosis.aftermath.is_some())
        {
            let entry = tables.entry(scenario.manifest_hash);
            let table = entry.or_insert_with(|| SuiteCheck::of(manifest).expect("it has a suite"));
            table.compare(run, demand);
        }
    }
}
