//! The search finds nothing in a cluster on three clouds, and its runs reach rare states.

use quorate_engine::manifest;
use quorate_sim::run::PreparedScenario;
use quorate_sim::swarm::{SwarmBlock, SwarmCorpus, SwarmWorld};
use std::collections::BTreeSet;
use std::sync::Arc;

const THREE_CLOUDS: &str = include_str!("../../../scenarios/manifests/three-clouds.yaml");

/// Blocks of the search, and the runs of each that are made here.
const BLOCKS: u64 = 4;
const RUNS: u64 = 4;

#[test]
fn cluster_on_three_clouds_recovers_from_random_faults() {
    let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
    let cluster = Arc::new(loaded.manifest.expect("the manifest is valid"));
    let mut reached = BTreeSet::new();
    for number in 0..BLOCKS {
        let mut block = SwarmBlock::new(number, &SwarmCorpus::default());
        let world = SwarmWorld::new(&cluster, "m", block.world()).expect("the mesh has room");
        let manifests = world.manifests();
        let mut started = None;
        for _ in 0..RUNS {
            let (_, seed) = block.next_run();
            let prepared = PreparedScenario::new(world.scenario(&seed), &manifests);
            let start = started.get_or_insert_with(|| prepared.start(block.world()));
            let run = prepared.run_in(start.clone());
            assert!(
                run.verdict.is_acceptable(),
                "{seed}: {:#?}\n{:#?}",
                run.expectations,
                prepared.scenario().phases
            );
            block.learn(&seed, &run.reached);
            reached.extend(run.reached);
        }
    }
    assert!(reached.len() > 3, "{reached:?}");
}
