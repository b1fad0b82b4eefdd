//! Simulation of rare outages by sampling the states in which they start.
//!
//! Sampling by cut set draws one way to complete a minimal cut set, in proportion to its frequency, and draws all other
//! events from their steady state. A state that completes several sets counts fractionally for each (Karp and Luby
//! 1983), and not at all if the formula was already true. The weights are between 0 and 1, so the relative error is
//! bounded however rare the outage is. This method does not use the exact probability, so it is an independent check.
//! With too many cut sets, states are drawn from the decision diagram, which gives outage lengths but no check.

use super::super::cut_sets::CutSetDiagram;
use super::super::forest::DiagramForest;
use super::super::{FailureEventId, FailureFormula, FailureSystem};
use super::{Estimate, Quantiles, simulate_outage};
use crate::reliability::diagram::DiagramTooLarge;
use quorate_model::random::{Seed, SeededRng};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// The result of a simulation of outages.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Simulated")]
pub struct SimulatedOutages {
    /// How the starts of outages were sampled.
    pub way: SamplingMethod,
    /// The number of samples.
    pub samples: u32,
    /// The fraction of time in an outage; only when sampled by cut set.
    pub unavailability: Option<Estimate>,
    /// The number of outages per year; only when sampled by cut set.
    pub per_year: Option<Estimate>,
    /// Mean length of an outage, in minutes. For lengths with long tails this interval is too
    /// narrow; the quantiles are not affected.
    pub mean_minutes: Estimate,
    /// How long outages last. None: no sample was an outage.
    pub minutes: Option<Quantiles>,
}

/// How the starts of outages are sampled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Way")]
pub enum SamplingMethod {
    /// By minimal cut set, independently of the exact result.
    CutSets,
    /// From the decision diagram.
    Diagram,
}

/// With more cut sets than this, the diagram is used.
const MAX_SETS: usize = 2_000;

/// Simulates `samples` outages of `formula`, whose index in the forest is `index`. `level` is the confidence level.
///
/// # Errors
/// If the formula is too large for a diagram.
///
/// # Panics
/// If there are fewer than two samples.
pub fn simulate_outages(
    system: &FailureSystem<'_>,
    forest: &DiagramForest,
    index: usize,
    formula: &FailureFormula,
    samples: u32,
    level: f64,
    seed: Seed,
) -> Result<Option<SimulatedOutages>, DiagramTooLarge> {
    forest.root(index)?;
    let p_failed = system.probabilities();
    let diagram = CutSetDiagram::all(forest, index, 80 * MAX_SETS).ok();
    let sets = diagram.map(|diagram| diagram.likeliest(forest.order(), &p_failed, MAX_SETS + 1));
    let sets = sets.filter(|sets| sets.len() <= MAX_SETS);
    let sampler = OutageSampler {
        system,
        formula,
        p_failed,
        samples,
        level,
        seed,
    };
    Ok(match sets {
        Some(sets) if sets.is_empty() => None,
        Some(sets) => sampler.by_cut_sets(&sets.into_iter().map(|set| set.0).collect::<Vec<_>>()),
        None => sampler.by_diagram(forest, index)?,
    })
}

struct OutageSampler<'a> {
    system: &'a FailureSystem<'a>,
    formula: &'a FailureFormula,
    p_failed: Vec<f64>,
    samples: u32,
    level: f64,
    seed: Seed,
}

