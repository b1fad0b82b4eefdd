//! The orchestrator crashes at journal entries, before and after the entry is durable, while provider APIs throttle,
//! fail and lose responses. The final state is the same as without a crash, and no resource is left over. By default it
//! crashes once at each kind of entry; ignored tests try every entry.
//!
//! When the engine finds nothing left to do, it has listed every provider and checked every
//! machine. These tests also compare with the true state of the simulated clouds.

use crate::api_faults::{self, fork_before};
use crate::worlds::{KEEP, LIMIT, has_converged};
use quorate_model::call::Verb;
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_world::cloud::CallerResult;
use quorate_world::world::{AppliedFault, CrashPoint, SimWorld};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The final state of a world.
#[derive(Debug, PartialEq, Eq)]
struct FinalState {
    /// All resources at providers, with the number of duplicates.
    owned: BTreeMap<(String, ResourceId), u32>,
    /// The number of etcd voters by provider.
    voters: BTreeMap<String, u64>,
    /// Mesh addresses, which never change.
    addresses: BTreeMap<ResourceId, Ipv4Addr>,
    machines: BTreeMap<String, u64>,
}

/// Returns a world in which the orchestrator starts to build the cluster, and the API faults that are active.
fn started_world(seed: u64) -> (SimWorld, Vec<AppliedFault>) {
    let mut world = api_faults::world(seed, KEEP);
    world.start_orchestrator();
    let faults = api_faults::begin(&mut world, seed, "crash");
    (world, faults)
}

/// Runs until the cluster is complete, and ends the faults.
fn complete(world: &mut SimWorld, faults: Vec<AppliedFault>, of: &str) {
    if !has_converged(world) {
        world.run_until(LIMIT, has_converged);
    }
    assert!(
        has_converged(world),
        "{of}: not built in time: {:#?}",
        world.notes().iter().rev().take(12).collect::<Vec<_>>()
    );
    api_faults::end(world, faults);
}

fn final_state(world: &SimWorld) -> FinalState {
    let mut owned = BTreeMap::new();
    for one in world.cloud().owned() {
        *owned
            .entry((one.provider.to_owned(), one.view.id))
            .or_insert(0) += 1;
    }
    FinalState {
        owned,
        voters: world.voters_by_provider(),
        addresses: JournalState::replay(world.journal()).addresses,
        machines: world.machines_by_pool(),
    }
}

/// Checks the invariants that apply with and without a crash.
fn check_invariants(world: &SimWorld, of: &str) {
    assert_eq!(world.monitor().violations(), [], "{of}");
    let replaced = world.monitor().replaced();
    assert_eq!(replaced, [], "{of}: nothing is made twice");
    let in_flight = JournalState::replay(world.journal()).in_flight;
    let made = in_flight.iter().find(|(_, verb)| **verb == Verb::Create);
    assert_eq!(made, None, "{of}: what was made is in doubt for ever");
    assert!(has_converged(world), "{of}: not at rest in the end");
}

/// Returns the kind of an entry, such as `started create etcd`. Entries of one kind differ only in names.
fn kind(entry: &JournalEntry) -> String {
    let title = entry.title();
    let words = title.split(' ').map(|word| match word.split_once('/') {
        Some((_, resource)) => resource_kind(resource),
        None => word.trim_matches(char::is_numeric),
    });
    let words: Vec<&str> = words.collect();
    let has_failed = matches!(
        entry,
        JournalEntry::Finished {
            outcome: Err(_),
            ..
        }
    );
    format!("{} {has_failed}", words.join(" "))
}

/// Returns `network` for `network.htz/fsn1`, and `etcd` for `control-htz/1/etcd`.
fn resource_kind(resource: &str) -> &str {
    let mut parts = resource.split('/');
    let first = parts.next().unwrap_or_default();
    match (first.split_once('.'), parts.next()) {
        (Some((kind, _)), _) => kind,
        (None, Some(_)) => parts.next().unwrap_or("machine"),
        (None, None) => first,
    }
}

/// Selects one entry of each kind: the first, when many calls are in flight, or the last, when most resources exist.
fn one_of_each_kind(journal: &[JournalEntry], last: bool) -> BTreeSet<u32> {
    let mut chosen = BTreeMap::new();
    for (number, entry) in (1..).zip(journal) {
        let of_kind = chosen.entry(kind(entry)).or_insert(number);
        if last {
            *of_kind = number;
        }
    }
    chosen.into_values().collect()
}

/// Crashes at the chosen entries of the run with this seed, before or after each is durable.
fn crash_at_entries(
    seed: u64,
    choose: impl Fn(&[JournalEntry]) -> BTreeSet<u32>,
    durable: &[bool],
) {
    let (mut calm, faults) = started_world(seed);
    complete(&mut calm, faults, "without a crash");
    check_invariants(&calm, "without a crash");
    let lost_responses = |((_, _, ended), count): (&(_, _, CallerResult), &u64)| match ended {
        CallerResult::NoResponse => *count,
        CallerResult::Succeeded | CallerResult::Failed(_) => 0,
    };
    let results = calm.cloud().request_results();
    let lost: u64 = results.iter().map(lost_responses).sum();
    assert!(lost >= 4, "seed {seed}: only {lost} replies were lost");
    let expected = final_state(&calm);
    assert!(expected.owned.values().all(|count| *count == 1));
    assert_eq!(expected.voters.values().sum::<u64>(), 3);
    let before = calm.journal();
    assert!(before.len() > 150, "{} entries", before.len());

    let (mut world, faults) = started_world(seed);
    let crash = |entry: u32, copy: SimWorld| {
        for &durable in durable {
            let of = format!("seed {seed}, entry {entry}, durable: {durable}");
            let mut world = copy.clone();
            world.crash_at(CrashPoint { entry, durable });
            complete(&mut world, faults.clone(), &of);
            assert_eq!(world.crashes(), 1, "{of}");
            let kept = entry as usize - usize::from(!durable);
            assert_eq!(
                world.journal()[..kept],
                before[..kept],
                "{of}: what is durable"
            );
            check_invariants(&world, &of);
            assert_eq!(final_state(&world), expected, "{of}");
        }
    };
    let mut entries = choose(before);
    fork_before(&mut world, &mut entries, has_converged, &crash);
    // The remaining entries are written after the cluster is complete.
    for entry in entries {
        crash(entry, world.clone());
    }
}

#[test]
fn crash_before_a_durable_entry_builds_the_same_cluster() {
    crash_at_entries(11, |journal| one_of_each_kind(journal, false), &[false]);
}

#[test]
fn crash_after_a_durable_entry_builds_the_same_cluster() {
    crash_at_entries(15, |journal| one_of_each_kind(journal, true), &[true]);
}

fn crash_at_every_entry(seed: u64) {
    let every = |journal: &[JournalEntry]| BTreeSet::from_iter(1..=journal.len() as u32);
    crash_at_entries(seed, every, &[false, true]);
}

#[test]
#[ignore = "needs a minute: every entry"]
fn crash_at_every_entry_with_seed_11() {
    crash_at_every_entry(11);
}

#[test]
#[ignore = "needs a minute: every entry"]
fn crash_at_every_entry_with_seed_12() {
    crash_at_every_entry(12);
}
