//! Minimizes faults and changes by delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing
//! Input", 2002).

use super::{FailingRun, Shrinker};
use crate::scenario::Scenario;
use quorate_world::fault::retain_positions;

/// The position of a fault or a change in a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PartPosition {
    phase: usize,
    is_change: bool,
    number: usize,
}

impl Shrinker<'_, '_> {
    /// Removes faults and changes that the failure does not need.
    pub(super) fn remove_parts(&mut self) {
        let original = self.best.clone();
        let mut kept = parts(&original.scenario);
        if self.adopt_first(vec![with_parts(&original, &[])]).is_some() {
            return;
        }
        let mut pieces = 2;
        while kept.len() > 1 {
            let size = kept.len().div_ceil(pieces);
            let mut sets: Vec<Vec<PartPosition>> = kept.chunks(size).map(<[_]>::to_vec).collect();
            let chunk_count = sets.len();
            // With two chunks, each is already the complement of the other.
            if chunk_count > 2 {
                let others = |piece: &Vec<PartPosition>| {
                    let others = kept.iter().filter(|part| !piece.contains(part));
                    others.copied().collect()
                };
                let others: Vec<Vec<PartPosition>> = sets.iter().map(others).collect();
                sets.extend(others);
            }
            let tried = sets.iter().map(|set| with_parts(&original, set)).collect();
            match self.adopt_first(tried) {
                Some(at) => {
                    kept = sets.swap_remove(at);
                    pieces = if at < chunk_count {
                        2
                    } else {
                        (pieces - 1).max(2)
                    };
                }
                None if size == 1 => return,
                None => pieces = (pieces * 2).min(kept.len()),
            }
        }
    }
}

fn parts(scenario: &Scenario) -> Vec<PartPosition> {
    let mut parts = Vec::new();
    for (phase, planned) in scenario.phases.iter().enumerate() {
        for (is_change, count) in [(false, planned.faults.len()), (true, planned.changes.len())] {
            parts.extend((0..count).map(|number| PartPosition {
                phase,
                is_change,
                number,
            }));
        }
    }
    parts
}

/// Returns the run with only these faults and changes.
fn with_parts(original: &FailingRun, kept: &[PartPosition]) -> FailingRun {
    let mut run = original.clone();
    for (phase, planned) in run.scenario.phases.iter_mut().enumerate() {
        let is_kept = |is_change, number| {
            kept.contains(&PartPosition {
                phase,
                is_change,
                number,
            })
        };
        retain_positions(&mut planned.faults, |number| is_kept(false, number));
        retain_positions(&mut planned.changes, |number| is_kept(true, number));
    }
    run
}
