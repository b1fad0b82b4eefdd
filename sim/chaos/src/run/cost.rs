//! The cost of each fault: the recovery times by which a simulated prediction and a drill are compared.

use super::evaluate::failures_after;
use super::evidence::{ClientEvidence, InjectedFault, RunEvidence};
use crate::outcome::{ClientImpact, FaultCost};
use crate::scenario::Scenario;
use quorate_manifest::time::{Span, Time};

/// An observer outside the cluster may see a leader stop this long before the fault's recorded start, because its
/// requests are not synchronized with the command that injects the fault.
const OBSERVATION_SKEW: Span = Span::from_ms(200);

/// The cost of each injected fault, in order.
pub(super) fn fault_costs(scenario: &Scenario, evidence: &RunEvidence) -> Vec<FaultCost> {
    let affects_nodes =
        |i: &InjectedFault| scenario.phases[i.phase].faults[i.fault].affects_node_readiness();
    let cost = |(index, injected): (usize, &InjectedFault)| {
        let until = evidence.until_next_fault(index);
        // A name server fault, for example, neither makes nodes NotReady nor ends another fault's effect on them.
        let (not_ready, ready) = if affects_nodes(injected) {
            let until = evidence.until_next_matching_fault(index, affects_nodes);
            node_readiness(&evidence.readiness, injected.from, injected.to, until)
        } else {
            Default::default()
        };
        let (from, to) = (injected.from, injected.to);
        let replaced = |(workload, missing): (&String, &Vec<(Time, u32)>)| {
            let spans = replacement_pods(missing, from, to).into_iter();
            spans
                .map(|span| (workload.clone(), span))
                .collect::<Vec<_>>()
        };
        let workloads = evidence.pods_missing.iter();
        let workloads = workloads.filter(|_| affects_nodes(injected));
        FaultCost {
            phase: injected.phase,
            fault: injected.fault,
            label: injected.label.clone(),
            election: election(&evidence.leader, from, to.min(until)),
            not_ready,
            ready,
            replacement_pods: workloads.flat_map(replaced).collect(),
            members_healthy: members_healthy_after(&evidence.quorum, from, to, until),
            clients: evidence
                .clients
                .iter()
                .map(|clients| client_impact(evidence, clients, injected, until))
                .collect(),
        }
    };
    evidence.injected.iter().enumerate().map(cost).collect()
}

/// The time from a fault that stopped the leader to the next leader.
fn election(leader: &[(Time, Option<String>)], from: Time, to: Time) -> Option<Span> {
    let lost = leader
        .iter()
        .position(|(at, leader)| *at + OBSERVATION_SKEW >= from && *at <= to && leader.is_none())?;
    let mut later = leader[lost..].iter();
    let elected = later.find(|(at, leader)| *at >= from && leader.is_some())?;
    Some(elected.0.since(from))
}

/// The time from a fault's end (`to`) until all etcd members are healthy before `until`, if the fault stopped one.
fn members_healthy_after(
    quorum: &[(Time, u32, u32)],
    from: Time,
    to: Time,
    until: Time,
) -> Option<Span> {
    let stopped = quorum.iter().position(|(at, voters, healthy)| {
        *at + OBSERVATION_SKEW >= from && *at <= to && healthy < voters
    })?;
    let mut later = quorum[stopped..]
        .iter()
        .filter(|(at, ..)| *at >= to && *at < until);
    let recovered = later.find(|(_, voters, healthy)| healthy == voters)?;
    Some(recovered.0.since(to))
}

/// The times from a fault's start until each affected node is NotReady, and from its end until each is Ready again.
fn node_readiness(
    readiness: &[(Time, String, bool)],
    from: Time,
    to: Time,
    until: Time,
) -> (Vec<Span>, Vec<Span>) {
    let mut down_nodes: Vec<&str> = Vec::new();
    let (mut to_not_ready, mut to_ready) = (Vec::new(), Vec::new());
    let within = readiness
        .iter()
        .filter(|(at, ..)| *at >= from && *at < until);
    for (at, node, ready) in within {
        let position = down_nodes.iter().position(|name| name == node);
        match (ready, position) {
            (true, Some(position)) => {
                down_nodes.remove(position);
                to_ready.push(at.since(to));
            }
            // After the fault's end, a node counts only if the fault has already affected other nodes.
            (false, None) if *at <= to || !to_not_ready.is_empty() => {
                to_not_ready.push(at.since(from));
                down_nodes.push(node);
            }
            (true, None) | (false, _) => {}
        }
    }
    (to_not_ready, to_ready)
}

