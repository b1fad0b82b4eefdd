//! Minimizes a scenario's *parts*, its faults and changes, by delta debugging (Zeller and Hildebrandt, "Simplifying and
//! Isolating Failure-Inducing Input", 2002).

use super::{FailingRun, Shrinker};
use crate::scenario::Scenario;
use quorate_world::fault::retain_positions;

/// The position of a fault or a change in a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PartPosition {
    phase: usize,
    is_change: bool,
    index: usize,
}

impl Shrinker<'_, '_> {
    /// Removes faults and changes that the failure does not need.
    pub(super) fn remove_parts(&mut self) {
        let original = self.best.clone();
        let mut kept = parts(&original.scenario);
        if self.adopt_first(vec![with_parts(&original, &[])]).is_some() {
            return;
        }
        let mut granularity = 2;
        while kept.len() > 1 {
            let chunk_size = kept.len().div_ceil(granularity);
            let mut subsets: Vec<Vec<PartPosition>> =
                kept.chunks(chunk_size).map(<[_]>::to_vec).collect();
            let chunk_count = subsets.len();
            // With two chunks, each is already the complement of the other.
            if chunk_count > 2 {
                let complements = |chunk: &Vec<PartPosition>| {
                    let complements = kept.iter().filter(|part| !chunk.contains(part));
                    complements.copied().collect()
                };
                let complements: Vec<Vec<PartPosition>> = subsets.iter().map(complements).collect();
                subsets.extend(complements);
            }
            let candidates = subsets
                .iter()
                .map(|set| with_parts(&original, set))
                .collect();
            match self.adopt_first(candidates) {
                Some(at) => {
                    kept = subsets.swap_remove(at);
                    granularity = if at < chunk_count {
                        2
                    } else {
                        (granularity - 1).max(2)
                    };
                }
                None if chunk_size == 1 => return,
                None => granularity = (granularity * 2).min(kept.len()),
            }
        }
    }
}

fn parts(scenario: &Scenario) -> Vec<PartPosition> {
    let mut parts = Vec::new();
    for (phase, planned) in scenario.phases.iter().enumerate() {
        for (is_change, count) in [(false, planned.faults.len()), (true, planned.changes.len())] {
            parts.extend((0..count).map(|index| PartPosition {
                phase,
                is_change,
                index,
            }));
        }
    }
    parts
}

/// Returns the run with only these faults and changes.
fn with_parts(original: &FailingRun, kept: &[PartPosition]) -> FailingRun {
    let mut run = original.clone();
    for (phase, planned) in run.scenario.phases.iter_mut().enumerate() {
        let is_kept = |is_change, index| {
            kept.contains(&PartPosition {
                phase,
                is_change,
                index,
            })
        };
        retain_positions(&mut planned.faults, |index| is_kept(false, index));
        retain_positions(&mut planned.changes, |index| is_kept(true, index));
    }
    run
}
