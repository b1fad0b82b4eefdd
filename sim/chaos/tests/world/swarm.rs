//! The search finds no failure in a cluster on three clouds, and its runs reach rare states.

use crate::data;
use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::passing::time_of;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::swarm::{SwarmBlock, SwarmCorpus, SwarmSeed, SwarmWorld};
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of blocks to search, and the number of runs to simulate in each.
const BLOCKS: u64 = 8;
const RUNS: u64 = 4;

#[test]
fn cluster_on_three_clouds_recovers_from_random_faults() {
    let cluster = Arc::new(load_manifest(THREE_CLOUDS));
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

#[test]
fn runs_that_once_failed_pass() {
    let cluster = Arc::new(load_manifest(THREE_CLOUDS));
    for (seed, what) in [
        (
            "1000000021.324.327",
            "a worker is lost while others are replaced",
        ),
        (
            "1000000087.1380.1385",
            "a control plane is made again without a quorum",
        ),
        (
            "1000000489.7814.7821",
            "a learner is added after its request has timed out",
        ),
        (
            "2000000317.5057.5069",
            "the machine of a learner is made again before it starts",
        ),
    ] {
        assert_passes(&cluster, seed, what);
    }
}

#[test]
fn runs_with_volumes_that_once_failed_pass() {
    let ceph = Arc::new(data::cluster(&[]));
    for (seed, what) in [
        (
            "3000000007.97.105",
            "a deleted worker is still listed after a crash",
        ),
        (
            "3000000008.115",
            "an old worker is lost while its pool is replaced",
        ),
        (
            "17.262",
            "machines are restarted while another one joins the mesh",
        ),
        (
            "2000000581.9283.9288",
            "the search takes no majority while members are replaced",
        ),
    ] {
        assert_passes(&ceph, seed, what);
    }
    let longhorn = Arc::new(data::cluster(&[data::LONGHORN]));
    let what = "the only good copies are on a cordoned node";
    assert_passes(&longhorn, "3000000023.355", what);
    let local = Arc::new(data::cluster(&data::LOCAL));
    let what = "a successor joins before the node of its name is deleted";
    assert_passes(&local, "1000000012.181.185.189", what);
}

fn assert_passes(cluster: &Arc<Manifest>, seed: &str, what: &str) {
    let seed: SwarmSeed = seed.parse().expect("a seed");
    let world = SwarmWorld::new(cluster, "m", seed.world).expect("the mesh has room");
    let run = PreparedScenario::new(world.scenario(&seed), &world.manifests()).run(seed.world);
    let expectations = &run.expectations;
    assert!(run.verdict.is_acceptable(), "{what}: {expectations:#?}");
}

#[test]
fn new_cas_are_due_during_the_fault_phase() {
    let cluster = Arc::new(load_manifest(THREE_CLOUDS));
    let number = 2_000_000_005;
    let world = SwarmWorld::new(&cluster, "m", number).expect("the mesh has room");
    let mut scenarios =
        (1..200).map(|at| world.scenario(&format!("{number}.{at}").parse().unwrap()));
    let found = scenarios.find(|scenario| {
        let changes = scenario.phases[0].changes.as_slice();
        matches!(changes, [one] if one.apply.as_deref() == Some("new certificate authorities"))
    });
    let scenario = found.expect("some run replaces them");
    let lasts = scenario.phases[0].duration.0;
    let run = PreparedScenario::new(scenario, &world.manifests()).run(number);
    let first = time_of(&run, "-authorities");
    assert!(first.is_some_and(|at| at.0 < lasts.0), "{first:?}");
}
