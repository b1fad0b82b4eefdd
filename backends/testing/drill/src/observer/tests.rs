//! The leader, the quorum and the nodes, from answers that are given by hand.

use super::*;
use crate::targets::tests::targets;

fn at(ms: u64) -> Time {
    Time::ZERO + Span::from_ms(ms)
}

fn machine(letter: char) -> ResourceId {
    ResourceId::new(format!("q/cp-{letter}/1"))
}

fn answer(id: u64, leader: u64, term: u64) -> Option<ObservedMember> {
    Some(ObservedMember { id, leader, term })
}

#[test]
fn silence_ends_the_leadership_of_a_machine() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
        observations.member_answered(at(id), &machine(letter), answer(id, 1, 4), &targets);
    }
    assert_eq!(observations.leader(&targets), Some(machine('a')));
    observations.silence(at(1_000), &[machine('a')], &targets);
    assert_eq!(observations.leader.last(), Some(&(at(1_000), None)));
    // The others still follow it, and then elect another leader.
    observations.member_answered(at(1_100), &machine('b'), answer(2, 1, 4), &targets);
    observations.member_answered(at(1_900), &machine('b'), answer(2, 2, 5), &targets);
    assert_eq!(
        observations.leader(&targets),
        None,
        "one of three is no quorum"
    );
    observations.member_answered(at(2_300), &machine('c'), answer(3, 2, 5), &targets);
    let label = Some("cp-b/1".to_owned());
    assert_eq!(observations.leader.last(), Some(&(at(2_300), label)));
    assert_eq!(
        observations.elections,
        [at(2_300)],
        "the first is not counted"
    );
    observations.unsilence(at(9_000), &[machine('a')], &targets);
    observations.member_answered(at(9_100), &machine('a'), answer(1, 2, 5), &targets);
    observations.member_answered(at(9_100), &machine('b'), answer(2, 2, 5), &targets);
    assert_eq!(observations.leader(&targets), Some(machine('b')));
    assert_eq!(observations.known_members().len(), 3);
}

#[test]
fn election_between_two_answers_is_a_time_without_a_leader() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
        observations.member_answered(at(0), &machine(letter), answer(id, 1, 4), &targets);
    }
    // Until the second answer, a quorum follows the old leader.
    observations.member_answered(at(800), &machine('b'), answer(2, 2, 5), &targets);
    observations.member_answered(at(820), &machine('c'), answer(3, 2, 5), &targets);
    let next = Some("cp-b/1".to_owned());
    let last = observations.leader.last_chunk();
    assert_eq!(last, Some(&[(at(820), None), (at(820), next)]));
}

#[test]
fn answers_older_than_their_lifetime_do_not_count() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
        observations.member_answered(at(0), &machine(letter), answer(id, 1, 4), &targets);
    }
    observations.member_answered(at(1_500), &machine('a'), answer(1, 1, 4), &targets);
    assert_eq!(observations.leader(&targets), None);
    let last = observations.quorum.last().copied();
    assert_eq!(last, Some((at(1_500), 3, 1)));
}

#[test]
fn nodes_answered_records_changes_only() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    let nodes = |ready| BTreeMap::from([("q-w-a-1".to_owned(), ready)]);
    for (ms, ready) in [(0, true), (500, true), (40_000, false), (90_000, true)] {
        observations.nodes_answered(at(ms), &nodes(ready), &targets);
    }
    let node = || "w-a/1".to_owned();
    let expected = [
        (at(0), node(), true),
        (at(40_000), node(), false),
        (at(90_000), node(), true),
    ];
    assert_eq!(observations.readiness, expected);
}
