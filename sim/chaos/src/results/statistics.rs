//! Statistics over the runs of a scenario: verdicts, and distributions of measured values.

use crate::outcome::{MeasureUnit, RunOutcome, Verdict};
use hdrhistogram::Histogram;
use serde::Serialize;
use std::collections::BTreeMap;

/// The precision of histograms: 1 part in 1,000, which is finer than any report shows.
const SIGNIFICANT_FIGURES: u8 = 3;

/// Statistics over the runs of a scenario.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ScenarioStatistics {
    /// The number of runs.
    pub runs: usize,
    /// The number of runs with each verdict.
    pub verdicts: BTreeMap<Verdict, usize>,
    /// The expectations, in order of first appearance.
    pub expectations: Vec<ExpectationStatistics>,
    /// The recovery times for each fault and population (group of clients), in order of first appearance.
    pub recoveries: Vec<RecoveryStatistics>,
    /// Seeds of failed runs, in order.
    pub failing: Vec<u64>,
    /// The run with the worst verdict, then the most failed expectations, then the lowest seed.
    pub worst_seed: Option<u64>,
}

/// An expectation over all runs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ExpectationStatistics {
    /// The expectation's name.
    pub name: String,
    /// The worst verdict of all runs.
    pub verdict: Verdict,
    /// The run with the worst verdict, then the worst value, then the lowest seed.
    pub worst_seed: u64,
    /// The unit of the values.
    pub unit: MeasureUnit,
    /// The distribution of the measured values, or `None` if nothing was measured.
    pub values: Option<ValueDistribution>,
}

/// How long one fault affected one population, over all runs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RecoveryStatistics {
    /// The fault.
    pub fault: String,
    /// The name of the client group.
    #[serde(rename = "of")]
    pub population: String,
    /// How often the fault was injected, over all runs.
    pub times: u64,
    /// How often the fault made no request fail.
    pub unnoticed: u64,
    /// The run with the longest recovery.
    pub worst_seed: u64,
    /// Recovery times in milliseconds; zero if no request failed.
    #[serde(rename = "recovery_ms")]
    pub recovery: ValueDistribution,
}

/// A distribution. `p90` means that 90% of the values are no worse, so for shares, where lower is worse, it is the 10th
/// percentile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ValueDistribution {
    /// The median.
    pub p50: u64,
    /// 90% of the values are no worse.
    pub p90: u64,
    /// 99% of the values are no worse.
    pub p99: u64,
    /// The worst value.
    pub worst: u64,
}

impl ValueDistribution {
    /// Returns `None` if there are no values.
    ///
    /// # Panics
    /// Never: a growing histogram accepts every `u64`.
    pub(super) fn of(values: &[u64], unit: MeasureUnit) -> Option<Self> {
        let (min, max) = (*values.iter().min()?, *values.iter().max()?);
        let less_is_worse = unit == MeasureUnit::Share;
        // Shares are stored as their distance from the best share. The histogram's precision then applies to these
        // small differences, and a higher value is worse, as for other units.
        let invert = |value: u64| if less_is_worse { max - value } else { value };
        let mut histogram =
            Histogram::<u64>::new(SIGNIFICANT_FIGURES).expect("3 figures are allowed");
        for value in values {
            histogram
                .record(invert(*value))
                .expect("a growing histogram takes every value");
        }
        let percentile = |quantile: f64| {
            // A histogram returns the upper end of a bucket, which may be beyond the worst value.
            let found = histogram.value_at_quantile(quantile).min(max);
            if less_is_worse {
                (max - found).max(min)
            } else {
                found
            }
        };
        let worst = if less_is_worse { min } else { max };
        Some(Self {
            p50: percentile(0.5),
            p90: percentile(0.9),
            p99: percentile(0.99),
            worst,
        })
    }
}

impl ScenarioStatistics {
    /// Statistics over the runs of one scenario.
    #[must_use]
    pub fn of(runs: &[RunOutcome]) -> Self {
        let mut verdicts = BTreeMap::new();
        for run in runs {
            *verdicts.entry(run.verdict).or_insert(0) += 1;
        }
        let failing = runs.iter().filter(|run| !run.verdict.is_acceptable());
        let failed_count = |run: &RunOutcome| {
            run.expectations
                .iter()
                .filter(|e| !e.verdict.is_acceptable())
                .count()
        };
        let worst = runs.iter().min_by_key(|run| {
            (
                std::cmp::Reverse(run.verdict),
                std::cmp::Reverse(failed_count(run)),
                run.seed,
            )
        });
        Self {
            runs: runs.len(),
            verdicts,
            expectations: expectations(runs),
            recoveries: recoveries(runs),
            failing: failing.map(|run| run.seed).collect(),
            worst_seed: worst.map(|run| run.seed),
        }
    }
}

fn expectations(runs: &[RunOutcome]) -> Vec<ExpectationStatistics> {
    let mut names: Vec<&str> = Vec::new();
    for outcome in runs.iter().flat_map(|run| &run.expectations) {
        if !names.contains(&outcome.name.as_str()) {
            names.push(&outcome.name);
        }
    }
    names
        .into_iter()
        .map(|name| expectation(name, runs))
        .collect()
}

