//! Lower and upper bounds on the probability of a formula that is too large for a diagram.
//!
//! Parts without a common event are independent, so their result is exact. Parts with common events are positively
//! associated, because formulas are monotone (Harris 1960; Esary, Proschan and Walkup 1967), which gives a lower and an
//! upper bound. The calculation then splits on repeated events (failed or working), the widest interval first, until
//! the interval is narrow or the splits are used up.

use super::{FailureEventId, FailureFormula};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

/// An interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct Interval {
    /// At least.
    pub low: f64,
    /// At most.
    pub high: f64,
}

impl Interval {
    /// The interval of an exactly known value.
    #[must_use]
    pub fn exact(value: f64) -> Self {
        Self {
            low: value,
            high: value,
        }
    }

    /// Returns whether the interval contains `value`, with a relative tolerance of 1e-9 for rounding.
    #[must_use]
    pub fn contains(self, value: f64) -> bool {
        let slack = 1e-9 * value.abs().max(1e-300);
        value >= self.low - slack && value <= self.high + slack
    }
}

/// Bounds the formula's probability, given each event's failure probability, with at most `splits` splits. Stops early
/// if the interval gets narrower than a thousandth of its lower bound.
///
/// # Panics
/// If `p_failed` has no entry for an event of the formula.
#[must_use]
pub fn bounds(formula: &FailureFormula, p_failed: &[f64], splits: usize) -> Interval {
    let pivots = repeated_events(formula);
    let case = |given: Vec<bool>, mass: f64| {
        let fixed = pivots.iter().copied().zip(given.iter().copied()).collect();
        let range = interval(formula, p_failed, &fixed).0;
        SplitCase {
            width: mass * (range.high - range.low),
            mass,
            interval: range,
            given,
        }
    };
    let mut open_cases = BinaryHeap::from([case(Vec::new(), 1.0)]);
    let mut exact_sum = Interval::exact(0.0);
    for _ in 0..splits {
        let current = sum_of_cases(&open_cases, exact_sum);
        if current.high - current.low <= 1e-3 * current.low {
            break;
        }
        let Some(widest) = open_cases.pop() else {
            break;
        };
        let Some(pivot) = pivots.get(widest.given.len()) else {
            // No event occurs twice any more: this case is exact.
            exact_sum.low += widest.mass * widest.interval.low;
            exact_sum.high += widest.mass * widest.interval.high;
            continue;
        };
        let p = p_failed[pivot.0];
        for (value, share) in [(true, p), (false, 1.0 - p)] {
            let mut given = widest.given.clone();
            given.push(value);
            open_cases.push(case(given, widest.mass * share));
        }
    }
    sum_of_cases(&open_cases, exact_sum)
}

/// Recomputes the sum from scratch, because a running sum would lose the digits of small probabilities.
fn sum_of_cases(open_cases: &BinaryHeap<SplitCase>, done: Interval) -> Interval {
    let low: f64 = open_cases
        .iter()
        .map(|case| case.mass * case.interval.low)
        .sum();
    let high: f64 = open_cases
        .iter()
        .map(|case| case.mass * case.interval.high)
        .sum();
    Interval {
        low: low + done.low,
        high: (high + done.high).min(1.0),
    }
}

/// A part of the state space in which the first repeated events have the `given` values.
struct SplitCase {
    /// The uncertainty that this case adds to the total: `mass` times the width of `interval`.
    width: f64,
    /// The probability that the events have the `given` values.
    mass: f64,
    interval: Interval,
    given: Vec<bool>,
}

impl Ord for SplitCase {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        let width = self.width.total_cmp(&other.width);
        width.then_with(|| other.given.cmp(&self.given))
    }
}

