//! The fewest faults and changes: delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
//! Failure-Inducing Input", 2002).

use super::{FailingRun, Shrinker};
use crate::scenario::Scenario;
use quorate_world::fault::retain_places;

/// A fault or a change of a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PartPlace {
    phase: usize,
    is_change: bool,
    number: usize,
}

impl Shrinker<'_, '_> {
    /// Removes faults and changes that the failure does not need.
    pub(super) fn remove_parts(&mut self) {
        let whole = self.best.clone();
        let mut kept = parts(&whole.scenario);
        if self.adopt_first(vec![with_parts(&whole, &[])]).is_some() {
            return;
        }
        let mut pieces = 2;
        while kept.len() > 1 {
            let size = kept.len().div_ceil(pieces);
            let mut sets: Vec<Vec<PartPlace>> = kept.chunks(size).map(<[_]>::to_vec).collect();
            let alone = sets.len();
            // Of two pieces, each is what the other leaves.
            if alone > 2 {
                let others = |piece: &Vec<PartPlace>| {
                    let others = kept.iter().filter(|part| !piece.contains(part));
                    others.copied().collect()
                };
                let others: Vec<Vec<PartPlace>> = sets.iter().map(others).collect();
                sets.extend(others);
            }
            let tried = sets.iter().map(|set| with_parts(&whole, set)).collect();
            match self.adopt_first(tried) {
                Some(at) => {
                    kept = sets.swap_remove(at);
                    pieces = if at < alone { 2 } else { (pieces - 1).max(2) };
                }
                None if size == 1 => return,
                None => pieces = (pieces * 2).min(kept.len()),
            }
        }
    }
}

fn parts(scenario: &Scenario) -> Vec<PartPlace> {
    let mut parts = Vec::new();
    for (phase, planned) in scenario.phases.iter().enumerate() {
        for (is_change, count) in [(false, planned.faults.len()), (true, planned.changes.len())] {
            parts.extend((0..count).map(|number| PartPlace {
                phase,
                is_change,
                number,
            }));
        }
    }
    parts
}

/// The run with these faults and changes only.
fn with_parts(whole: &FailingRun, kept: &[PartPlace]) -> FailingRun {
    let mut run = whole.clone();
    for (phase, planned) in run.scenario.phases.iter_mut().enumerate() {
        let is_kept = |is_change, number| {
            kept.contains(&PartPlace {
                phase,
                is_change,
                number,
            })
        };
        retain_places(&mut planned.faults, |number| is_kept(false, number));
        retain_places(&mut planned.changes, |number| is_kept(true, number));
    }
    run
}