fn expectation(name: &str, runs: &[RunOutcome]) -> ExpectationStatistics {
    let of_run = |run: &RunOutcome| {
        run.expectations
            .iter()
            .filter(|h| h.name == name)
            .cloned()
            .collect()
    };
    let outcomes: Vec<_> = runs
        .iter()
        .flat_map(|run| {
            let outcome: Vec<_> = of_run(run);
            outcome.into_iter().map(|outcome| (run.seed, outcome))
        })
        .collect();
    // The worst value is the largest, or the smallest for shares.
    let badness = |value: Option<u64>, unit: MeasureUnit| match (value, unit) {
        (None, _) => 0,
        (Some(value), MeasureUnit::Share) => u64::MAX - value,
        (Some(value), MeasureUnit::Ms | MeasureUnit::Count | MeasureUnit::None) => value,
    };
    let worst = outcomes
        .iter()
        .min_by_key(|(seed, outcome)| {
            let badness = badness(outcome.value, outcome.unit);
            (
                std::cmp::Reverse(outcome.verdict),
                std::cmp::Reverse(badness),
                *seed,
            )
        })
        .expect("a name comes from a run that has it");
    let unit = worst.1.unit;
    let values: Vec<u64> = outcomes
        .iter()
        .filter_map(|(_, outcome)| outcome.value)
        .collect();
    ExpectationStatistics {
        name: name.to_owned(),
        verdict: worst.1.verdict,
        worst_seed: worst.0,
        unit,
        values: ValueDistribution::of(&values, unit),
    }
}

fn recoveries(runs: &[RunOutcome]) -> Vec<RecoveryStatistics> {
    let mut order: Vec<(&str, &str)> = Vec::new();
    let mut samples: BTreeMap<(&str, &str), Vec<(u64, u64)>> = BTreeMap::new();
    for run in runs {
        for recovery in &run.recoveries {
            let key = (recovery.fault.as_str(), recovery.population.as_str());
            let key_samples = samples.entry(key).or_default();
            if key_samples.is_empty() {
                order.push(key);
            }
            key_samples.push((recovery.recovery.as_ms(), run.seed));
        }
    }
    order
        .into_iter()
        .map(|key| {
            let entries = &samples[&key];
            let values: Vec<u64> = entries.iter().map(|(ms, _)| *ms).collect();
            let longest = entries
                .iter()
                .min_by_key(|(ms, seed)| (std::cmp::Reverse(*ms), *seed));
            let (_, worst_seed) = *longest.expect("a key comes with a sample");
            RecoveryStatistics {
                fault: key.0.to_owned(),
                population: key.1.to_owned(),
                times: entries.len() as u64,
                unnoticed: values.iter().filter(|ms| **ms == 0).count() as u64,
                worst_seed,
                recovery: ValueDistribution::of(&values, MeasureUnit::Ms)
                    .expect("there is a sample"),
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::sample;

    #[test]
    fn distribution_ranks_shares_from_the_top() {
        let values: Vec<u64> = (1..=100).collect();
        let times = ValueDistribution::of(&values, MeasureUnit::Ms).unwrap();
        assert_eq!(
            (times.p50, times.p90, times.p99, times.worst),
            (50, 90, 99, 100)
        );
        let shares: Vec<u64> = (1..=100).map(|n| 1_000_000 - n).collect();
        let shares = ValueDistribution::of(&shares, MeasureUnit::Share).unwrap();
        let lost = [shares.p50, shares.p90, shares.p99, shares.worst].map(|s| 1_000_000 - s);
        assert_eq!(lost, [50, 90, 99, 100]);
        assert_eq!(ValueDistribution::of(&[], MeasureUnit::Ms), None);
    }

    #[test]
    fn distribution_error_is_below_a_thousandth() {
        let one = ValueDistribution::of(&[123_457], MeasureUnit::Ms).unwrap();
        assert_eq!((one.p50, one.worst), (123_457, 123_457));
        let many: Vec<u64> = (0..1_000).map(|n| n * 997).collect();
        let many = ValueDistribution::of(&many, MeasureUnit::Ms).unwrap();
        assert!(many.p90.abs_diff(899 * 997) <= 1_000, "{many:?}");
        assert_eq!(
            ValueDistribution::of(&[1 << 60, 0], MeasureUnit::Count)
                .unwrap()
                .p99,
            1 << 60
        );
    }

    #[test]
    fn worst_seed_by_verdict_then_value() {
        let tally = ScenarioStatistics::of(&sample::campaign().suites[0].runs);
        let leaderless = tally
            .expectations
            .iter()
            .find(|e| e.name.starts_with("leaderless"));
        let leaderless = leaderless.unwrap();
        assert_eq!(
            (leaderless.verdict, leaderless.worst_seed),
            (Verdict::FailLiveness, 3)
        );
        let availability = tally
            .expectations
            .iter()
            .find(|e| e.unit == MeasureUnit::Share)
            .unwrap();
        assert_eq!(availability.values.unwrap().worst, 991_000);
        assert_eq!(availability.worst_seed, 3);
        assert_eq!(
            (tally.failing.as_slice(), tally.worst_seed),
            (&[3][..], Some(3))
        );
    }

    #[test]
    fn recoveries_are_grouped_by_fault_and_population() {
        let tally = ScenarioStatistics::of(&sample::campaign().suites[0].runs);
        let rows: Vec<_> = tally
            .recoveries
            .iter()
            .map(|r| (&*r.fault, &*r.population, r.times))
            .collect();
        let outage = "outage of hetzner";
        assert_eq!(rows, [(outage, "shoppers", 3), (outage, "operators", 3)]);
        assert_eq!(tally.recoveries[1].unnoticed, 2);
        assert_eq!(tally.recoveries[0].recovery.worst, 18_200);
    }
}
