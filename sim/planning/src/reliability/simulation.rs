//! Simulation of a repairable system: how often a formula becomes true, and for how long.
//!
//! [`simulate_all`] simulates every event, starting from a steady state; it suits systems that fail often.
//! [`simulate_outages`] is for rare failures: it draws the states in which the formula becomes true, and simulates only
//! the outages. The caller gives a number of samples, never a time limit, and every result has a confidence interval.

mod estimate;
mod outages;

pub use estimate::{Estimate, Quantiles};
pub use outages::{SamplingMethod, SimulatedOutages, simulate_outages};

use super::outage_lengths::exponential;
use super::{FailureEvent, FailureFormula, YEAR_MINUTES};
use quorate_model::random::{Seed, SeededRng};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A time in minutes, with a total order.
#[derive(Debug, Clone, Copy, PartialEq)]
struct EventMinute(f64);

impl Eq for EventMinute {}

impl Ord for EventMinute {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.total_cmp(&other.0)
    }
}

impl PartialOrd for EventMinute {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

/// The result of [`simulate_all`].
#[derive(Debug, Clone, PartialEq)]
pub struct SimulatedFormula {
    /// The share of time in which the formula was true.
    pub unavailability: Estimate,
    /// How often per year the formula became true.
    pub per_year: Estimate,
    /// The lengths in minutes of the outages that both started and ended within a run, in chronological order.
    pub minutes: Vec<f64>,
}

/// Simulates all events `runs` times for `years` years, each run from its own steady state. `level` is the confidence
/// level of the intervals: 0.95 for 95 %.
///
/// # Panics
/// If there are fewer than two runs, or the formula refers to an event that is not in `events`.
#[must_use]
pub fn simulate_all(
    events: &[FailureEvent],
    formula: &FailureFormula,
    runs: u32,
    years: f64,
    level: f64,
    seed: Seed,
) -> SimulatedFormula {
    let (mut shares, mut rates, mut minutes) = (Vec::new(), Vec::new(), Vec::new());
    for run in 0..runs {
        let rng = seed.stream_of(u64::from(run), "renewal");
        let mut sim = EventSimulation::steady(events, rng);
        let end = years * YEAR_MINUTES;
        let (mut downtime, mut outages) = (0.0, 0.0);
        let (mut down_since, mut saw_start) = (formula.is_true(&sim.failed).then_some(0.0), false);
        while let Some((now, is_failure)) = sim.step(end) {
            // A failure never ends an outage, and a repair never starts one.
            let is_down = if is_failure == down_since.is_some() {
                is_failure
            } else {
                formula.is_true(&sim.failed)
            };
            match (down_since, is_down) {
                (None, true) => {
                    (down_since, saw_start) = (Some(now), true);
                    outages += 1.0;
                }
                (Some(start), false) => {
                    downtime += now - start;
                    if saw_start {
                        minutes.push(now - start);
                    }
                    down_since = None;
                }
                (None, false) | (Some(_), true) => {}
            }
        }
        downtime += down_since.map_or(0.0, |start| end - start);
        shares.push(downtime / end);
        rates.push(outages / years);
    }
    SimulatedFormula {
        unavailability: Estimate::of_mean(&shares, level),
        per_year: Estimate::of_mean(&rates, level),
        minutes,
    }
}

/// The state of all events in a run, and their next changes.
struct EventSimulation<'a> {
    events: &'a [FailureEvent],
    failed: Vec<bool>,
    /// The minute of each event's next change. Systems that fail often are small, so a linear search for the earliest
    /// is enough.
    next_change: Vec<f64>,
    rng: SeededRng,
}

impl<'a> EventSimulation<'a> {
    /// Draws a steady state: each event is failed with its probability, and then has a random remaining outage time.
    fn steady(events: &'a [FailureEvent], rng: SeededRng) -> Self {
        let mut sim = Self {
            events,
            failed: vec![false; events.len()],
            next_change: vec![f64::INFINITY; events.len()],
            rng,
        };
        for (at, event) in events.iter().enumerate() {
            sim.failed[at] = sim.rng.chance(event.rate.unavailability());
            if sim.failed[at] {
                let mean = event.rate.mean_minutes;
                sim.next_change[at] = event.lengths.draw_remaining(mean, &mut sim.rng);
            } else {
                sim.schedule_failure(at, 0.0);
            }
        }
        sim
    }

