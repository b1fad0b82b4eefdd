//! Tests of links while a plan runs: each change of the mesh reaches all machines, with few calls.

use super::properties::random_responses;
use super::world::{CallResponse, TestWorld, error};
use super::{
    create, drive_with, executor, initialised, limits, machine, plan, provider, step, wait_for,
};
use crate::exec::{PlanSummary, RunLimits};
use crate::journal::{JournalEntry, JournalState};
use crate::plan::{Plan, Step, WaitCondition};
use crate::seam::Notice;
use proptest::prelude::*;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, Call, ErrorClass, IdempotencyKey, Verb};
use quorate_model::mesh::{MachineAddresses, MeshKey, MeshPeer, PeerTable};
use quorate_model::resource::{Kind, MachineAccess, Resource, ResourceId, ResourceSpec};
use std::net::Ipv4Addr;
use std::sync::Arc;

const START: Time = Time(1_000_000_000);

fn after_secs(secs: u64) -> Time {
    START + Span::from_secs(secs)
}

fn peer_spec(number: usize, underlay: &str) -> ResourceSpec {
    ResourceSpec::Peer {
        address: Ipv4Addr::new(10, 88, 0, number as u8 + 1),
        port: 51_820,
        mtu: 1_420,
        underlay: underlay.to_owned(),
        dial_out: false,
        pods: None,
        access: MachineAccess::default(),
    }
}

fn resource(id: ResourceId, spec: ResourceSpec) -> Option<Arc<Resource>> {
    Some(Arc::new(Resource {
        id,
        provider: String::new(),
        spec,
    }))
}

fn peer(number: usize, verb: Verb, underlay: &str, after: &[u32]) -> Step {
    let id = machine(number).child("peer");
    let mut step = step(id.clone(), verb, AdapterId::Machines, after);
    step.kind = Kind::Peer;
    step.desired = resource(id, peer_spec(number, underlay));
    step
}

fn links(number: usize, verb: Verb, after: &[u32]) -> Step {
    let id = machine(number).child("links");
    let mut step = step(id.clone(), verb, AdapterId::Machines, after);
    step.kind = Kind::Links;
    step.desired = resource(id, ResourceSpec::Links { keepalive_s: 25 });
    step
}

fn unchanged_links(number: usize, after: &[u32]) -> Step {
    let mut step = links(number, Verb::Update, after);
    step.until = Some(WaitCondition::MeshChanged);
    step
}

fn host_delete(number: usize) -> Step {
    let id = machine(number).child("host");
    let mut step = step(id, Verb::Delete, AdapterId::Machines, &[]);
    step.kind = Kind::Host;
    step
}

/// A world of machines with mesh addresses, of which the first `known_peers` are already peers.
fn world(
    count: usize,
    known_peers: usize,
    responses: impl FnMut(&Call, usize) -> CallResponse + 'static,
) -> TestWorld {
    let mut world = TestWorld::new(responses);
    for number in 0..count {
        let address = Ipv4Addr::new(10, 88, 0, number as u8 + 1);
        let machine = machine(number);
        world
            .journal
            .push(JournalEntry::Allocated { machine, address });
    }
    for number in 0..known_peers {
        let id = machine(number);
        let key = MeshKey::simulated(&id, 7);
        world.keys.insert(id.clone(), key);
        let made = (IdempotencyKey(number as u64), START);
        world.instances.insert(id.clone(), vec![made]);
        world.instances.insert(id.child("host"), vec![made]);
        let spec = peer_spec(number, "before");
        let peer =
            MeshPeer::new(&id, &spec, key, MachineAddresses::default()).expect("a peer's spec");
        world.journal.push(JournalEntry::PeerUpdated { peer });
    }
    world
}

fn more_machine_calls() -> RunLimits {
    let mut limits = limits();
    limits.machines.in_flight = 16;
    limits
}

fn drive(world: &mut TestWorld, plan: &Arc<Plan>) -> PlanSummary {
    drive_with(world, plan, &more_machine_calls())
}

fn journal_peers(world: &TestWorld) -> PeerTable {
    JournalState::replay(&world.journal).peers
}

/// The peers that were last sent to a machine's links, if any were.
fn sent_peers(world: &TestWorld, number: usize) -> Option<PeerTable> {
    let target = machine(number).child("links");
    let last = world.calls.iter().rfind(|it| it.call.target == target)?;
    Some(last.call.peers.clone())
}