impl OutageSampler<'_> {
    fn rng_for(&self, sample: u32, purpose: &str) -> SeededRng {
        self.seed.stream_of(u64::from(sample), purpose)
    }

    /// Draws a steady state of all events.
    fn steady_state(&self, rng: &mut SeededRng) -> Vec<bool> {
        self.p_failed.iter().map(|p| rng.chance(*p)).collect()
    }

    fn by_cut_sets(&self, sets: &[Vec<FailureEventId>]) -> Option<SimulatedOutages> {
        let mut sets_by_event: Vec<Vec<usize>> = vec![Vec::new(); self.p_failed.len()];
        for (set, events) in sets.iter().enumerate() {
            events
                .iter()
                .for_each(|event| sets_by_event[event.0].push(set));
        }
        let probability =
            |set: &Vec<FailureEventId>| set.iter().map(|e| self.p_failed[e.0]).product();
        let states = WeightedChoice::of(sets.iter().map(probability));
        let mut completions = Vec::new();
        for (set, events) in sets.iter().enumerate() {
            completions.extend(events.iter().map(|trigger| (set, *trigger)));
        }
        let starts = WeightedChoice::of(completions.iter().map(|(set, trigger)| {
            let others = sets[*set].iter().filter(|event| *event != trigger);
            let others: f64 = others.map(|event| self.p_failed[event.0]).product();
            others * self.system.events[trigger.0].rate.intensity()
        }));
        if starts.total <= 0.0 {
            return None;
        }
        let is_complete =
            |set: &Vec<FailureEventId>, failed: &[bool]| set.iter().all(|e| failed[e.0]);
        let (mut state_weights, mut start_weights, mut lengths) =
            (Vec::new(), Vec::new(), Vec::new());
        for sample in 0..self.samples {
            let mut rng = self.rng_for(sample, "state");
            let mut failed = self.steady_state(&mut rng);
            sets[states.draw(&mut rng)]
                .iter()
                .for_each(|e| failed[e.0] = true);
            let count = sets.iter().filter(|set| is_complete(set, &failed)).count();
            state_weights.push(1.0 / count as f64);

            let mut rng = self.rng_for(sample, "beginning");
            let mut failed = self.steady_state(&mut rng);
            let (set, trigger) = completions[starts.draw(&mut rng)];
            sets[set].iter().for_each(|e| failed[e.0] = true);
            let candidates = sets_by_event[trigger.0].iter();
            let count = candidates
                .filter(|set| is_complete(&sets[**set], &failed))
                .count();
            failed[trigger.0] = false;
            if self.formula.is_true(&failed) {
                start_weights.push(0.0);
                continue;
            }
            let weight = 1.0 / count as f64;
            start_weights.push(weight);
            lengths.push((self.outage_length(failed, trigger.0, sample), weight));
        }
        let unavailability = Estimate::of_bounded(&state_weights, states.total, self.level);
        let per_year = Estimate::of_bounded(&start_weights, starts.total, self.level);
        self.summarize(
            SamplingMethod::CutSets,
            lengths,
            Some((unavailability, per_year)),
        )
    }

    fn outage_length(&self, failed: Vec<bool>, trigger: usize, sample: u32) -> f64 {
        let mut rng = self.rng_for(sample, "outage");
        simulate_outage(self.system.events, self.formula, failed, trigger, &mut rng)
    }

    fn summarize(
        &self,
        method: SamplingMethod,
        lengths: Vec<(f64, f64)>,
        estimates: Option<(Estimate, Estimate)>,
    ) -> Option<SimulatedOutages> {
        let total: f64 = lengths.iter().map(|length| length.1).sum();
        if lengths.len() < 2 || total <= 0.0 {
            return None;
        }
        // A ratio of means, by the delta method: the residuals around the ratio have mean 0.
        let n = lengths.len() as f64;
        let mean = lengths.iter().map(|(l, w)| l * w).sum::<f64>() / total;
        let residuals = lengths.iter().map(|(l, w)| w * (l - mean) * n / total);
        let interval =
            Estimate::of_mean(&residuals.map(|r| r + mean).collect::<Vec<_>>(), self.level);
        Some(SimulatedOutages {
            way: method,
            samples: self.samples,
            unavailability: estimates.map(|estimates| estimates.0),
            per_year: estimates.map(|estimates| estimates.1),
            mean_minutes: Estimate {
                value: mean,
                ..interval
            },
            minutes: Quantiles::of(lengths, self.level),
        })
    }

    /// Draws a trigger in proportion to its frequency, then all other events conditional on the formula being true with
    /// the trigger. Redraws them if the formula is also true without the trigger.
    fn by_diagram(
        &self,
        forest: &DiagramForest,
        index: usize,
    ) -> Result<Option<SimulatedOutages>, DiagramTooLarge> {
        let birnbaum = forest.birnbaum(index, &self.p_failed)?;
        let events = self.system.events.iter();
        let triggers = WeightedChoice::of(
            birnbaum
                .iter()
                .zip(events)
                .map(|(b, event)| b.max(0.0) * event.rate.intensity()),
        );
        if triggers.total <= 0.0 {
            return Ok(None);
        }
        let mut by_trigger: BTreeMap<usize, Vec<(u32, SeededRng)>> = BTreeMap::new();
        for sample in 0..self.samples {
            let mut rng = self.rng_for(sample, "beginning");
            let trigger = triggers.draw(&mut rng);
            by_trigger.entry(trigger).or_default().push((sample, rng));
        }
        let mut lengths = Vec::new();
        for (trigger, samples) in by_trigger {
            let mut p_with_trigger = self.p_failed.clone();
            p_with_trigger[trigger] = 1.0;
            let values = forest.node_probabilities(&p_with_trigger);
            for (sample, mut rng) in samples {
                let found = (0..MAX_ATTEMPTS).find_map(|_| {
                    let mut failed = forest
                        .draw_state(index, &p_with_trigger, &values, &mut rng)
                        .ok()?;
                    failed[trigger] = false;
                    (!self.formula.is_true(&failed)).then_some(failed)
                });
                lengths
                    .extend(found.map(|failed| (self.outage_length(failed, trigger, sample), 1.0)));
            }
        }
        Ok(self.summarize(SamplingMethod::Diagram, lengths, None))
    }
}

/// A sample is abandoned after this many attempts.
const MAX_ATTEMPTS: u32 = 1_000;

/// Draws an index with a probability that is proportional to its weight.
struct WeightedChoice {
    cumulative: Vec<f64>,
    total: f64,
}

impl WeightedChoice {
    fn of(weights: impl Iterator<Item = f64>) -> Self {
        let mut total = 0.0;
        let cumulative = weights.map(|weight| {
            total += weight;
            total
        });
        let cumulative = cumulative.collect();
        Self { cumulative, total }
    }

    fn draw(&self, rng: &mut SeededRng) -> usize {
        let at = rng.unit() * self.total;
        self.cumulative
            .partition_point(|sum| *sum <= at)
            .min(self.cumulative.len() - 1)
    }
}
