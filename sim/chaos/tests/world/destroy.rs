//! Destroying a cluster removes all resources at every provider, while their APIs throttle, fail
//! and lose answers, and while the orchestrator dies at any entry of its journal. That holds for a
//! complete cluster and for one that is partly built. Afterwards the cluster can be built again.

use crate::api_faults::{self, LIMIT, fork_before};
use quorate_manifest::time::Time;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::seam::EngineExit;
use quorate_world::world::{AppliedFault, CrashPoint, SimWorld};
use std::collections::BTreeSet;

/// How often a destruction that was not complete is repeated.
const ASKED: u32 = 6;

fn has_ended(world: &SimWorld) -> bool {
    world.ending().is_some()
}

fn run_to_end(world: &mut SimWorld) {
    world.run_until(LIMIT, has_ended);
}

/// A world in which the orchestrator begins to build a cluster.
fn begun(seed: u64) -> SimWorld {
    let mut world = api_faults::world(seed, Mode::Apply);
    world.start_orchestrator();
    world
}

/// A complete cluster.
fn built(seed: u64) -> SimWorld {
    let mut world = begun(seed);
    run_to_end(&mut world);
    assert_eq!(world.ending(), Some(&EngineExit::Converged), "seed {seed}");
    world
}

/// The orchestrator begins to destroy the cluster, during API faults.
fn begin_destruction(world: &mut SimWorld, seed: u64) -> Vec<AppliedFault> {
    let on = api_faults::begin(world, seed, "destroy");
    world.set_task(Mode::Destroy);
    world.start_orchestrator();
    on
}

/// Repeats a destruction until it is complete. `run` lets the world go on until the orchestrator ends.
fn complete_destruction(world: &mut SimWorld, mut run: impl FnMut(&mut SimWorld)) {
    run(world);
    for _ in 1..ASKED {
        if !matches!(world.ending(), Some(EngineExit::Incomplete(_))) {
            return;
        }
        world.start_orchestrator();
        run(world);
    }
}

fn destroy(world: &mut SimWorld, seed: u64) {
    let on = begin_destruction(world, seed);
    complete_destruction(world, run_to_end);
    api_faults::end(world, on);
}

/// Checks that no resource is left, and that the journal says so.
fn gone(world: &SimWorld, of: &str) {
    assert_eq!(world.ending(), Some(&EngineExit::Converged), "{of}");
    let left: Vec<_> = world.cloud().owned().collect();
    assert!(left.is_empty(), "{of}: {left:#?}");
    assert_eq!(world.monitor().violations(), [], "{of}");
    assert_eq!(
        world.journal().last(),
        Some(&JournalEntry::Destroyed),
        "{of}"
    );
    let ledger = JournalState::replay(world.journal());
    assert!(
        ledger.prepared.is_empty() && ledger.peers.is_empty(),
        "{of}"
    );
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
    gone(&calm, "without a crash");
    let last = calm.journal().len() as u32;
    assert!(last - first > 30, "{first} to {last}");

    let on = begin_destruction(&mut world, seed);
    let crash = |entry: u32, mut world: SimWorld| {
        let durable = entry.is_multiple_of(2);
        let of = format!("seed {seed}, entry {entry} of {first} to {last}, durable: {durable}");
        world.crash_at(CrashPoint { entry, durable });
        complete_destruction(&mut world, run_to_end);
        api_faults::end(&mut world, on.clone());
        assert_eq!(world.crashes(), 1, "{of}");
        gone(&world, &of);
    };
    let mut entries = BTreeSet::from_iter(first..=last);
    complete_destruction(&mut world, |world| {
        fork_before(world, &mut entries, has_ended, &crash);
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
        gone(&world, &of);
    };
    let mut entries = BTreeSet::from_iter((2..=count).step_by(5));
    fork_before(&mut begun(seed), &mut entries, has_ended, destroy_after);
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
            gone(&world, &of);
            world.set_task(Mode::Apply);
            world.start_orchestrator();
            let limit = Time(world.now().0 + LIMIT.0);
            world.run_until(limit, |world| world.ending().is_some());
            assert_eq!(world.ending(), Some(&EngineExit::Converged), "{of}");
            let again = (world.cloud().owned().count(), world.voters_by_provider());
            assert_eq!(again, first, "{of}");
            assert_eq!(world.monitor().violations(), [], "{of}");
        }
    }
}
