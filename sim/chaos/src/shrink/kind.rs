//! Failure kinds: two runs fail in the same way if the same expectation or invariant has the same verdict.

use crate::outcome::{ExpectationOutcome, RunOutcome, Verdict};
use crate::run::expectation_name;
use crate::scenario::{Expectation, Scenario, ScenarioMeasure, ScenarioPhase};
use serde::{Deserialize, Serialize};

/// The way in which a run fails.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FailureKind {
    /// The expectation or invariant, without its bound.
    pub expectation: String,
    /// The verdict of that expectation.
    pub verdict: Verdict,
}

impl FailureKind {
    /// Returns the failure kind of the first expectation that has the run's verdict. Returns `None` if the run passes,
    /// or if two runs of its seed differ, because nondeterminism is reported without shrinking.
    #[must_use]
    pub fn of(run: &RunOutcome) -> Option<Self> {
        if run.verdict.is_acceptable() || run.verdict == Verdict::Nondeterministic {
            return None;
        }
        Some(Self {
            expectation: without_bound(&run.decisive()?.name).to_owned(),
            verdict: run.verdict,
        })
    }

    /// Whether `run` fails in this way, regardless of its other failures.
    #[must_use]
    pub fn occurs_in(&self, run: &RunOutcome) -> bool {
        let is_same = |outcome: &ExpectationOutcome| {
            outcome.verdict == self.verdict && without_bound(&outcome.name) == self.expectation
        };
        run.expectations.iter().any(is_same)
    }

    /// Returns each distinct failure kind of these runs, with the seed of the first run that has it.
    #[must_use]
    pub fn all(runs: &[RunOutcome]) -> Vec<(Self, u64)> {
        let mut kinds: Vec<(Self, u64)> = Vec::new();
        for run in runs {
            if let Some(kind) =
                Self::of(run).filter(|kind| kinds.iter().all(|(one, _)| one != kind))
            {
                kinds.push((kind, run.seed));
            }
        }
        kinds
    }

    /// Returns the scenario's failing expectation, or `None` if an invariant or a phase's goal failed.
    pub(super) fn find_expectation<'a>(&self, scenario: &'a Scenario) -> Option<&'a Expectation> {
        let mut expected = scenario.expect.iter();
        expected.find(|one| without_bound(&expectation_name(one)) == self.expectation)
    }

    /// Whether a safety invariant was violated, which is a bug at any cluster size. Any other failure could be the
    /// result of making the cluster smaller.
    pub(super) fn is_safety(&self) -> bool {
        self.verdict == Verdict::FailSafety
    }

    /// Whether the expectation covers `phase`, and could fail merely because the phase is shorter: a percentage of
    /// fewer requests, or a repair that is cut off.
    pub(super) fn depends_on_length(&self, phase: &ScenarioPhase, scenario: &Scenario) -> bool {
        self.find_expectation(scenario).is_some_and(|expected| {
            let covers_phase = expected
                .phase
                .as_ref()
                .is_none_or(|name| *name == phase.name);
            // These measures can only decrease in a shorter phase, so a shorter phase cannot break an upper bound.
            let is_cumulative = expected.at_least.is_none()
                && matches!(
                    expected.measure,
                    ScenarioMeasure::Leaderless
                        | ScenarioMeasure::LostWrites
                        | ScenarioMeasure::LostVolumes
                        | ScenarioMeasure::Replaced
                        | ScenarioMeasure::Elections
                        | ScenarioMeasure::Crashes
                        | ScenarioMeasure::FailedCalls
                        | ScenarioMeasure::FailedOutsideElections
                );
            covers_phase && !is_cumulative
        })
    }
}

/// Strips the bound: `availability of shoppers >= 99%` becomes `availability of shoppers`.
#[must_use]
pub fn without_bound(name: &str) -> &str {
    let name = name.split(" <= ").next().unwrap_or(name);
    name.split(" >= ").next().unwrap_or(name)
}