/// Asserts that a machine's links were last sent the peers that the journal has.
#[track_caller]
fn assert_has_all_peers(world: &TestWorld, number: usize) {
    let expected = Some(journal_peers(world));
    assert_eq!(sent_peers(world, number), expected, "{number}");
}

fn link_calls(world: &TestWorld, number: usize, from: Time) -> usize {
    let target = machine(number).child("links");
    let of = |made: &&super::world::LoggedCall| made.call.target == target && made.at >= from;
    world.calls.iter().filter(of).count()
}

/// Creating these peers takes the given milliseconds, and every other call takes 100 ms.
fn slow_peers(times: &'static [(usize, u64)]) -> impl FnMut(&Call, usize) -> CallResponse {
    move |call, _| {
        let is = |number: usize| call.target == machine(number).child("peer");
        let slow = times.iter().find(|(number, _)| is(*number));
        CallResponse::Done(Span::from_ms(slow.map_or(100, |(_, ms)| *ms)))
    }
}

#[test]
fn late_peer_updates_all_finished_links() {
    let mut steps: Vec<_> = (0..3).map(|n| peer(n, Verb::Create, "a", &[])).collect();
    steps.extend((0..3).map(|n| links(n, Verb::Create, &[n as u32])));
    let mut world = world(3, 0, slow_peers(&[(2, 60_000)]));
    let summary = drive(&mut world, &plan(steps));
    assert_eq!(summary.to_string(), "6 done");
    assert_eq!(journal_peers(&world).len(), 3);
    for number in 0..3 {
        assert_has_all_peers(&world, number);
        assert_eq!(link_calls(&world, number, after_secs(60)), 1, "{number}");
    }
    for number in 0..2 {
        let early = link_calls(&world, number, START) - 1;
        assert!(
            (1..=2).contains(&early),
            "{number} has links before: {early}"
        );
    }
}

#[test]
fn current_links_make_no_call_until_the_mesh_changes() {
    let other = create(9, &[]);
    let still = plan(vec![
        unchanged_links(0, &[]),
        unchanged_links(1, &[]),
        other,
    ]);
    let mut world = world(3, 2, slow_peers(&[]));
    assert_eq!(drive(&mut world, &still).to_string(), "3 done");
    assert_eq!((sent_peers(&world, 0), sent_peers(&world, 1)), (None, None));

    let grows = plan(vec![
        peer(2, Verb::Create, "a", &[]),
        unchanged_links(0, &[]),
        unchanged_links(1, &[]),
    ]);
    let state = JournalState::replay(&world.journal);
    let mut executor = executor(&grows, &more_machine_calls(), 1, &state);
    assert!(world.drive(&mut executor, &grows, &more_machine_calls(), None));
    assert_eq!(journal_peers(&world).len(), 3);
    for number in 0..2 {
        assert_has_all_peers(&world, number);
        assert_eq!(link_calls(&world, number, START), 1, "{number}");
    }
}

#[test]
fn links_waiting_for_their_peer_get_later_mesh_changes() {
    let plan = plan(vec![
        peer(0, Verb::Update, "other-network", &[]),
        unchanged_links(0, &[0]),
        unchanged_links(1, &[]),
    ]);
    let mut world = world(2, 2, slow_peers(&[]));
    assert_eq!(drive(&mut world, &plan).to_string(), "3 done");
    assert_eq!(journal_peers(&world)[&machine(0)].underlay, "other-network");
    for number in 0..2 {
        assert_has_all_peers(&world, number);
    }
}

#[test]
fn unchanged_peer_does_not_update_links() {
    let plan = plan(vec![
        peer(0, Verb::Update, "before", &[]),
        unchanged_links(1, &[]),
    ]);
    let mut world = world(2, 2, slow_peers(&[]));
    let updates = |world: &TestWorld| {
        let is_update = |it: &&JournalEntry| matches!(it, JournalEntry::PeerUpdated { .. });
        world.journal.iter().filter(is_update).count()
    };
    let before = updates(&world);
    drive(&mut world, &plan);
    let after = updates(&world);
    assert_eq!((before, after, sent_peers(&world, 1)), (2, 2, None));
}

#[test]
fn simultaneous_peers_cause_one_links_update() {
    let times = &[(1, 100), (2, 400), (3, 700), (4, 1_050), (5, 30_000)];
    let mut steps: Vec<_> = (1..6).map(|n| peer(n, Verb::Create, "a", &[])).collect();
    steps.push(unchanged_links(0, &[]));
    let mut world = world(6, 1, slow_peers(times));
    drive(&mut world, &plan(steps));
    assert_eq!(
        link_calls(&world, 0, START),
        2,
        "one for four peers, and one for the last"
    );
    assert_has_all_peers(&world, 0);
    let first = world.calls.iter().find(|it| it.call.kind == Kind::Links);
    let first = first.expect("its links were updated");
    assert_eq!(first.call.peers.len(), 5);
    assert_eq!(
        first.at.since(START),
        Span::from_ms(1_100),
        "one second after the first peer"
    );
}

