//! Phases that are unavailable by design: no client can write, whatever the reason.
//!
//! Every world is judged here, by the same evidence: by the writes of its clients, or, if none writes,
//! by whether a write from outside could have succeeded.

use super::without_value;
use crate::outcome::{ExpectationOutcome, MeasureUnit, OutcomeKind, Verdict};
use crate::run::evidence::{ClientEvidence, PlayedPhase, RunEvidence};
use crate::scenario::Scenario;
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::RequestStats;

/// The outcome of each such phase.
///
/// A phase passes if for more than half of it, without a break, no write succeeds. The rest is for
/// faults that begin later, and for an orchestrator that repairs what they did.
pub(super) fn unavailable_by_design(
    scenario: &Scenario,
    evidence: &RunEvidence,
) -> Vec<ExpectationOutcome> {
    let played = scenario.phases.iter().zip(&evidence.phases);
    let marked = played.filter(|(phase, _)| phase.unavailable_by_design);
    marked
        .map(|(_, played)| outcome(scenario, evidence, played))
        .collect()
}

fn outcome(
    scenario: &Scenario,
    evidence: &RunEvidence,
    played: &PlayedPhase,
) -> ExpectationOutcome {
    let name = format!("no write succeeds in \"{}\", as designed", played.name);
    let skipped = evidence.skipped_in(scenario, Some(&played.name));
    let longest = match longest_without_writes(scenario, evidence, played) {
        Ok(longest) => longest,
        Err(reason) => {
            return match skipped {
                Some(skipped) => without_value(name, Verdict::Skipped, &skipped),
                None => without_value(name, Verdict::Invalid, reason),
            };
        }
    };
    let whole = played.to.since(played.from);
    let measured = format!("impossible for {longest} of {whole}");
    let (verdict, detail) = match (longest.0 * 2 > whole.0, skipped) {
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
    PlayedPhase { from, to, .. }: &PlayedPhase,
) -> Result<Span, &'static str> {
    let writers = writers(scenario, evidence);
    if !writers.is_empty() {
        let nothing = "no client sent a write in this phase";
        return longest_failure(&writers, *from, *to).ok_or(nothing);
    }
    if evidence.writable.is_empty() {
        return Err(
            "no client sends writes, and it was not observed whether a write could succeed",
        );
    }
    let spans = evidence.unwritable(*from, *to).into_iter();
    let longest = spans.map(|(begin, end)| end.since(begin)).max();
    Ok(longest.unwrap_or_default())
}

/// Requests of the scenario's clients that write. Those that a drill or its prediction adds for a single
/// load balancer do not count: they use its address, whatever happens to names.
fn writers<'a>(scenario: &Scenario, evidence: &'a RunEvidence) -> Vec<&'a RequestStats> {
    let is_own = |clients: &&ClientEvidence| {
        let mut own = scenario.clients.iter();
        own.any(|own| own.name == clients.name && !own.through.contains('@'))
    };
    let writers = evidence.clients.iter().filter(|clients| clients.writes);
    writers
        .filter(is_own)
        .map(|clients| &clients.requests)
        .collect()
}

/// The longest time in which writes failed and none succeeded, by the second in which they began. None if
/// there was no write.
fn longest_failure(writers: &[&RequestStats], from: Time, to: Time) -> Option<Span> {
    let second = |time: Time| time.since(Time::ZERO).as_secs() as usize;
    let (mut longest, mut since, mut any) = (0, None, false);
    for now in second(from)..second(to) {
        let counts = writers.iter().filter_map(|writes| writes.seconds.get(now));
        let (ok, failed) = counts.fold((0, 0), |(ok, failed), counts| {
            (ok + counts.ok, failed + counts.failed)
        });
        any |= ok + failed > 0;
        if ok > 0 {
            since = None;
        } else if failed > 0 {
            let begin = *since.get_or_insert(now);
            longest = longest.max(now + 1 - begin);
        }
    }
    any.then(|| Span::from_secs(longest as u64))
}