/// The time from a fault until each pod that a workload loses has a ready replacement. Only pods that become ready
/// during the fault count, because a pod that becomes ready afterwards may be the old pod.
fn replacement_pods(missing: &[(Time, u32)], from: Time, to: Time) -> Vec<Span> {
    let first = missing.partition_point(|(at, _)| *at < from);
    let mut previous = missing[..first].last().map_or(0, |(_, count)| *count);
    let (mut awaiting_replacement, mut spans) = (0, Vec::new());
    for (at, count) in missing[first..].iter().take_while(|(at, _)| *at < to) {
        let replaced = previous.saturating_sub(*count).min(awaiting_replacement);
        spans.extend((0..replaced).map(|_| at.since(from)));
        awaiting_replacement = awaiting_replacement + count.saturating_sub(previous) - replaced;
        previous = *count;
    }
    spans
}

fn client_impact(
    evidence: &RunEvidence,
    clients: &ClientEvidence,
    injected: &InjectedFault,
    until: Time,
) -> ClientImpact {
    let requests = &clients.requests;
    let (from, end) = (injected.from, injected.to.min(until));
    let (recovery, failed) = failures_after(evidence, requests, from, end);
    ClientImpact {
        population: clients.name.clone(),
        first_success: requests.first_success_after(from),
        recovery,
        recovery_after_end: (end < until).then(|| failures_after(evidence, requests, end, until).0),
        failed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Time {
        Time::ZERO + Span::from_ms(ms)
    }

    fn some(name: &str) -> Option<String> {
        Some(name.to_owned())
    }

    #[test]
    fn election_is_measured_from_the_fault_that_stopped_the_leader() {
        let leader = [
            (at(0), some("a")),
            (at(1_010), None),
            (at(2_300), some("b")),
        ];
        let cost = |from, to| election(&leader, at(from), at(to));
        assert_eq!(cost(1_000, 5_000), Some(Span::from_ms(1_300)));
        assert_eq!(cost(2_000, 5_000), None, "no leader stopped after that");
        assert_eq!(cost(0, 1_000), None, "the fault ended before");
        let early = cost(1_150, 5_000);
        assert_eq!(
            early,
            Some(Span::from_ms(1_150)),
            "the observer was earlier than the fault"
        );
        assert_eq!(cost(1_300, 5_000), None, "another fault stopped it");
        assert_eq!(election(&leader[..2], at(1_000), at(5_000)), None);
    }

    #[test]
    fn members_healthy_after_is_measured_from_the_end_of_the_fault() {
        let seen = [
            (at(0), 3, 3),
            (at(1_020), 3, 2),
            (at(9_000), 3, 3),
            (at(9_500), 3, 2),
            (at(12_000), 3, 3),
        ];
        let whole =
            |from, to, until| super::members_healthy_after(&seen, at(from), at(to), at(until));
        assert_eq!(whole(1_000, 5_000, 60_000), Some(Span::from_secs(4)));
        assert_eq!(whole(1_000, 10_000, 60_000), Some(Span::from_secs(2)));
        assert_eq!(
            whole(1_000, 10_000, 11_000),
            None,
            "the next fault came before"
        );
        assert_eq!(whole(13_000, 14_000, 60_000), None, "no member was stopped");
    }

    #[test]
    fn replacement_pods_are_those_that_get_ready_while_the_fault_lasts() {
        let missing = [(0, 2), (5, 1), (50, 4), (70, 2), (71, 1), (90, 0)];
        let missing = missing.map(|(s, count)| (at(s * 1_000), count));
        let seconds = |from: u64, to: u64| {
            let spans = replacement_pods(&missing, at(from * 1_000), at(to * 1_000));
            Vec::from_iter(spans.iter().map(|span| span.as_ms() / 1_000))
        };
        assert_eq!(seconds(1, 100), [69, 69, 70], "two were missing before");
        assert_eq!(seconds(10, 71), [60, 60], "the fault ended");
        assert_eq!(seconds(60, 100), [0; 0], "another fault took them");
    }

    #[test]
    fn node_readiness_measures_each_node_alone() {
        let reports = [
            (at(500), "x".to_owned(), false),
            (at(40_000), "a".to_owned(), false),
            (at(41_000), "b".to_owned(), false),
            (at(70_000), "b".to_owned(), true),
            (at(75_000), "a".to_owned(), true),
        ];
        let (lost, back) = node_readiness(&reports, at(1_000), at(60_000), at(90_000));
        assert_eq!(lost, [Span::from_secs(39), Span::from_secs(40)]);
        assert_eq!(back, [Span::from_secs(10), Span::from_secs(15)]);
        let (_, back) = node_readiness(&reports, at(1_000), at(60_000), at(72_000));
        assert_eq!(
            back,
            [Span::from_secs(10)],
            "the other one is still NotReady"
        );
        assert!(
            node_readiness(&reports, at(80_000), at(81_000), at(90_000))
                .0
                .is_empty()
        );
    }
}
