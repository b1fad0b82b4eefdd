//! Cuts a failing run down to what it needs, as long as it still fails in the same way: the fewest faults,
//! then the fewest clients, phases, nodes and workloads, then shorter and rounder times.
//!
//! A function of the run and of the answers to its trials: which of several runs fails first. Knows neither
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

/// Failures that are cut down, for each scenario: more would take too long.
pub const MOST_SHRUNK: usize = 5;

/// After so many rounds little is left to find, and each takes as many runs as the last.
const MOST_ROUNDS: usize = 3;

/// A scenario that fails with its first seed, and all that it refers to.
#[derive(Debug, Clone, PartialEq)]
pub struct FailingRun {
    /// The scenario.
    pub scenario: Scenario,
    /// Its manifests, by the paths that it gives.
    pub manifests: BTreeMap<String, Manifest>,
}

/// Makes runs until one fails in the same way, and returns its index.
pub type FindFailing<'a> = dyn FnMut(&[FailingRun]) -> Option<usize> + 'a;

impl FailingRun {
    /// A scenario that fails with this seed.
    #[must_use]
    pub fn new(scenario: &Scenario, manifests: BTreeMap<String, Manifest>, seed: u64) -> Self {
        let mut scenario = scenario.clone();
        (scenario.first_seed, scenario.seeds) = (seed, 1);
        // What is removed must not change the machines that other faults hit.
        for (at, phase) in scenario.phases.iter_mut().enumerate() {
            for (number, fault) in phase.faults.iter_mut().enumerate() {
                fault.drawn_as = Some(fault.draw_place(at, number));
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

    /// Whether a user could run it.
    fn is_valid(&self) -> bool {
        let found = validate(&self.scenario, self.manifest());
        found.iter().all(|one| one.severity != Severity::Error)
            && self.manifests.values().all(can_be_simulated)
    }
}

/// The smallest run that was found with at most so many trials.
pub fn shrink(
    run: FailingRun,
    kind: &FailureKind,
    most_runs: usize,
    find: &mut FindFailing<'_>,
) -> FailingRun {
    let mut shrinker = Shrinker {
        best: run,
        kind,
        left: most_runs,
        find,
    };
    for _ in 0..MOST_ROUNDS {
        let before = shrinker.best.clone();
        shrinker.remove_parts();
        shrinker.try_each(surroundings::without_one);
        shrinker.try_each(topology::with_less);
        shrinker.try_each(times::with_less);
        if shrinker.best == before {
            break;
        }
    }
    shrinker.try_each(surroundings::without_marks);
    shrinker.best
}

struct Shrinker<'a, 'f> {
    /// The smallest run so far that fails.
    best: FailingRun,
    kind: &'a FailureKind,
    /// Runs that may still be made.
    left: usize,
    find: &'a mut FindFailing<'f>,
}

impl Shrinker<'_, '_> {
    /// The first of these that still fails becomes the best one. Returns its index.
    fn adopt_first(&mut self, smaller: Vec<FailingRun>) -> Option<usize> {
        let valid = smaller.into_iter().enumerate();
        let valid = valid.filter(|(_, run)| *run != self.best && run.is_valid());
        let (places, mut runs): (Vec<usize>, Vec<FailingRun>) = valid.take(self.left).unzip();
        if runs.is_empty() {
            return None;
        }
        let found = (self.find)(&runs);
        self.left -= found.map_or(runs.len(), |at| at + 1);
        let at = found?;
        self.best = runs.swap_remove(at);
        Some(places[at])
    }

    /// Tries all ways to make a run smaller, in order. Each way has to make it smaller for good.
    fn try_each(&mut self, ways: fn(&FailingRun, &FailureKind) -> Vec<FailingRun>) {
        let mut tried = 0;
        loop {
            let mut smaller = ways(&self.best, self.kind);
            if tried >= smaller.len() {
                return;
            }
            match self.adopt_first(smaller.split_off(tried)) {
                // Those before it are needed, and its place is that of the next one now.
                Some(found) => tried += found,
                None => return,
            }
        }
    }
}