impl PartialOrd for SplitCase {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for SplitCase {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for SplitCase {}

/// Events that occur several times, the most frequent first.
fn repeated_events(formula: &FailureFormula) -> Vec<FailureEventId> {
    fn count(formula: &FailureFormula, counts: &mut BTreeMap<FailureEventId, usize>) {
        match formula {
            FailureFormula::Event(event) => *counts.entry(*event).or_default() += 1,
            FailureFormula::Any(parts)
            | FailureFormula::All(parts)
            | FailureFormula::AtLeast(_, parts) => {
                parts.iter().for_each(|part| count(part, counts));
            }
        }
    }
    let mut counts = BTreeMap::new();
    count(formula, &mut counts);
    let mut found: Vec<_> = counts.into_iter().filter(|found| found.1 > 1).collect();
    found.sort_by_key(|(event, occurrences)| (std::cmp::Reverse(*occurrences), *event));
    found.into_iter().map(|(event, _)| event).collect()
}

/// The events that a formula depends on.
type Support = BTreeSet<FailureEventId>;

/// Bounds the probability of a formula, given the `fixed` values of some events.
fn interval(
    formula: &FailureFormula,
    p_failed: &[f64],
    fixed: &BTreeMap<FailureEventId, bool>,
) -> (Interval, Support) {
    let (parts, needed) = match formula {
        FailureFormula::Event(event) => {
            return match fixed.get(event) {
                Some(value) => (Interval::exact(f64::from(u8::from(*value))), Support::new()),
                None => (Interval::exact(p_failed[event.0]), Support::from([*event])),
            };
        }
        FailureFormula::Any(parts) => (parts, 1),
        FailureFormula::All(parts) => (parts, parts.len()),
        FailureFormula::AtLeast(count, parts) => (parts, *count as usize),
    };
    let mut support = Support::new();
    let mut intervals = Vec::with_capacity(parts.len());
    let mut disjoint = true;
    for part in parts {
        let (part_interval, part_support) = interval(part, p_failed, fixed);
        disjoint &= part_support.is_disjoint(&support);
        support.extend(part_support);
        intervals.push(part_interval);
    }
    (combined(&intervals, needed, disjoint), support)
}

/// Bounds the probability that at least `needed` parts are true.
fn combined(parts: &[Interval], needed: usize, independent: bool) -> Interval {
    if needed == 0 || needed > parts.len() {
        return Interval::exact(f64::from(u8::from(needed == 0)));
    }
    let mut low: Vec<f64> = parts.iter().map(|part| part.low).collect();
    let mut high: Vec<f64> = parts.iter().map(|part| part.high).collect();
    if independent {
        return Interval {
            low: tail_probability(&low, needed),
            high: tail_probability(&high, needed),
        };
    }
    low.sort_by(f64::total_cmp);
    high.sort_by(f64::total_cmp);
    // By association, the product of the `needed` likeliest parts is a lower bound.
    let low = low.iter().rev().take(needed).product();
    // Upper bounds: one of any n - needed + 1 parts must have failed, and Markov's inequality.
    let rarest = &high[..=parts.len() - needed];
    let any = 1.0 - rarest.iter().map(|p| 1.0 - p).product::<f64>();
    let sum: f64 = rarest.iter().sum();
    let markov = high.iter().sum::<f64>() / needed as f64;
    Interval {
        low,
        high: any.min(sum).min(markov).min(1.0).max(low),
    }
}

/// Returns the probability that at least `needed` of these independent events happen.
fn tail_probability(probabilities: &[f64], needed: usize) -> f64 {
    if needed == probabilities.len() {
        return probabilities.iter().product();
    }
    // `exactly[n]` is the probability of exactly n events; the last entry is that of at least `needed`.
    let mut exactly = vec![0.0; needed + 1];
    exactly[0] = 1.0;
    for p in probabilities {
        exactly[needed] += exactly[needed - 1] * p;
        for n in (1..needed).rev() {
            exactly[n] = exactly[n] * (1.0 - p) + exactly[n - 1] * p;
        }
        exactly[0] *= 1.0 - p;
    }
    exactly[needed]
}
