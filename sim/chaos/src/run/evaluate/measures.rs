//! How each measure of an expectation is taken from the evidence.

use super::client_measures::{availability, outside_elections, recovery};
use super::latency::latency;
use super::measured_value::MeasuredValue;
use super::repair;
use crate::run::evidence::{InjectedFault, PlayedPhase, RunEvidence};
use crate::scenario::{Expectation, ScenarioMeasure};
use quorate_manifest::text::count_text;
use quorate_manifest::time::{Span, Time};
use quorate_world::obstacle::ObstacleKind;

/// What an expectation measures, or why there was nothing to measure.
pub(super) fn measure(
    evidence: &RunEvidence,
    expected: &Expectation,
) -> Result<MeasuredValue, String> {
    let (from, to) = interval(evidence, expected);
    let of = expected.of.as_deref().unwrap_or_default();
    let count = |count: usize| MeasuredValue::count(count as u64, "");
    Ok(match expected.measure {
        ScenarioMeasure::Leaderless => leaderless(evidence, from, to)?,
        ScenarioMeasure::Availability => availability(evidence, of, from, to)?,
        ScenarioMeasure::Latency => latency(evidence, expected, from, to)?,
        ScenarioMeasure::Recovery => recovery(evidence, of, from, to)?,
        ScenarioMeasure::FailedOutsideElections => outside_elections(evidence, of, from, to)?,
        ScenarioMeasure::PodsMissing => pods_missing(evidence, of, from, to)?,
        ScenarioMeasure::WorkloadDown => workload_down(evidence, of, from, to),
        ScenarioMeasure::WorkersApart => workers_apart(evidence, from, to),
        ScenarioMeasure::Repair => repair::repair(evidence, of, from, to)?,
        ScenarioMeasure::LostWrites if expected.of.is_some() => {
            repair::lost_writes(evidence, of, from, to)?
        }
        ScenarioMeasure::Machines => at_end(evidence, expected, |phase| phase.machines.get(of)),
        ScenarioMeasure::Voters => at_end(evidence, expected, |phase| phase.voters.get(of)),
        ScenarioMeasure::FailedCalls => {
            let before = evidence.phases.iter().rev().find(|phase| phase.to <= from);
            let before = before.and_then(|phase| phase.failed_calls.get(of)).copied();
            let after = at_end(evidence, expected, |phase| phase.failed_calls.get(of)).value;
            MeasuredValue::count(after.unwrap_or(0) - before.unwrap_or(0), "")
        }
        ScenarioMeasure::Elections => {
            let within = |at: &&Time| **at >= from && **at <= to;
            count(evidence.elections.iter().filter(within).count())
        }
        ScenarioMeasure::Converged => converged(evidence, from, to),
        ScenarioMeasure::LostWrites => lost_writes(evidence),
        ScenarioMeasure::LostVolumes => named_within(&evidence.lost_volumes, from, to),
        ScenarioMeasure::Replaced => named_within(&evidence.replaced, from, to),
        ScenarioMeasure::Crashes => MeasuredValue::count(u64::from(evidence.crashes), ""),
        ScenarioMeasure::Diagnosed => {
            let found = evidence.findings.iter().filter(|code| **code == of);
            MeasuredValue::count(found.count() as u64, evidence.findings.join(", "))
        }
    })
}

/// Whether a time or a share was measured in a phase without a fault and without a change: then it
/// shows at most what came before.
pub(super) fn is_calm(evidence: &RunEvidence, expected: &Expectation) -> bool {
    let shows_faults = match expected.measure {
        ScenarioMeasure::Leaderless
        | ScenarioMeasure::Converged
        | ScenarioMeasure::Availability
        | ScenarioMeasure::Latency
        | ScenarioMeasure::Recovery
        | ScenarioMeasure::Repair
        | ScenarioMeasure::WorkloadDown
        | ScenarioMeasure::WorkersApart
        | ScenarioMeasure::PodsMissing => expected.phase.is_some(),
        ScenarioMeasure::FailedOutsideElections
        | ScenarioMeasure::LostWrites
        | ScenarioMeasure::LostVolumes
        | ScenarioMeasure::Replaced
        | ScenarioMeasure::Machines
        | ScenarioMeasure::Voters
        | ScenarioMeasure::Elections
        | ScenarioMeasure::Crashes
        | ScenarioMeasure::Diagnosed
        | ScenarioMeasure::FailedCalls => false,
    };
    let (from, to) = interval(evidence, expected);
    let mut changes = evidence.changes.iter();
    let mut earlier = evidence.injected.iter().filter(|fault| fault.from < from);
    shows_faults
        && evidence.faults_within(from, to).next().is_none()
        && !earlier.any(|fault| fault.to > from)
        && !changes.any(|at| (from..to).contains(at))
}