#[test]
fn removed_peer_leaves_all_links() {
    let mut machine_delete = step(machine(2), Verb::Delete, provider("htz"), &[]);
    machine_delete.kind = Kind::Machine;
    for delete in [machine_delete, host_delete(2)] {
        let title = delete.title();
        for exists in [true, false] {
            let plan = plan(vec![
                delete.clone(),
                unchanged_links(0, &[]),
                unchanged_links(1, &[]),
            ]);
            let mut world = world(3, 3, slow_peers(&[]));
            if !exists {
                // The resource is already deleted, which counts as success.
                world.instances.remove(&delete.resource);
            }
            assert_eq!(drive(&mut world, &plan).to_string(), "3 done");
            let rest: Vec<_> = journal_peers(&world).keys().cloned().collect();
            assert_eq!(rest, [0, 1].map(machine), "{title}");
            for number in 0..2 {
                assert_eq!(
                    sent_peers(&world, number),
                    Some(journal_peers(&world)),
                    "{title}: {number}"
                );
                assert_eq!(link_calls(&world, number, START), 1, "{title}: {number}");
            }
        }
    }
}

/// A plan with a peer whose links other steps wait for, and a second peer that joins after ten seconds.
fn plan_awaiting_links() -> Arc<Plan> {
    let mut settled = create(4, &[]);
    settled.settled = vec![1];
    plan(vec![
        peer(0, Verb::Create, "a", &[]),
        links(0, Verb::Create, &[0]),
        create(3, &[1]),
        settled,
        peer(1, Verb::Create, "a", &[]),
        create(5, &[1, 4]),
    ])
}

fn awaited_responses(first: Option<ErrorClass>, later: Option<ErrorClass>) -> TestWorld {
    let mut links_calls = 0;
    world(2, 0, move |call, _| {
        let late = call.target == machine(1).child("peer");
        if call.kind != Kind::Links {
            return CallResponse::Done(Span::from_ms(if late { 10_000 } else { 100 }));
        }
        links_calls += 1;
        let class = if links_calls == 1 { first } else { None };
        let class = class.or(if call.peers.len() > 1 { later } else { None });
        class.map_or(CallResponse::Done(Span::from_ms(400)), error)
    })
}

#[test]
fn failed_links_update_skips_no_other_step() {
    let mut world = awaited_responses(None, Some(ErrorClass::Invalid));
    let summary = drive(&mut world, &plan_awaiting_links());
    let failed: Vec<_> = summary.failed.iter().map(|(title, _)| &**title).collect();
    assert_eq!(failed, ["create shop/cp/0/links"]);
    assert_eq!((summary.done, summary.skipped), (5, 0));
    for number in 3..6 {
        assert_eq!(world.count(&machine(number), Verb::Create), 1, "{number}");
    }
}

#[test]
fn repeated_links_update_releases_dependants_once() {
    let mut world = awaited_responses(None, None);
    let summary = drive(&mut world, &plan_awaiting_links());
    assert_eq!(summary.to_string(), "6 done");
    assert_eq!(link_calls(&world, 0, START), 2);
    let title = "create shop/cp/0/links";
    let is_start = |n: &&Notice| matches!(n, Notice::Started { step, .. } if step == title);
    let times = world.notices.iter().filter(is_start).count();
    assert_eq!(times, 2, "each update has its own time");
}

#[test]
fn cancel_ends_pending_links_updates() {
    // The second peer joins at 10 s, and the links are updated from 11 s to 11.4 s.
    for (cancel_ms, done, skipped) in [(10_500, 5, 1), (11_200, 6, 0)] {
        // The first call's error has been resolved, and must not fail the step.
        let mut world = awaited_responses(Some(ErrorClass::Retryable), None);
        world.cancel_at = Some(START + Span::from_ms(cancel_ms));
        let summary = drive(&mut world, &plan_awaiting_links());
        assert!(summary.cancelled);
        assert_eq!(summary.failed, [], "{cancel_ms}");
        assert_eq!(
            (summary.done, summary.skipped),
            (done, skipped),
            "{cancel_ms}"
        );
        let last = world.journal.last();
        assert!(
            matches!(last, Some(JournalEntry::RunEnded { .. })),
            "{last:?}"
        );
    }
}

