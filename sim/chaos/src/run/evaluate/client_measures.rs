//! Measures of the impact on clients: the share of requests that succeeded, and how long faults made requests fail.

use super::measured_value::MeasuredValue;
use crate::outcome::MeasureUnit;
use crate::run::evidence::{ClientEvidence, RunEvidence};
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::RequestStats;
use quorate_world::traffic::stats::RECOVERY_PERIOD;

/// Failures within this time after an election are attributed to the election, because clients were still waiting for
/// the new leader.
const ELECTION_MARGIN: Span = Span::from_secs(2);

/// The first failure after a fault occurs within this time: resolvers cache a record for one TTL, and a request may
/// wait for its whole timeout.
const FIRST_FAILURE_LIMIT: Span = Span::from_secs(120);

/// The requests of a population (a named group of clients), if it sent any in this interval.
pub(super) fn requests<'a>(
    evidence: &'a RunEvidence,
    name: &str,
    from: Time,
    to: Time,
) -> Result<&'a RequestStats, String> {
    let mut clients = evidence.clients.iter();
    let found = clients.find(|clients| clients.name == name);
    let found = found.ok_or_else(|| format!("there are no clients called {name}"))?;
    match found.requests.between(from, to) {
        (_, 0) => Err(format!("{name} sent no requests")),
        _ => Ok(&found.requests),
    }
}

pub(super) fn availability(
    evidence: &RunEvidence,
    population: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let (mut ok, mut ended) = (0, 0);
    let is_selected =
        |clients: &&ClientEvidence| population.is_empty() || clients.name == population;
    for clients in evidence.clients.iter().filter(is_selected) {
        let (good, all) = clients.requests.between(from, to);
        ok += good;
        ended += all;
    }
    if ended == 0 {
        let who = if population.is_empty() {
            "clients"
        } else {
            population
        };
        return Err(format!("{who} sent no requests"));
    }
    let failed = ended - ok;
    Ok(MeasuredValue {
        value: Some(ok * 1_000_000 / ended),
        unit: MeasureUnit::Share,
        detail: format!("{failed} of {ended} failed"),
        requests: Some((ok, ended)),
        outlier: None,
    })
}

pub(super) fn recovery(
    evidence: &RunEvidence,
    population: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let requests = requests(evidence, population, from, to)?;
    let mut faults = evidence.faults_within(from, to).peekable();
    if faults.peek().is_none() {
        return Err("no fault began, so there was nothing to recover from".to_owned());
    }
    let mut worst = (Span::ZERO, String::new());
    for (index, injected) in faults {
        let next = evidence.injected[index + 1..]
            .iter()
            .find(|next| next.from > injected.from);
        let until = next
            .map_or(to, |next| next.from)
            .max(injected.from + Span(1));
        let span = failures_after(evidence, requests, injected.from, until).0;
        if span > worst.0 {
            worst = (span, injected.label.clone());
        }
    }
    Ok(MeasuredValue::ms(worst.0, worst.1))
}

pub(super) fn outside_elections(
    evidence: &RunEvidence,
    population: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let requests = requests(evidence, population, from, to)?;
    let mut gaps = evidence.leaderless(evidence.zero, to);
    // A leadership transfer leaves no time without a leader, but drops the writes that the old leader was proposing.
    gaps.extend(evidence.elections.iter().map(|at| (*at, *at)));
    let overlaps_election = |start: Time, end: Time| {
        gaps.iter()
            .any(|(begin, stop)| start <= *stop + ELECTION_MARGIN && end >= *begin)
    };
    let other_failures: Vec<Time> = requests
        .failures
        .iter()
        .filter(|f| f.start >= from && f.start < to && !overlaps_election(f.start, f.end))
        .map(|f| f.start)
        .collect();
    let first = other_failures
        .first()
        .map(|at| Time(at.since(evidence.zero).0));
    let detail = first.map_or(String::new(), |at| format!("the first began at {at}"));
    Ok(MeasuredValue::count(other_failures.len() as u64, detail))
}

/// For how long after `from` requests failed, and how many. Counts requests that were in flight then or started later,
/// up to the first interval without failures, and before `until`. Later failures have another cause, such as the return
/// of a machine.
pub(in crate::run) fn failures_after(
    evidence: &RunEvidence,
    requests: &RequestStats,
    from: Time,
    until: Time,
) -> (Span, u64) {
    let (mut last, mut count) = (from, 0);
    // Failures are sorted by their end times.
    for failure in requests
        .failures
        .iter()
        .filter(|f| f.end > from && f.end <= until)
    {
        let limit = if count == 0 {
            FIRST_FAILURE_LIMIT
        } else {
            RECOVERY_PERIOD
        };
        if failure.end.since(last) > limit + evidence.longer_caching {
            break;
        }
        last = failure.end;
        count += 1;
    }
    (last.since(from), count)
}
