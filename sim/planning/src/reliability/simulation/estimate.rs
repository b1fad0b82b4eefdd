//! Estimates with confidence intervals.

use schemars::JsonSchema;
use serde::Serialize;

/// An estimate from samples, with its confidence interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct Estimate {
    /// The estimate.
    pub value: f64,
    /// The interval's lower end.
    pub low: f64,
    /// Its upper end.
    pub high: f64,
}

/// Returns the quantile of the standard normal distribution, by bisection over `erfc`.
pub(crate) fn normal_quantile(p: f64) -> f64 {
    assert!(p > 0.0 && p < 1.0, "a probability between 0 and 1");
    let (mut low, mut high) = (-40.0, 40.0);
    for _ in 0..100 {
        let middle = (low + high) / 2.0;
        let below = libm::erfc(-middle / std::f64::consts::SQRT_2) / 2.0;
        if below < p {
            low = middle;
        } else {
            high = middle;
        }
    }
    (low + high) / 2.0
}

impl Estimate {
    /// Estimates the mean of equally weighted samples, by the central limit theorem.
    pub(super) fn of_mean(samples: &[f64], level: f64) -> Self {
        let (mean, error) = mean_and_error(samples);
        let margin = error * normal_quantile(0.5 + level / 2.0);
        Self {
            value: mean,
            low: (mean - margin).max(0.0),
            high: mean + margin,
        }
    }

    /// Estimates `scale` times the mean of samples between 0 and 1. The interval of the central limit theorem is
    /// widened to allow for a value that is too rare to appear in this many samples at the confidence level.
    pub(super) fn of_bounded(samples: &[f64], scale: f64, level: f64) -> Self {
        let (mean, error) = mean_and_error(samples);
        let rare_value_margin = -libm::log((1.0 - level) / 2.0) / samples.len() as f64;
        let margin = error * normal_quantile(0.5 + level / 2.0) + rare_value_margin;
        Self {
            value: scale * mean,
            low: scale * (mean - margin).max(0.0),
            high: scale * (mean + margin).min(1.0),
        }
    }

    /// Returns whether the interval contains `value`, with a relative tolerance of 1e-9 for rounding.
    #[must_use]
    pub fn contains(self, value: f64) -> bool {
        let slack = 1e-9 * value.abs();
        value >= self.low - slack && value <= self.high + slack
    }
}

fn mean_and_error(samples: &[f64]) -> (f64, f64) {
    assert!(samples.len() > 1, "an interval needs two samples");
    let n = samples.len() as f64;
    let mean = samples.iter().sum::<f64>() / n;
    let square: f64 = samples.iter().map(|x| (x - mean) * (x - mean)).sum();
    (mean, libm::sqrt(square / (n - 1.0) / n))
}

/// Quantiles of outage lengths, in minutes.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct Quantiles {
    /// The median.
    pub p50: Estimate,
    /// 90 % of outages are not longer.
    pub p90: Estimate,
    /// 99 % of outages are not longer.
    pub p99: Estimate,
}

impl Quantiles {
    /// Estimates the quantiles of weighted samples. The intervals come from order statistics, which are valid for any
    /// distribution, and use Kish's effective sample size.
    pub(super) fn of(mut samples: Vec<(f64, f64)>, level: f64) -> Option<Self> {
        samples.retain(|(_, weight)| *weight > 0.0);
        samples.sort_by(|a, b| a.0.total_cmp(&b.0));
        let total: f64 = samples.iter().map(|sample| sample.1).sum();
        let squares: f64 = samples.iter().map(|sample| sample.1 * sample.1).sum();
        let longest = samples.last()?.0;
        let effective_n = total * total / squares;
        let z = normal_quantile(0.5 + level / 2.0);
        let quantile = |p: f64| {
            let mut below = 0.0;
            let found = samples.iter().find(|(_, weight)| {
                below += weight;
                below >= p * total
            });
            found.map_or(longest, |sample| sample.0)
        };
        let estimate = |p: f64| {
            let margin = z * libm::sqrt(p * (1.0 - p) / effective_n) + 1.0 / effective_n;
            Estimate {
                value: quantile(p),
                low: quantile((p - margin).max(0.0)),
                high: quantile((p + margin).min(1.0)),
            }
        };
        Some(Self {
            p50: estimate(0.5),
            p90: estimate(0.9),
            p99: estimate(0.99),
        })
    }
}
