//! Phases that are unavailable by design: no client can write, whatever the reason.
//!
//! Every world is evaluated by the same evidence: by the writes of its clients or, if no client writes, by whether a
//! write from outside could have succeeded.

use super::without_value;
use crate::outcome::{ExpectationOutcome, MeasureUnit, OutcomeKind, Verdict};
use crate::run::evidence::{ClientEvidence, PhaseRun, RunEvidence};
use crate::scenario::Scenario;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::RequestStats;

/// The outcome of each such phase.
///
/// A phase passes if no write succeeds during an uninterrupted period of more than half its length. The other half
/// allows for faults that start later, and for an orchestrator that repairs their effects.
pub(super) fn unavailable_by_design(
    scenario: &Scenario,
    evidence: &RunEvidence,
) -> Vec<ExpectationOutcome> {
    let phase_run = scenario.phases.iter().zip(&evidence.phases);
    let unavailable_phases = phase_run.filter(|(phase, _)| phase.unavailable_by_design);
    unavailable_phases
        .map(|(_, phase_run)| outcome(scenario, evidence, phase_run))
        .collect()
}

fn outcome(
    scenario: &Scenario,
    evidence: &RunEvidence,
    phase_run: &PhaseRun,
) -> ExpectationOutcome {
    let name = format!("no write succeeds in \"{}\", as designed", phase_run.name);
    let skipped = evidence.skipped_in(scenario, Some(&phase_run.name));
    let longest = match longest_without_writes(scenario, evidence, phase_run) {
        Ok(longest) => longest,
        Err(reason) => {
            return match skipped {
                Some(skipped) => without_value(name, Verdict::Skipped, &skipped),
                None => without_value(name, Verdict::Invalid, reason),
            };
        }
    };
    let length = phase_run.to.since(phase_run.from);
    let measured = format!("impossible for {longest} of {length}");
    let (verdict, detail) = match (longest.0 * 2 > length.0, skipped) {
        (true, _) => (Verdict::UnavailableByDesign, measured),
        (false, Some(skipped)) => (Verdict::Skipped, skipped),
        (false, None) => (Verdict::FailSlo, measured),
    };
    ExpectationOutcome {
        name,
        verdict,
        detail,
        value: Some(longest.as_ms()),
        unit: MeasureUnit::Ms,
        kind: OutcomeKind::Other,
    }
}

/// The longest time in a phase in which no write succeeded, or why nothing is known about writes.
fn longest_without_writes(
    scenario: &Scenario,
    evidence: &RunEvidence,
    PhaseRun { from, to, .. }: &PhaseRun,
) -> Result<Span, &'static str> {
    let writers = writers(scenario, evidence);
    if !writers.is_empty() {
        let no_writes = "no client sent a write in this phase";
        return longest_failure(&writers, *from, *to).ok_or(no_writes);
    }
    if evidence.writable.is_empty() {
        return Err(
            "no client sends writes, and it was not observed whether a write could succeed",
        );
    }
    let spans = evidence.unwritable(*from, *to).into_iter();
    let longest = spans.map(|(start, end)| end.since(start)).max();
    Ok(longest.unwrap_or_default())
}

/// The requests of the scenario's writing clients. Clients that a drill or its simulated prediction adds for a single
/// load balancer do not count, because they bypass DNS.
fn writers<'a>(scenario: &Scenario, evidence: &'a RunEvidence) -> Vec<&'a RequestStats> {
    let is_from_scenario = |clients: &&ClientEvidence| {
        let mut scenario_clients = scenario.clients.iter();
        scenario_clients.any(|it| it.name == clients.name && !it.through.contains('@'))
    };
    let writers = evidence.clients.iter().filter(|clients| clients.writes);
    writers
        .filter(is_from_scenario)
        .map(|clients| &clients.requests)
        .collect()
}

/// The longest time in which writes failed and none succeeded, counting each write in the second in which it started.
/// `None` if there was no write.
fn longest_failure(writers: &[&RequestStats], from: Time, to: Time) -> Option<Span> {
    let second = |time: Time| time.since(Time::ZERO).as_secs() as usize;
    let (mut longest, mut failing_since, mut has_writes) = (0, None, false);
    for at in second(from)..second(to) {
        let counts = writers.iter().filter_map(|writes| writes.seconds.get(at));
        let (ok, failed) = counts.fold((0, 0), |(ok, failed), counts| {
            (ok + counts.ok, failed + counts.failed)
        });
        has_writes |= ok + failed > 0;
        if ok > 0 {
            failing_since = None;
        } else if failed > 0 {
            let start = *failing_since.get_or_insert(at);
            longest = longest.max(at + 1 - start);
        }
    }
    has_writes.then(|| Span::from_secs(longest as u64))
}
