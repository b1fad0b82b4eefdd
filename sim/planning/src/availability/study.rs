//! Evaluates the failure formula of each subject (a part that can be down, such as the API) under changed assumptions.

use super::assumed_values::AssumedValues;
use super::rates::FailureClasses;
use super::{AssumptionEffect, AvailabilityOptions, DowntimeRange};
use crate::design::Design;
use crate::reliability::{
    DiagramForest, DiagramTooLarge, FailureEvent, FailureEventId, YEAR_MINUTES,
};
use quorate_model::random::Seed;

/// The work budget for all sampled sets of assumptions together, in visits to the nodes of decision diagrams.
const SAMPLED_VISITS: usize = 40_000_000;

/// Percentiles of fewer samples are unreliable.
pub(super) const MIN_SAMPLES: usize = 100;

/// The inputs that the calculations for all subjects of a design share.
pub(super) struct AvailabilityStudy<'a> {
    pub(super) design: &'a Design,
    pub(super) assumed: AssumedValues<'a>,
    pub(super) classes: FailureClasses,
    pub(super) forest: DiagramForest,
    pub(super) events: Vec<FailureEvent>,
    /// The order of the events in the decision diagrams.
    pub(super) order: Vec<FailureEventId>,
    pub(super) options: &'a AvailabilityOptions,
}

impl AvailabilityStudy<'_> {
    /// The unavailability of each subject under these assumptions.
    fn unavailabilities(
        &self,
        assumed: &AssumedValues<'_>,
        rates: &[f64],
    ) -> Vec<Result<f64, DiagramTooLarge>> {
        let all = self.classes.all.iter().zip(rates);
        let by_class =
            all.map(|(class, rate)| class.failure_and_repair(*rate, assumed).0.unavailability());
        let by_class: Vec<f64> = by_class.collect();
        let domains = self.classes.by_domain.iter();
        let p_failed: Vec<f64> = domains
            .map(|class| class.map_or(0.0, |at| by_class[at]))
            .collect();
        self.forest.probabilities(&p_failed)
    }

    /// Samples all assumptions from their ranges. Returns the number of samples, and each subject's percentiles.
    pub(super) fn ranges(&self, subject_count: usize) -> (u32, Vec<Option<DowntimeRange>>) {
        let budget = SAMPLED_VISITS / self.forest.len().max(1);
        let samples = (self.options.samples as usize).min(budget.max(MIN_SAMPLES)) as u32;
        let seed = Seed(self.options.seed);
        let mut downtimes = vec![Vec::new(); subject_count];
        for sample in 0..samples {
            let drawn = self.assumed.drawn(seed, sample);
            let classes = self.classes.all.iter();
            let rates: Vec<f64> = classes.map(|c| c.draw(&drawn, seed, sample)).collect();
            let results = self.unavailabilities(&drawn, &rates);
            for (minutes, result) in downtimes.iter_mut().zip(results) {
                minutes.extend(result.ok().map(|share| share * YEAR_MINUTES));
            }
        }
        let ranges = downtimes.into_iter().map(|mut minutes: Vec<f64>| {
            minutes.sort_by(f64::total_cmp);
            let at = |p: f64| minutes[((p * minutes.len() as f64) as usize).min(minutes.len() - 1)];
            (!minutes.is_empty()).then(|| DowntimeRange {
                p5: at(0.05),
                p50: at(0.5),
                p95: at(0.95),
            })
        });
        (samples, ranges.collect())
    }

    /// Evaluates both ends of the range of each assumption and of each failure rate, with the others unchanged.
    pub(super) fn assumption_effects(&self, subject_count: usize) -> Vec<Vec<AssumptionEffect>> {
        let base_rates: Vec<f64> = self.rates(&self.assumed);
        let rate_keys: Vec<&str> = self.classes.all.iter().map(|c| c.key.as_str()).collect();
        let mut effects = vec![Vec::new(); subject_count];
        type BothEnds = [Vec<Result<f64, DiagramTooLarge>>; 2];
        let mut add = |(name, unit): (&str, &str), ends: (f64, f64), at: BothEnds| {
            let [low, high] = at;
            // A rate's name is an assumption's key, optionally followed by a provider type. In the `meaning` column,
            // the text after `;` applies only to that row, so it is cut off.
            let row = name.split(' ').next().and_then(|key| self.assumed.row(key));
            let meaning = row.and_then(|row| row.meaning.split(';').next());
            for (effects, (low, high)) in effects.iter_mut().zip(low.into_iter().zip(high)) {
                if let (Ok(low), Ok(high)) = (low, high) {
                    effects.push(AssumptionEffect {
                        name: name.to_owned(),
                        meaning: meaning.unwrap_or("Failure rate").to_owned(),
                        low: ends.0,
                        high: ends.1,
                        unit: unit.to_owned(),
                        minutes_at_low: low * YEAR_MINUTES,
                        minutes_at_high: high * YEAR_MINUTES,
                    });
                }
            }
        };
        for (at, class) in self.classes.all.iter().enumerate() {
            let ends = class.percentiles(&self.assumed);
            let results = [ends.0, ends.1].map(|rate| {
                let mut rates = base_rates.clone();
                rates[at] = rate;
                self.unavailabilities(&self.assumed, &rates)
            });
            add((class.name.as_str(), "per year"), ends, results);
        }
        let mut keys: Vec<String> = self.classes.all.iter().flat_map(|c| c.keys()).collect();
        keys.sort_unstable();
        keys.dedup();
        for key in keys.iter().filter(|key| !rate_keys.contains(&key.as_str())) {
            let Some(row) = self.assumed.row(key) else {
                continue;
            };
            let results = [row.low, row.high].map(|value| {
                let changed = self.assumed.with(key, value);
                self.unavailabilities(&changed, &self.rates(&changed))
            });
            add(
                (key.as_str(), row.unit.as_str()),
                (row.low, row.high),
                results,
            );
        }
        let swing =
            |effect: &AssumptionEffect| (effect.minutes_at_high - effect.minutes_at_low).abs();
        for effects in &mut effects {
            effects.retain(|effect| swing(effect) > 0.0);
            effects.sort_by(|a, b| swing(b).total_cmp(&swing(a)));
        }
        effects
    }

    fn rates(&self, assumed: &AssumedValues<'_>) -> Vec<f64> {
        self.classes
            .all
            .iter()
            .map(|class| class.per_year(assumed))
            .collect()
    }
}
