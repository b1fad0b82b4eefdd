//! How a run fails: the same expectation or invariant, with the same verdict.

use crate::outcome::{ExpectationOutcome, RunOutcome, Verdict};
use crate::run::expectation_name;
use crate::scenario::{Expectation, Scenario, ScenarioMeasure, ScenarioPhase};
use serde::{Deserialize, Serialize};

/// A way to fail.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FailureKind {
    /// The expectation or invariant, without its bound.
    pub expectation: String,
    /// Its verdict.
    pub verdict: Verdict,
}

impl FailureKind {
    /// How a run fails, by its first expectation with its verdict. None if it holds, or if two runs of its
    /// seed differ: that needs no smaller run.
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

    /// Whether another run fails in the same way, whatever else fails in it.
    #[must_use]
    pub fn is_in(&self, run: &RunOutcome) -> bool {
        let is_same = |outcome: &ExpectationOutcome| {
            outcome.verdict == self.verdict && without_bound(&outcome.name) == self.expectation
        };
        run.expectations.iter().any(is_same)
    }

    /// Each way in which some of these runs fail, with the first run that does.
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

    /// The expectation of a scenario that fails; none for invariants and for what phases wait for.
    pub(super) fn expected<'a>(&self, scenario: &'a Scenario) -> Option<&'a Expectation> {
        let mut expected = scenario.expect.iter();
        expected.find(|one| without_bound(&expectation_name(one)) == self.expectation)
    }

    /// Whether something happened that must never happen, so that any smaller run with it tells as much. Of
    /// all other failures a smaller cluster would be an excuse.
    pub(super) fn is_safety(&self) -> bool {
        self.verdict == Verdict::FailSafety
    }

    /// Whether the expectation is about a phase, and could be broken by less time there alone: a share of
    /// fewer requests, or a repair that is cut off.
    pub(super) fn judges(&self, phase: &ScenarioPhase, scenario: &Scenario) -> bool {
        self.expected(scenario).is_some_and(|expected| {
            let is_meant = expected
                .phase
                .as_ref()
                .is_none_or(|name| *name == phase.name);
            // In a shorter time these happen more rarely.
            let only_adds_up = expected.at_least.is_none()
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
            is_meant && !only_adds_up
        })
    }
}

/// `availability of shoppers` of `availability of shoppers >= 99%`.
#[must_use]
pub fn without_bound(name: &str) -> &str {
    let name = name.split(" <= ").next().unwrap_or(name);
    name.split(" >= ").next().unwrap_or(name)
}
