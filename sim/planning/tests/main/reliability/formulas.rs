//! Random formulas, and their exact results by enumeration of all states.

use proptest::prelude::*;
use quorate_planning::reliability::{
    FailureEvent, FailureEventId, FailureFormula, FailureRepairRate, OutageLengths,
};
use std::collections::BTreeSet;

pub(crate) fn event(per_year: f64, mean_minutes: f64) -> FailureEvent {
    FailureEvent {
        name: "event".to_owned(),
        rate: FailureRepairRate {
            per_year,
            mean_minutes,
        },
        lengths: OutageLengths::Exponential,
        assumptions: Vec::new(),
    }
}

/// The IDs of these events, in the same order.
pub(crate) fn ids(events: &[FailureEvent]) -> Vec<FailureEventId> {
    (0..events.len()).map(FailureEventId).collect()
}

/// Generates a formula over `events` events, each of which may occur several times.
pub(crate) fn any_formula(events: usize) -> impl Strategy<Value = FailureFormula> {
    let leaf = (0..events).prop_map(|at| FailureFormula::Event(FailureEventId(at)));
    leaf.prop_recursive(3, 24, 5, |inner| {
        let parts = proptest::collection::vec(inner, 0..5);
        prop_oneof![
            parts.clone().prop_map(FailureFormula::Any),
            parts.clone().prop_map(FailureFormula::All),
            (0_u32..5, parts).prop_map(|(count, parts)| FailureFormula::AtLeast(count, parts)),
        ]
    })
}

/// Events with rates of all sizes, and a formula over them.
pub(crate) fn system_of(
    max_events: usize,
) -> impl Strategy<Value = (Vec<FailureEvent>, FailureFormula)> {
    (1..=max_events).prop_flat_map(|size| {
        let exponents = (-1.0_f64..3.0, 0.5_f64..4.0);
        let one = exponents.prop_map(|(rate, mean)| event(10_f64.powf(rate), 10_f64.powf(mean)));
        (proptest::collection::vec(one, size), any_formula(size))
    })
}

/// The exact results for a formula.
pub(crate) struct Truth {
    /// The probability that the formula is true.
    pub(crate) probability: f64,
    /// How often per year it becomes true.
    pub(crate) per_year: f64,
    /// Birnbaum's importance of each event.
    pub(crate) birnbaum: Vec<f64>,
    /// Its minimal cut sets.
    pub(crate) cut_sets: BTreeSet<BTreeSet<usize>>,
}

/// Enumerates all states of the events. Bit n of a state is set if event n has failed.
pub(crate) fn enumerated(events: &[FailureEvent], formula: &FailureFormula) -> Truth {
    let n = events.len();
    let mut chances = vec![1.0];
    for event in events {
        let q = event.rate.unavailability();
        let failed: Vec<f64> = chances.iter().map(|chance| chance * q).collect();
        chances.iter_mut().for_each(|chance| *chance *= 1.0 - q);
        chances.extend(failed);
    }
    let mut failed = vec![false; n];
    let is_true_in = |state: usize| {
        let bits = failed.iter_mut().enumerate();
        bits.for_each(|(at, failed)| *failed = state >> at & 1 == 1);
        formula.is_true(&failed)
    };
    let is_true: Vec<bool> = (0..1_usize << n).map(is_true_in).collect();
    let failing = chances
        .iter()
        .zip(&is_true)
        .filter(|(_, is_true)| **is_true);
    let probability = failing.map(|(chance, _)| chance).sum();
    let birnbaum: Vec<f64> = (0..n)
        .map(|at| {
            let without = (0..1_usize << n).filter(|state| state >> at & 1 == 0);
            let critical = without.filter(|state| is_true[state | 1 << at] && !is_true[*state]);
            // Whether the event itself has failed does not count.
            critical
                .map(|state| chances[state] + chances[state | 1 << at])
                .sum()
        })
        .collect();
    let begins = birnbaum.iter().zip(events);
    let per_year = begins
        .map(|(b, event)| {
            b * event.rate.per_year
                / (1.0 + event.rate.per_year * event.rate.mean_minutes / 525_960.0)
        })
        .sum();
    let minimal = (0..1_usize << n).filter(|state| {
        let mut members = (0..n).filter(|at| state >> at & 1 == 1);
        is_true[*state] && members.all(|at| !is_true[state & !(1 << at)])
    });
    let sets = minimal.map(|state| (0..n).filter(|at| state >> at & 1 == 1).collect());
    Truth {
        probability,
        per_year,
        birnbaum,
        cut_sets: sets.collect(),
    }
}
