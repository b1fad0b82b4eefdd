//! The standard suite of a cluster on three clouds: it survives what it should, and no run takes longer
//! than it must.

use crate::started;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::suite::{SuiteFailure, suite};
use quorate_manifest::manifest;
use quorate_manifest::time::Span;
use std::collections::BTreeMap;
use std::sync::Arc;

const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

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
    let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
    let cluster = loaded.manifest.expect("the manifest is valid");
    let failures = suite(&Arc::new(cluster.clone()), "m").expect("the mesh has room");
    let is_selected = |failure: &&SuiteFailure| SIMULATED.contains(&&*failure.scenario.name);
    let selected: Vec<&SuiteFailure> = failures.iter().filter(is_selected).collect();
    assert_eq!(selected.len(), SIMULATED.len());
    let manifests = BTreeMap::from([("m".to_owned(), cluster)]);
    for failure in selected {
        let prepared = PreparedScenario::new(failure.scenario.clone(), &manifests);
        let run = started::run(&prepared, 1);
        let name = &failure.scenario.name;
        assert!(
            run.verdict.is_acceptable(),
            "{name}: {:#?}",
            run.expectations
        );
        // About six minutes of this time are spent building the cluster.
        assert!(
            run.simulated < Span::from_secs(1_500),
            "{name}: {}",
            run.simulated
        );
        let longest = run.recoveries.iter().map(|one| one.recovery).max();
        let in_time = longest.is_none_or(|longest| longest <= failure.demand.within);
        assert_eq!(
            in_time, failure.demand.must_survive,
            "{name}: {:?}",
            run.recoveries
        );
    }
}