    fn schedule_failure(&mut self, at: usize, now: f64) {
        let per_year = self.events[at].rate.per_year;
        self.next_change[at] = if per_year > 0.0 {
            now + exponential(YEAR_MINUTES / per_year, &mut self.rng)
        } else {
            f64::INFINITY
        };
    }

    /// Applies the next change if it is before `end`. Returns its time and whether it is a failure.
    fn step(&mut self, end: f64) -> Option<(f64, bool)> {
        let (mut at, mut now) = (0, end);
        for (event, change) in self.next_change.iter().enumerate() {
            if *change < now {
                (at, now) = (event, *change);
            }
        }
        if now >= end {
            return None;
        }
        self.failed[at] = !self.failed[at];
        if self.failed[at] {
            let event = &self.events[at];
            let length = event.lengths.draw(event.rate.mean_minutes, &mut self.rng);
            self.next_change[at] = now + length;
        } else {
            self.schedule_failure(at, now);
        }
        Some((now, self.failed[at]))
    }
}

/// An outage is cut off after this many changes; its length is then a lower bound.
const MAX_CHANGES: u32 = 10_000;

/// Returns how many minutes the formula stays true after `trigger` fails. The events in `failed` had already failed.
fn simulate_outage(
    events: &[FailureEvent],
    formula: &FailureFormula,
    mut failed: Vec<bool>,
    trigger: usize,
    rng: &mut SeededRng,
) -> f64 {
    assert!(!failed[trigger], "what triggers an outage worked before");
    assert!(
        !formula.is_true(&failed),
        "an outage begins with its trigger"
    );
    let mut repairs = BinaryHeap::new();
    let mut rate = 0.0;
    for (at, event) in events.iter().enumerate() {
        if failed[at] {
            let remaining = event.lengths.draw_remaining(event.rate.mean_minutes, rng);
            repairs.push(Reverse((EventMinute(remaining), at)));
        } else {
            rate += event.rate.per_year;
        }
    }
    let mut now = 0.0;
    let mut failing = Some(trigger);
    for _ in 0..MAX_CHANGES {
        if let Some(at) = failing.take() {
            let event = &events[at];
            assert!(!failed[at], "only what works fails");
            failed[at] = true;
            rate -= event.rate.per_year;
            let length = event.lengths.draw(event.rate.mean_minutes, rng);
            repairs.push(Reverse((EventMinute(now + length), at)));
        }
        assert!(formula.is_true(&failed), "more failures end no outage");
        let Some(Reverse((EventMinute(repaired), _))) = repairs.peek() else {
            break;
        };
        // The exponential distribution is memoryless, so the next failure can be redrawn at every change.
        let wait = if rate > 0.0 {
            exponential(YEAR_MINUTES / rate, rng)
        } else {
            f64::INFINITY
        };
        if now + wait < *repaired {
            now += wait;
            failing = Some(next_failure(events, &failed, rate, rng));
            continue;
        }
        let Some(Reverse((EventMinute(repaired), at))) = repairs.pop() else {
            break;
        };
        now = repaired;
        failed[at] = false;
        rate += events[at].rate.per_year;
        if !formula.is_true(&failed) {
            break;
        }
    }
    now
}

/// Draws the next event that fails, in proportion to the failure rates. `rate` is their sum over all working events.
fn next_failure(events: &[FailureEvent], failed: &[bool], rate: f64, rng: &mut SeededRng) -> usize {
    let mut left = rng.unit() * rate;
    let mut last = None;
    for (at, event) in events.iter().enumerate() {
        if failed[at] || event.rate.per_year <= 0.0 {
            continue;
        }
        last = Some(at);
        left -= event.rate.per_year;
        if left < 0.0 {
            break;
        }
    }
    last.unwrap_or_else(|| panic!("something that works can fail"))
}
