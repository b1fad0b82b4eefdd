//! Predictions whose median depends on chance.
//!
//! If about half of the values are zero, or a second shorter than the others, a few faults decide the measured median.
//! So two other figures are compared: how often clients notice the fault, and the mean duration of its effect when
//! they do.

use super::{MIN_SAMPLES, PredictionAgreement, are_close, percentile};
use serde::Serialize;
use std::fmt;

/// Ratios of measured to predicted figures, for the non-zero values.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct NoticedRatios {
    /// The number of measured non-zero values.
    pub n: usize,
    /// The ratio of the shares of non-zero values.
    pub share: f64,
    /// The ratio of the means of non-zero values.
    pub mean: f64,
}

impl NoticedRatios {
    /// Returns `None` if the predicted median is stable, or if all measured values are zero. The median is unstable if
    /// 25% to 75% of the values are zero, or if their 40th and 60th percentiles are not close.
    pub(super) fn of(predicted: &[u64], measured: &[u64]) -> Option<Self> {
        let count_share_and_mean = |values: &[u64]| {
            let n = values.iter().filter(|it| **it > 0).count();
            let sum: u64 = values.iter().sum();
            (n > 0).then(|| (n, n as f64 / values.len() as f64, sum as f64 / n as f64))
        };
        let ((_, share, mean), (n, measured_share, measured_mean)) = (
            count_share_and_mean(predicted)?,
            count_share_and_mean(measured)?,
        );
        let mut sorted = predicted.to_vec();
        sorted.sort_unstable();
        let has_gap = !are_close(percentile(&sorted, 40), percentile(&sorted, 60));
        ((0.25..=0.75).contains(&share) || has_gap).then(|| Self {
            n,
            share: measured_share / share,
            mean: measured_mean / mean,
        })
    }

    /// A prediction counts as close if shares and downtimes differ by at most a factor of two, and other durations by
    /// at most a fifth.
    pub(super) fn verdict(self, is_downtime: bool) -> PredictionAgreement {
        let is_within = |ratio: f64, factor: f64| (1.0 / factor..=factor).contains(&ratio);
        let factor = if is_downtime { 2.0 } else { 1.2 };
        if self.n < MIN_SAMPLES {
            PredictionAgreement::Few
        } else if is_within(self.share, 2.0) && is_within(self.mean, factor) {
            PredictionAgreement::Close
        } else {
            PredictionAgreement::Off
        }
    }
}

impl fmt::Display for NoticedRatios {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2}, {:.2} as often", self.mean, self.share)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(zeros: usize, others: usize, ms: u64) -> Vec<u64> {
        [vec![0; zeros], vec![ms; others]].concat()
    }

    #[test]
    fn share_and_mean_decide_where_half_of_the_values_are_zero() {
        let predicted = values(48, 52, 2_000);
        for (measured, verdict) in [
            // The medians are 2 s and 0 s.
            (values(17, 14, 1_900), PredictionAgreement::Close),
            (values(17, 14, 1_600), PredictionAgreement::Off),
            (values(25, 6, 2_000), PredictionAgreement::Off),
            (values(4, 4, 2_000), PredictionAgreement::Few),
        ] {
            let ratios = NoticedRatios::of(&predicted, &measured).unwrap();
            assert_eq!(ratios.verdict(false), verdict, "{ratios}");
        }
        let ratios = NoticedRatios::of(&predicted, &values(10, 10, 1_200)).unwrap();
        assert_eq!(ratios.verdict(true), PredictionAgreement::Close);
        assert_eq!(ratios.to_string(), "0.60, 0.96 as often");
    }

    #[test]
    fn mean_decides_where_half_of_the_values_are_a_second_longer() {
        let modes = |short, long| [vec![1_200; short], vec![2_200; long]].concat();
        let verdict = |measured: Vec<u64>| {
            NoticedRatios::of(&modes(49, 51), &measured).map(|it| it.verdict(false))
        };
        // The medians are 2.2 s and 1.2 s.
        assert_eq!(verdict(modes(17, 14)), Some(PredictionAgreement::Close));
        // Both medians are 2.2 s.
        assert_eq!(verdict(modes(0, 31)), Some(PredictionAgreement::Off));
    }

    #[test]
    fn other_distributions_keep_their_medians() {
        let measured = values(10, 10, 1_000);
        assert_eq!(NoticedRatios::of(&values(24, 76, 1_000), &measured), None);
        assert_eq!(NoticedRatios::of(&values(76, 24, 1_000), &measured), None);
        assert_eq!(NoticedRatios::of(&measured, &values(20, 0, 0)), None);
    }
}
