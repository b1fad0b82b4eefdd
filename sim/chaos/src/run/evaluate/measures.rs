//! Calculates each measure from the evidence. A *subject* is what an expectation names in `of`, such as a workload.

use super::client_measures::{availability, outside_elections, recovery};
use super::latency::latency;
use super::measured_value::MeasuredValue;
use super::repair;
use crate::run::evidence::{InjectedFault, PhaseRun, RunEvidence};
use crate::scenario::{Expectation, ScenarioMeasure};
use quorate_manifest::text::count_text;
use quorate_manifest::time::{Span, Time};
use quorate_world::obstacle::ObstacleKind;

/// The value that an expectation measures, or why there was nothing to measure.
pub(super) fn measure(
    evidence: &RunEvidence,
    expected: &Expectation,
) -> Result<MeasuredValue, String> {
    let (from, to) = interval(evidence, expected);
    let subject = expected.of.as_deref().unwrap_or_default();
    let count = |count: usize| MeasuredValue::count(count as u64, "");
    Ok(match expected.measure {
        ScenarioMeasure::Leaderless => leaderless(evidence, from, to)?,
        ScenarioMeasure::Availability => availability(evidence, subject, from, to)?,
        ScenarioMeasure::Latency => latency(evidence, expected, from, to)?,
        ScenarioMeasure::Recovery => recovery(evidence, subject, from, to)?,
        ScenarioMeasure::FailedOutsideElections => outside_elections(evidence, subject, from, to)?,
        ScenarioMeasure::PodsMissing => pods_missing(evidence, subject, from, to)?,
        ScenarioMeasure::WorkloadDown => workload_down(evidence, subject, from, to),
        ScenarioMeasure::WorkersApart => workers_apart(evidence, from, to),
        ScenarioMeasure::Repair => repair::repair(evidence, subject, from, to)?,
        ScenarioMeasure::LostWrites if expected.of.is_some() => {
            repair::lost_writes(evidence, subject, from, to)?
        }
        ScenarioMeasure::Machines => {
            count_at_end(evidence, expected, |phase| phase.machines.get(subject))
        }
        ScenarioMeasure::Voters => {
            count_at_end(evidence, expected, |phase| phase.voters.get(subject))
        }
        ScenarioMeasure::FailedCalls => {
            let before = evidence.phases.iter().rev().find(|phase| phase.to <= from);
            let before = before
                .and_then(|phase| phase.failed_calls.get(subject))
                .copied();
            let after =
                count_at_end(evidence, expected, |phase| phase.failed_calls.get(subject)).value;
            MeasuredValue::count(after.unwrap_or(0) - before.unwrap_or(0), "")
        }
        ScenarioMeasure::Elections => {
            let within = |at: &&Time| **at >= from && **at <= to;
            count(evidence.elections.iter().filter(within).count())
        }
        ScenarioMeasure::Converged => converged(evidence, from, to),
        ScenarioMeasure::LostWrites => lost_writes(evidence),
        ScenarioMeasure::LostVolumes => count_entries_within(&evidence.lost_volumes, from, to),
        ScenarioMeasure::Replaced => count_entries_within(&evidence.replaced, from, to),
        ScenarioMeasure::Crashes => MeasuredValue::count(u64::from(evidence.crashes), ""),
        ScenarioMeasure::Diagnosed => {
            let found = evidence.findings.iter().filter(|code| **code == subject);
            MeasuredValue::count(found.count() as u64, evidence.findings.join(", "))
        }
    })
}

