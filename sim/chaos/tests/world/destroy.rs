//! Destroying a cluster removes all resources at every provider, while their APIs throttle, fail and lose responses,
//! and while the orchestrator crashes at any journal entry. This applies to complete and to partly built clusters.
//! Afterwards the cluster can be built again.

use crate::api_faults::{self, fork_before};
use crate::worlds::{LIMIT, has_exited};
use quorate_manifest::time::Time;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::seam::EngineExit;
use quorate_world::world::{AppliedFault, CrashPoint, SimWorld};
use std::collections::BTreeSet;

/// The maximum number of attempts to destroy a cluster.
const MAX_ATTEMPTS: u32 = 6;

fn run_to_end(world: &mut SimWorld) {
    world.run_until(LIMIT, has_exited);
}

/// Returns a world in which the orchestrator starts to build a cluster.
fn started_world(seed: u64) -> SimWorld {
    let mut world = api_faults::world(seed, Mode::Apply);
    world.start_orchestrator();
    world
}

/// Returns a world with a complete cluster.
fn built(seed: u64) -> SimWorld {
    let mut world = started_world(seed);
    run_to_end(&mut world);
    let exit = world.engine_exit();
    assert_eq!(exit, Some(&EngineExit::Converged), "seed {seed}");
    world
}

/// Starts the API faults, and then an orchestrator that destroys the cluster.
fn start_destruction(world: &mut SimWorld, seed: u64) -> Vec<AppliedFault> {
    let faults = api_faults::begin(world, seed, "destroy");
    world.set_mode(Mode::Destroy);
    world.start_orchestrator();
    faults
}

/// Repeats the destruction until it is complete. `run` advances the world until the orchestrator exits.
fn complete_destruction(world: &mut SimWorld, mut run: impl FnMut(&mut SimWorld)) {
    run(world);
    for _ in 1..MAX_ATTEMPTS {
        if !matches!(world.engine_exit(), Some(EngineExit::Incomplete(_))) {
            return;
        }
        world.start_orchestrator();
        run(world);
    }
}

fn destroy(world: &mut SimWorld, seed: u64) {
    let faults = start_destruction(world, seed);
    complete_destruction(world, run_to_end);
    api_faults::end(world, faults);
}

/// Checks that no resource is left, and that the journal says so.
fn assert_destroyed(world: &SimWorld, of: &str) {
    assert_eq!(world.engine_exit(), Some(&EngineExit::Converged), "{of}");
    let left: Vec<_> = world.cloud().owned().collect();
    assert!(left.is_empty(), "{of}: {left:#?}");
    assert_eq!(world.monitor().violations(), [], "{of}");
    let last = world.journal().last();
    assert_eq!(last, Some(&JournalEntry::Destroyed), "{of}");
    let state = JournalState::replay(world.journal());
    assert!(state.prepared.is_empty() && state.peers.is_empty(), "{of}");
}

#[test]
fn destroy_leaves_nothing_after_a_crash_at_any_entry() {
    let seed = 21;
    let mut world = built(seed);
    assert!(
        world.cloud().owned().count() > 10,
        "there is something to destroy"
    );
    let first = world.journal().len() as u32 + 1;
    let mut calm = world.clone();
    destroy(&mut calm, seed);
    assert_destroyed(&calm, "without a crash");
    let last = calm.journal().len() as u32;
    assert!(last - first > 30, "{first} to {last}");

    let faults = start_destruction(&mut world, seed);
    let crash = |entry: u32, mut world: SimWorld| {
        let durable = entry.is_multiple_of(2);
        let of = format!("seed {seed}, entry {entry} of {first} to {last}, durable: {durable}");
        world.crash_at(CrashPoint { entry, durable });
        complete_destruction(&mut world, run_to_end);
        api_faults::end(&mut world, faults.clone());
        assert_eq!(world.crashes(), 1, "{of}");
        assert_destroyed(&world, &of);
    };
    let mut entries = BTreeSet::from_iter(first..=last);
    complete_destruction(&mut world, |world| {
        fork_before(world, &mut entries, has_exited, &crash);
    });
    assert_eq!(entries, BTreeSet::new(), "the same journal as before");
}

#[test]
fn destroy_removes_a_partly_built_cluster() {
    let seed = 22;
    let count = built(seed).journal().len() as u32;
    assert!(count > 150, "{count} entries");
    let destroy_after = |entry: u32, mut world: SimWorld| {
        let durable = entry.is_multiple_of(2);
        let of = format!("seed {seed}, entry {entry} of {count}, durable: {durable}");
        world.crash_at(CrashPoint { entry, durable });
        world.run_until(LIMIT, |world| world.crashes() > 0);
        assert_eq!(world.crashes(), 1, "{of}");
        world.stop_orchestrator();
        destroy(&mut world, seed + u64::from(entry));
        assert_destroyed(&world, &of);
    };
    let mut entries = BTreeSet::from_iter((2..=count).step_by(5));
    let mut world = started_world(seed);
    fork_before(&mut world, &mut entries, has_exited, destroy_after);
    assert_eq!(entries, BTreeSet::new(), "the same journal as before");
}

#[test]
fn apply_builds_a_destroyed_cluster_again() {
    for seed in [23, 24] {
        let of = format!("seed {seed}");
        let mut world = built(seed);
        let first = (world.cloud().owned().count(), world.voters_by_provider());
        assert_eq!(first.1.values().sum::<u64>(), 3, "{of}");
        for life in 2..=3 {
            let of = format!("{of}, life {life}");
            destroy(&mut world, seed + life);
            assert_destroyed(&world, &of);
            world.set_mode(Mode::Apply);
            world.start_orchestrator();
            let limit = Time(world.now().0 + LIMIT.0);
            world.run_until(limit, has_exited);
            assert_eq!(world.engine_exit(), Some(&EngineExit::Converged), "{of}");
            let again = (world.cloud().owned().count(), world.voters_by_provider());
            assert_eq!(again, first, "{of}");
            assert_eq!(world.monitor().violations(), [], "{of}");
        }
    }
}
