//! The data that reports show of a run: how long requests failed, and the states over time.

use super::cost::fault_costs;
use super::evaluate::failures_after;
use super::evidence::{ClientEvidence, RunEvidence};
use crate::outcome::{ClientRecovery, ClientRequests, RunSeries, SuccessSeries, TimelineBar};
use crate::scenario::Scenario;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::SecondCounts;

/// How long each fault made the requests of each population (group of clients) fail.
pub(super) fn recoveries(evidence: &RunEvidence) -> Vec<ClientRecovery> {
    let mut recoveries = Vec::new();
    for (index, injected) in evidence.injected.iter().enumerate() {
        let until = evidence.until_next_fault(index);
        for clients in &evidence.clients {
            let (recovery, failed) =
                failures_after(evidence, &clients.requests, injected.from, until);
            recoveries.push(ClientRecovery {
                fault: injected.label.clone(),
                at: Time(injected.from.since(evidence.zero).0),
                population: clients.name.clone(),
                recovery,
                failed,
            });
        }
    }
    recoveries
}

/// The requests of each population, from the first phase to the last.
pub(super) fn client_requests(evidence: &RunEvidence) -> Vec<ClientRequests> {
    let requests = |clients: &ClientEvidence| {
        let (ok, requests) = clients.requests.between(evidence.zero, evidence.end());
        ClientRequests {
            population: clients.name.clone(),
            requests,
            failed: requests - ok,
        }
    };
    evidence.clients.iter().map(requests).collect()
}

/// The states over time, from the start of the first phase.
pub(super) fn series(scenario: &Scenario, evidence: &RunEvidence) -> RunSeries {
    let zero = evidence.zero;
    let since_zero = |time: Time| Time(time.since(zero).0);
    let bar = |label: &str, from, to| TimelineBar {
        label: label.to_owned(),
        from: since_zero(from),
        to: since_zero(to),
    };
    let phases = evidence.phases.iter();
    let faults = evidence.injected.iter();
    let leader = from_zero(&evidence.leader, zero, |(at, _)| *at);
    let quorum = from_zero(&evidence.quorum, zero, |(at, ..)| *at);
    RunSeries {
        span: (Time::ZERO, since_zero(evidence.end())),
        phases: phases.map(|p| bar(&p.name, p.from, p.to)).collect(),
        faults: faults.map(|f| bar(&f.label, f.from, f.to)).collect(),
        leader: leader
            .iter()
            .map(|(at, leader)| (since_zero(*at), leader.clone()))
            .collect(),
        quorum: quorum
            .iter()
            .map(|(at, voters, healthy)| (since_zero(*at), *voters, *healthy))
            .collect(),
        success: evidence
            .clients
            .iter()
            .map(|clients| success_series(evidence, clients))
            .collect(),
        costs: fault_costs(scenario, evidence),
        recording: None,
    }
}

/// The state at the start of the first phase, and all later states.
fn from_zero<T>(states: &[T], zero: Time, time_of: impl Fn(&T) -> Time) -> &[T] {
    let later = states.partition_point(|state| time_of(state) <= zero);
    &states[later.saturating_sub(1)..]
}

/// A population's successes and failures in about 300 buckets.
fn success_series(evidence: &RunEvidence, clients: &ClientEvidence) -> SuccessSeries {
    let first = evidence.zero.since(Time::ZERO).as_secs() as usize;
    let last = evidence.end().since(Time::ZERO).as_secs() as usize;
    let width = (last - first).div_ceil(300).max(1);
    let seconds = &clients.requests.seconds;
    let seconds = &seconds[first.min(seconds.len())..last.min(seconds.len())];
    let sum = |bucket: &[SecondCounts]| {
        bucket
            .iter()
            .fold((0, 0), |(ok, failed), s| (ok + s.ok, failed + s.failed))
    };
    SuccessSeries {
        name: clients.name.clone(),
        bucket: Span::from_secs(width as u64),
        counts: seconds.chunks(width).map(sum).collect(),
    }
}