/// Whether a duration or a share was measured in a phase without a fault or a change. Such a value shows at most the
/// effects of earlier phases.
pub(super) fn is_undisturbed(evidence: &RunEvidence, expected: &Expectation) -> bool {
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

/// The interval of the expectation's phase, or of all phases if it names none.
pub(in crate::run) fn interval(evidence: &RunEvidence, expected: &Expectation) -> (Time, Time) {
    let is_named = |phase: &&PhaseRun| Some(&phase.name) == expected.phase.as_ref();
    let phase = evidence.phases.iter().find(is_named);
    phase.map_or((evidence.zero, evidence.end()), |phase| {
        (phase.from, phase.to)
    })
}

fn count_at_end(
    evidence: &RunEvidence,
    expected: &Expectation,
    get: impl Fn(&PhaseRun) -> Option<&u64>,
) -> MeasuredValue {
    let is_named = |phase: &&PhaseRun| Some(&phase.name) == expected.phase.as_ref();
    let phases = &evidence.phases;
    let phase = phases.iter().find(is_named).or(phases.last());
    MeasuredValue::count(phase.and_then(get).copied().unwrap_or(0), "")
}

/// The number of entries within an interval, with their names.
fn count_entries_within(entries: &[(Time, String)], from: Time, to: Time) -> MeasuredValue {
    let within = entries.iter().filter(|(at, _)| (from..=to).contains(at));
    let names: Vec<&str> = within.map(|(_, name)| name.as_str()).collect();
    MeasuredValue::count(names.len() as u64, names.join(", "))
}

fn lost_writes(evidence: &RunEvidence) -> MeasuredValue {
    let (lost, discarded) = (evidence.lost_writes, evidence.discarded_writes);
    let detail = match discarded {
        0 => String::new(),
        _ => format!("{lost}, of which etcd restores discarded {discarded}"),
    };
    MeasuredValue::count(lost, detail)
}

fn leaderless(evidence: &RunEvidence, from: Time, to: Time) -> Result<MeasuredValue, String> {
    if evidence.leader.is_empty() {
        return Err("there was no etcd".to_owned());
    }
    let gaps = evidence.leaderless(from, to);
    let spans = gaps.iter().map(|(start, end)| end.since(*start));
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
    let last_disturbance = ends.chain(changes).max().unwrap_or(from);
    match evidence
        .converged
        .iter()
        .find(|at| **at >= last_disturbance)
    {
        Some(at) => MeasuredValue::ms(at.since(last_disturbance), ""),
        None => MeasuredValue::never("the orchestrator still had work to do at the end"),
    }
}

/// The longest time in which workers could not reach each other. Consecutive episodes count as one.
fn workers_apart(evidence: &RunEvidence, from: Time, to: Time) -> MeasuredValue {
    let (mut started, mut end, mut longest) = (from, None, Span::ZERO);
    let all = evidence.obstacles_within(from, to);
    for episode in all.filter(|it| it.obstacle.kind == ObstacleKind::Network) {
        if end.replace(episode.to) != Some(episode.from) {
            started = episode.from;
        }
        longest = longest.max(episode.to.since(started));
    }
    MeasuredValue::ms(longest, "")
}

/// The longest outage of a workload. An empty `subject` selects every workload.
fn workload_down(evidence: &RunEvidence, subject: &str, from: Time, to: Time) -> MeasuredValue {
    let outages = evidence.workload_outages(from, to).into_iter();
    let selected = outages.filter(|it| subject.is_empty() || it.workload == subject);
    let longest = selected.map(|it| (it.length(), it.workload)).max();
    match longest.unwrap_or_default() {
        (span, name) if subject.is_empty() && !name.is_empty() => {
            MeasuredValue::ms(span, format!("{span}, {name}"))
        }
        (span, _) => MeasuredValue::ms(span, ""),
    }
}

fn pods_missing(
    evidence: &RunEvidence,
    subject: &str,
    from: Time,
    to: Time,
) -> Result<MeasuredValue, String> {
    let states = evidence.pods_missing.get(subject);
    let states = states.ok_or_else(|| format!("{subject} was never deployed"))?;
    let mut longest = Span::ZERO;
    let mut missing_since: Option<Time> = None;
    for (at, missing) in states.iter().filter(|(at, _)| *at <= to) {
        match (*missing > 0, missing_since) {
            (true, None) => missing_since = Some(*at),
            (false, Some(start)) => {
                longest = longest.max(at.max(&from).since(start.max(from)));
                missing_since = None;
            }
            (true, Some(_)) | (false, None) => {}
        }
    }
    if let Some(start) = missing_since {
        longest = longest.max(to.since(start.max(from)));
    }
    Ok(MeasuredValue::ms(longest, ""))
}
