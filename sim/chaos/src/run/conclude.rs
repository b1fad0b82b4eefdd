//! Turns the evidence (measurements) of a run into its outcome, with the same rules for every world.

use super::evaluate::evaluate;
use super::evidence::RunEvidence;
use super::series::{client_requests, recoveries, series};
use crate::outcome::{
    ExpectationOutcome, MeasureUnit, OutcomeKind, RunDiagnosis, RunOutcome, Verdict,
};
use crate::scenario::Scenario;
use quorate_manifest::time::{Span, Time};
use quorate_world::timeline::TimelineNote;

/// The facts that a world reports about a run, in addition to its evidence.
#[derive(Debug, Default)]
pub struct RunFacts {
    /// The seed.
    pub seed: u64,
    /// The hash of everything that happened.
    pub trace_hash: u64,
    /// The number of events.
    pub events: u64,
    /// The time from the first event to the last.
    pub simulated: Span,
    /// The checks that this world makes in every run. They precede the scenario's expectations.
    pub checks: Vec<ExpectationOutcome>,
    /// The timeline, on the world's clock.
    pub notes: Vec<TimelineNote>,
    /// The names and values of the run's parameters, for reports.
    pub parameters: Vec<(String, String)>,
}

/// The outcome of a run.
#[must_use]
pub fn conclude(scenario: &Scenario, evidence: &RunEvidence, facts: RunFacts) -> RunOutcome {
    let mut expectations = facts.checks;
    if !evidence.phases.is_empty() {
        expectations.extend(evaluate(scenario, evidence));
    }
    let worst = expectations.iter().map(|outcome| outcome.verdict).max();
    let zero = evidence.zero;
    let notes = facts.notes.into_iter().filter(|note| note.at >= zero);
    let since_zero = |note: TimelineNote| TimelineNote {
        at: Time(note.at.since(zero).0),
        ..note
    };
    RunOutcome {
        scenario: scenario.name.clone(),
        seed: facts.seed,
        verdict: worst.unwrap_or(Verdict::Invalid),
        trace_hash: format!("{:016x}", facts.trace_hash),
        events: facts.events,
        simulated: facts.simulated,
        expectations,
        recoveries: recoveries(evidence),
        clients: client_requests(evidence),
        parameters: facts.parameters,
        reached: evidence.reached.clone(),
        diagnosis: RunDiagnosis::default(),
        notes: notes.map(since_zero).collect(),
        series: series(scenario, evidence),
    }
}

/// A check that measures no value.
#[must_use]
pub fn check(name: impl Into<String>, verdict: Verdict, detail: String) -> ExpectationOutcome {
    ExpectationOutcome {
        name: name.into(),
        verdict,
        detail,
        value: None,
        unit: MeasureUnit::None,
        kind: OutcomeKind::Other,
    }
}

/// A failed validity check if there are any `reasons` why the run proves nothing.
#[must_use]
pub fn validity(name: &str, reasons: &[String]) -> Option<ExpectationOutcome> {
    (!reasons.is_empty()).then(|| ExpectationOutcome {
        kind: OutcomeKind::InvalidRun,
        ..check(name, Verdict::Invalid, reasons.join("; "))
    })
}
