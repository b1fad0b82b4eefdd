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
fn a_period_without_a_leader_stays_unless_missing_responses_explain_it() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    let mut record = |ms, responses: [Option<(u64, u64)>; 3]| {
        for ((letter, id), response) in [('a', 1), ('b', 2), ('c', 3)].into_iter().zip(responses) {
            let response = response.and_then(|(leader, term)| status(id, leader, term));
            observations.record_member(at(ms), &machine(letter), response, &targets);
        }
    };
    let (first_term, second_term) = (Some((1, 4)), Some((1, 5)));
    record(0, [first_term; 3]);
    // Only the leader does not respond.
    record(1_000, [None, first_term, first_term]);
    record(2_000, [first_term; 3]);
    // A follower reports that it has lost the leader.
    record(3_000, [None; 3]);
    record(3_500, [None, Some((0, 4)), None]);
    record(4_000, [first_term; 3]);
    // No member responds.
    record(5_000, [None; 3]);
    record(6_000, [first_term; 3]);
    // The same member is elected again.
    record(7_000, [None; 3]);
    record(8_000, [second_term; 3]);
    // The drill ends before a member responds again.
    record(9_000, [None; 3]);
    let removed = observations.remove_unresponsive_periods(&[]);
    assert_eq!(removed, [(at(5_000), at(6_000)), (at(1_000), at(2_000))]);
    let history = observations.leader.iter();
    let history: Vec<_> = history.map(|(at, it)| (*at, it.is_some())).collect();
    let expected = [
        (at(0), true),
        (at(3_000), false),
        (at(4_000), true),
        (at(7_000), false),
        (at(8_000), true),
        (at(9_000), false),
    ];
    assert_eq!(history, expected);
}

#[test]
fn an_unresponsive_period_stays_during_and_shortly_after_an_etcd_fault() {
    let targets = targets();
    let mut observations = DrillObservations::default();
    for (ms, responds) in [(0, true), (10_000, false), (11_000, true)] {
        for (letter, id) in [('a', 1), ('b', 2), ('c', 3)] {
            let response = status(id, 1, 4).filter(|_| responds);
            observations.record_member(at(ms), &machine(letter), response, &targets);
        }
    }
    for (from, to, stays) in [
        (1_000, 4_999, false),
        (5_000, 5_000, true),
        (11_000, 20_000, true),
        (11_001, 20_000, false),
    ] {
        let fault = InjectedFault {
            phase: 0,
            fault: 0,
            label: String::new(),
            from: at(from),
            to: at(to),
        };
        let removed = observations.clone().remove_unresponsive_periods(&[&fault]);
        assert_eq!(removed.is_empty(), stays, "fault from {from} to {to} ms");
    }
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