/// The phase that is meant, or all of them.
pub(in crate::run) fn interval(evidence: &RunEvidence, expected: &Expectation) -> (Time, Time) {
    let named = |phase: &&PlayedPhase| Some(&phase.name) == expected.phase.as_ref();
    let phase = evidence.phases.iter().find(named);
    phase.map_or((evidence.zero, evidence.end()), |phase| {
        (phase.from, phase.to)
    })
}

fn at_end(
    evidence: &RunEvidence,
    expected: &Expectation,
    get: impl Fn(&PlayedPhase) -> Option<&u64>,
) -> MeasuredValue {
    let named = |phase: &&PlayedPhase| Some(&phase.name) == expected.phase.as_ref();
    let phases = &evidence.phases;
    let phase = phases.iter().find(named).or(phases.last());
    MeasuredValue::count(phase.and_then(get).copied().unwrap_or(0), "")
}

/// The number of things that something happened to in this time, with their names.
fn named_within(all: &[(Time, String)], from: Time, to: Time) -> MeasuredValue {
    let within = all.iter().filter(|(at, _)| (from..=to).contains(at));
    let names: Vec<&str> = within.map(|(_, name)| name.as_str()).collect();
    MeasuredValue::count(names.len() as u64, names.join(", "))
}

fn lost_writes(evidence: &RunEvidence) -> MeasuredValue {
    let (lost, given_up) = (evidence.lost_writes, evidence.given_up_writes);
    let detail = match given_up {
        0 => String::new(),
        _ => format!("{lost}, of which etcd restores discarded {given_up}"),
    };
    MeasuredValue::count(lost, detail)
}

fn leaderless(evidence: &RunEvidence, from: Time, to: Time) -> Result<MeasuredValue, String> {
    if evidence.leader.is_empty() {
        return Err("there was no etcd".to_owned());
    }
    let gaps = evidence.leaderless(from, to);
    let spans = gaps.iter().map(|(begin, end)| end.since(*begin));
    let longest = spans.max().unwrap_or_default();
    Ok(MeasuredValue::ms(longest, count_text(gaps.len(), "gap")))
}

fn converged(evidence: &RunEvidence, from: Time, to: Time) -> MeasuredValue {
    let within = |at: Time| at >= from && at <= to;
    let faults = evidence.injected.iter();
    let ends = faults
        .filter(|fault: &&InjectedFault| within(fault.from))
        .map(|fault| fault.to);
    let changes = evidence.changes.iter().copied().filter(|at| within(*at));
    let last = ends.chain(changes).max().unwrap_or(from);
    match evidence.converged.iter().find(|at| **at >= last) {
        Some(at) => MeasuredValue::ms(at.since(last), ""),
        None => MeasuredValue::never("the orchestrator still had work to do at the end"),
    }
}

fn workers_apart(evidence: &RunEvidence, from: Time, to: Time) -> MeasuredValue {
    let (mut began, mut end, mut longest) = (from, None, Span::ZERO);
    let all = evidence.obstacles_within(from, to);
    for episode in all.filter(|it| it.obstacle.kind == ObstacleKind::Network) {
        if end.replace(episode.to) != Some(episode.from) {
            began = episode.from;
        }
        longest = longest.max(episode.to.since(began));
    }
    MeasuredValue::ms(longest, "")
}

/// `of` is empty for any workload.
fn workload_down(evidence: &RunEvidence, of: &str, from: Time, to: Time) -> MeasuredValue {
    let outages = evidence.workload_outages(from, to).into_iter();
    let meant = outages.filter(|it| of.is_empty() || it.workload == of);
    let longest = meant.map(|it| (it.length(), it.workload)).max();
    match longest.unwrap_or_default() {
        (span, name) if of.is_empty() && !name.is_empty() => {
            MeasuredValue::ms(span, format!("{span}, {name}"))
        }
        (span, _) => MeasuredValue::ms(span, ""),
    }
}

fn pods_missing(
    evidence: &RunEvidence,
    of: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let states = evidence.pods_missing.get(of);
    let states = states.ok_or_else(|| format!("{of} was never deployed"))?;
    let mut longest = Span::ZERO;
    let mut since: Option<Time> = None;
    for (at, missing) in states.iter().filter(|(at, _)| *at <= to) {
        match (*missing > 0, since) {
            (true, None) => since = Some(*at),
            (false, Some(begin)) => {
                longest = longest.max(at.max(&from).since(begin.max(from)));
                since = None;
            }
            (true, Some(_)) | (false, None) => {}
        }
    }
    if let Some(begin) = since {
        longest = longest.max(to.since(begin.max(from)));
    }
    Ok(MeasuredValue::ms(longest, ""))
}
