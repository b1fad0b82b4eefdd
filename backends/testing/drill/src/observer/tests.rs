//! Tests the leader, the quorum and the nodes that are derived from fixed responses.

use super::*;
use crate::targets::tests::targets;

fn at(ms: u64) -> Time {
    Time::ZERO + Span::from_ms(ms)
}

fn machine(letter: char) -> ResourceId {
    ResourceId::new(format!("q/cp-{letter}/1"))
}

fn status(id: u64, leader: u64, term: u64) -> Option<ObservedMember> {
    Some(ObservedMember { id, leader, term })
}

#[test]
fn an_unreachable_machine_loses_its_leadership() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
        observations.record_member(at(id), &machine(letter), status(id, 1, 4), &targets);
    }
    assert_eq!(observations.leader(&targets), Some(machine('a')));
    observations.mark_unreachable(at(1_000), &[machine('a')], &targets);
    assert_eq!(observations.leader.last(), Some(&(at(1_000), None)));
    // The other members still follow the old leader, and then elect a new one.
    observations.record_member(at(1_100), &machine('b'), status(2, 1, 4), &targets);
    observations.record_member(at(1_900), &machine('b'), status(2, 2, 5), &targets);
    assert_eq!(
        observations.leader(&targets),
        None,
        "one of three is no quorum"
    );
    observations.record_member(at(2_300), &machine('c'), status(3, 2, 5), &targets);
    let label = Some("cp-b/1".to_owned());
    assert_eq!(observations.leader.last(), Some(&(at(2_300), label)));
    assert_eq!(
        observations.elections,
        [at(2_300)],
        "the first is not counted"
    );
    observations.mark_reachable(at(9_000), &[machine('a')], &targets);
    observations.record_member(at(9_100), &machine('a'), status(1, 2, 5), &targets);
    observations.record_member(at(9_100), &machine('b'), status(2, 2, 5), &targets);
    assert_eq!(observations.leader(&targets), Some(machine('b')));
    assert_eq!(observations.known_members().len(), 3);
}

#[test]
fn election_between_two_responses_is_a_time_without_a_leader() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
        observations.record_member(at(0), &machine(letter), status(id, 1, 4), &targets);
    }
    // Until the second response, a quorum follows the old leader.
    observations.record_member(at(800), &machine('b'), status(2, 2, 5), &targets);
    observations.record_member(at(820), &machine('c'), status(3, 2, 5), &targets);
    let next = Some("cp-b/1".to_owned());
    let last = observations.leader.last_chunk();
    assert_eq!(last, Some(&[(at(820), None), (at(820), next)]));
}

#[test]
fn responses_older_than_their_lifetime_do_not_count() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
        observations.record_member(at(0), &machine(letter), status(id, 1, 4), &targets);
    }
    observations.record_member(at(1_500), &machine('a'), status(1, 1, 4), &targets);
    assert_eq!(observations.leader(&targets), None);
    let last = observations.quorum.last().copied();
    assert_eq!(last, Some((at(1_500), 3, 1)));
}

#[test]
fn record_nodes_records_changes_only() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    let nodes = |ready| BTreeMap::from([("q-w-a-1".to_owned(), ready)]);
    for (ms, ready) in [(0, true), (500, true), (40_000, false), (90_000, true)] {
        observations.record_nodes(at(ms), &nodes(ready), &targets);
    }
    let node = || "w-a/1".to_owned();
    let expected = [
        (at(0), node(), true),
        (at(40_000), node(), false),
        (at(90_000), node(), true),
    ];
    assert_eq!(observations.readiness, expected);
}
