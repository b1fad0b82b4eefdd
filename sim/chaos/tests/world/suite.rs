//! The standard suite of a cluster on three clouds: it survives what it should, and no run takes longer
//! than it must.

use crate::inputs::{THREE_CLOUDS, load_manifest, prepare};
use crate::started;
use quorate_chaos::suite::{SuiteFailure, suite};
use quorate_manifest::time::Span;
use std::sync::Arc;

/// One failure of each course and kind.
const SIMULATED: [&str; 8] = [
    "provider-aws",
    "names-cf",
    "node-workers-htz",
    "leader-killed",
    "leader-deaf",
    "no-stock-htz",
    "orchestrator-killed",
    "control-plane-replaced",
];

#[test]
fn cluster_on_three_clouds_survives_what_its_objectives_require() {
    let cluster = load_manifest(THREE_CLOUDS);
    let failures = suite(&Arc::new(cluster.clone()), "m").expect("the mesh has room");
    let is_selected = |failure: &&SuiteFailure| SIMULATED.contains(&&*failure.scenario.name);
    let selected: Vec<&SuiteFailure> = failures.iter().filter(is_selected).collect();
    assert_eq!(selected.len(), SIMULATED.len());
    for failure in selected {
        let prepared = prepare(failure.scenario.clone(), cluster.clone());
        let run = started::run(&prepared, 1);
        let name = &failure.scenario.name;
        let (expectations, simulated) = (&run.expectations, run.simulated);
        assert!(run.verdict.is_acceptable(), "{name}: {expectations:#?}");
        // About six minutes of this time are spent building the cluster.
        assert!(simulated < Span::from_secs(1_500), "{name}: {simulated}");
        let longest = run.recoveries.iter().map(|one| one.recovery).max();
        let in_time = longest.is_none_or(|longest| longest <= failure.demand.within);
        assert_eq!(
            in_time, failure.demand.must_survive,
            "{name}: {:?}",
            run.recoveries
        );
    }
}
