//! Shrinks a failing run for as long as it still fails in the same way: first to the fewest faults, then to the fewest
//! clients, phases, nodes and workloads, then to shorter and rounder times.
//!
//! The result depends only on the run and on which candidate of each batch fails first. This module uses neither
//! threads nor files.

mod kind;
mod parts;
mod surroundings;
#[cfg(test)]
mod tests;
mod times;
mod topology;
mod written;

pub use kind::{FailureKind, without_bound};
pub use written::{ShrunkFailure, ShrunkFile};

use crate::run::{can_be_simulated, validate};
use crate::scenario::Scenario;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeMap;

/// The maximum number of failures to shrink per scenario. More would take too long.
pub const MAX_SHRUNK_FAILURES: usize = 5;

/// The maximum number of passes over all reductions. Further rounds find little, and each costs as many runs as the
/// previous round.
const MAX_ROUNDS: usize = 3;

/// A scenario that fails with its first seed, and the manifests that it refers to.
#[derive(Debug, Clone, PartialEq)]
pub struct FailingRun {
    /// The scenario.
    pub scenario: Scenario,
    /// The manifests, keyed by their paths in the scenario.
    pub manifests: BTreeMap<String, Manifest>,
}

/// Simulates the candidates until one fails in the same way, and returns its index.
pub type FindFailing<'a> = dyn FnMut(&[FailingRun]) -> Option<usize> + 'a;

impl FailingRun {
    /// Creates a failing run from a scenario that fails with `seed`.
    #[must_use]
    pub fn new(scenario: &Scenario, manifests: BTreeMap<String, Manifest>, seed: u64) -> Self {
        let mut scenario = scenario.clone();
        (scenario.first_seed, scenario.seeds) = (seed, 1);
        // Pin each fault's random stream, so that removing a fault does not change which machines the others hit.
        for (at, phase) in scenario.phases.iter_mut().enumerate() {
            for (number, fault) in phase.faults.iter_mut().enumerate() {
                fault.drawn_as = Some(fault.draw_position(at, number));
            }
        }
        Self {
            scenario,
            manifests,
        }
    }

    fn manifest(&self) -> &Manifest {
        &self.manifests[&self.scenario.manifest]
    }

    /// Whether the scenario and its manifests pass validation.
    fn is_valid(&self) -> bool {
        let findings = validate(&self.scenario, self.manifest());
        findings.iter().all(|one| one.severity != Severity::Error)
            && self.manifests.values().all(can_be_simulated)
    }
}

/// Returns the smallest failing run that was found within `max_runs` trials.
pub fn shrink(
    run: FailingRun,
    kind: &FailureKind,
    max_runs: usize,
    find: &mut FindFailing<'_>,
) -> FailingRun {
    let mut shrinker = Shrinker {
        best: run,
        kind,
        runs_left: max_runs,
        find,
    };
    for _ in 0..MAX_ROUNDS {
        let before = shrinker.best.clone();
        shrinker.remove_parts();
        shrinker.try_each(surroundings::without_one);
        shrinker.try_each(topology::with_smaller_cluster);
        shrinker.try_each(times::with_shorter_times);
        if shrinker.best == before {
            break;
        }
    }
    shrinker.try_each(surroundings::without_shrink_aids);
    shrinker.best
}

struct Shrinker<'a, 'f> {
    /// The smallest failing run so far.
    best: FailingRun,
    kind: &'a FailureKind,
    runs_left: usize,
    find: &'a mut FindFailing<'f>,
}

impl Shrinker<'_, '_> {
    /// Adopts the first candidate that still fails as the best run, and returns its index.
    fn adopt_first(&mut self, candidates: Vec<FailingRun>) -> Option<usize> {
        let valid = candidates.into_iter().enumerate();
        let valid = valid.filter(|(_, run)| *run != self.best && run.is_valid());
        let (indexes, mut runs): (Vec<usize>, Vec<FailingRun>) = valid.take(self.runs_left).unzip();
        if runs.is_empty() {
            return None;
        }
        let found = (self.find)(&runs);
        self.runs_left -= found.map_or(runs.len(), |at| at + 1);
        let at = found?;
        self.best = runs.swap_remove(at);
        Some(indexes[at])
    }

    /// Tries each candidate from `reductions`, in order. Every candidate must be strictly smaller than its input.
    fn try_each(&mut self, reductions: fn(&FailingRun, &FailureKind) -> Vec<FailingRun>) {
        let mut tried = 0;
        loop {
            let mut smaller = reductions(&self.best, self.kind);
            if tried >= smaller.len() {
                return;
            }
            match self.adopt_first(smaller.split_off(tried)) {
                // Skip the earlier candidates, which did not fail. The adopted candidate is missing from the next list,
                // so its successor takes its index.
                Some(found) => tried += found,
                None => return,
            }
        }
    }
}