#[test]
fn journal_records_each_created_peer() {
    let wait = wait_for(WaitCondition::Running, &[0]);
    let plan = plan(vec![
        create(0, &[]),
        wait,
        peer(0, Verb::Create, "a", &[1]),
        peer(1, Verb::Create, "b", &[]),
    ]);
    let mut world = world(2, 0, slow_peers(&[]));
    assert!(drive(&mut world, &plan).is_complete());
    let text: Vec<_> = world.journal.iter().map(serde_json::to_string).collect();
    let read = text
        .into_iter()
        .map(|line| serde_json::from_str(&line.expect("plain data")));
    let entries: Vec<JournalEntry> = read.collect::<Result<_, _>>().expect("what was written");
    let peers = JournalState::replay(&entries).peers;
    for number in 0..2 {
        assert_eq!(peers[&machine(number)].key, world.keys[&machine(number)]);
    }
    let public = Ipv4Addr::new(203, 0, 113, (machine(0).stable_hash() % 250) as u8);
    assert_eq!(
        peers[&machine(0)].public,
        Some(public),
        "the address that the provider has shown"
    );
    assert_eq!(peers[&machine(1)].public, None);
}

/// A random plan that creates, updates, keeps or removes each machine.
fn random_plan(shape: &[(u8, bool)], known_peers: usize) -> Arc<Plan> {
    let mut steps: Vec<Step> = Vec::new();
    for (number, (choice, chained)) in shape.iter().enumerate() {
        let at = steps.len() as u32;
        let before = Vec::from_iter(at.checked_sub(1).filter(|_| *chained));
        match (number < known_peers, choice % 4) {
            (false, _) => {
                steps.push(peer(number, Verb::Create, "a", &before));
                steps.push(links(number, Verb::Create, &[at]));
            }
            (true, 0) => steps.push(unchanged_links(number, &before)),
            (true, 1) => {
                steps.push(peer(number, Verb::Update, "other", &before));
                steps.push(unchanged_links(number, &[at]));
            }
            (true, 2) => {
                let mut delete = step(machine(number), Verb::Delete, provider("htz"), &before);
                delete.kind = Kind::Machine;
                steps.push(delete);
            }
            (true, _) => steps.push(links(number, Verb::Update, &before)),
        }
    }
    plan(steps)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn finished_links_have_the_final_mesh(
        shape in prop::collection::vec(any::<(u8, bool)>(), 1..9),
        known_peers in 0usize..9,
        seed: u64,
        errors_percent in 0u64..60,
        cancel in prop::option::weighted(0.2, 0u64..30),
    ) {
        let known_peers = known_peers.min(shape.len());
        let plan = random_plan(&shape, known_peers);
        let mut world = world(shape.len(), known_peers, random_responses(seed, errors_percent, true));
        world.cancel_at = cancel.map(after_secs);
        let before = journal_peers(&world);
        let mut executor = executor(&plan, &limits(), seed, &initialised());
        prop_assert!(world.drive(&mut executor, &plan, &limits(), None));
        let summary = executor.finished().expect("driven to its end").clone();
        let total = summary.done as usize + summary.failed.len() + summary.skipped as usize;
        prop_assert_eq!(total, plan.steps.len());
        let known = journal_peers(&world);
        for peer in known.values() {
            let made = world.keys.get(&peer.machine);
            prop_assert!(made.is_none_or(|key| *key == peer.key), "{}", peer.machine);
        }
        if summary.cancelled {
            return Ok(());
        }
        // Links that fail in a repeated update have already released their dependants.
        let mut passed: Vec<bool> = Vec::new();
        for step in &plan.steps {
            let title = step.title();
            let finished = |n: &Notice| matches!(n, Notice::Finished { step, .. } if *step == title);
            let free = step.after.iter().all(|before| passed[*before as usize]);
            let unchanged = step.until == Some(WaitCondition::MeshChanged);
            let good = unchanged || world.notices.iter().any(finished);
            passed.push(free && good);
            let failed = summary.failed.iter().any(|(failed, _)| *failed == title);
            if step.kind != Kind::Links || !free || !good || failed {
                continue;
            }
            let of = |n: &usize| step.resource == machine(*n).child("links");
            let number = (0..shape.len()).find(of).expect("one of ours");
            let sent_peers = sent_peers(&world, number).unwrap_or_else(|| before.clone());
            prop_assert_eq!(sent_peers, known.clone(), "{}", title);
        }
    }
}
