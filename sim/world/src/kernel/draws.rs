//! Fast random sampling for events that happen a hundred thousand times in a run.

use quorate_manifest::time::Span;
use quorate_model::random::below;
use std::sync::LazyLock;

/// The item that these random bits choose; `None` if the list is empty.
#[inline(always)]
pub(crate) fn one_of<T: Copy>(items: &[T], bits: u64) -> Option<T> {
    items.get(below(bits, items.len() as u64) as usize).copied()
}

/// The service time of a request for these random bits: uniform between 0.5 and 1.5 times `mean`.
#[inline(always)]
pub(crate) fn service_time(mean: Span, bits: u64) -> Span {
    Span(mean.0 / 2 + below(bits, mean.0))
}

/// The lognormal shape of synced write durations: the 99th percentile is about four times the median.
const WRITE_SIGMA: f64 = 0.6;

/// The quantile table divides the distribution into this many ranges of equal probability.
const RANGES: usize = 256;

/// The median in the units of the table.
const TABLE_MEDIAN: u64 = 1 << 16;

static WRITE_QUANTILES: LazyLock<[u32; RANGES]> =
    LazyLock::new(|| std::array::from_fn(|at| write_quantile(at as f64 / RANGES as f64)));

/// Quantiles are looked up within this many sigmas of the median, in steps of `SIGMA_STEP`.
const SIGMAS: f64 = 8.0;
const SIGMA_STEP: f64 = 1.0 / 128.0;

/// The cumulative normal distribution at each step.
static NORMAL_CDF: LazyLock<Vec<f64>> = LazyLock::new(|| {
    let normals = (1..).map(|step| f64::from(step) * SIGMA_STEP - SIGMAS);
    let share = |normal: f64| libm::erfc(-normal / std::f64::consts::SQRT_2) / 2.0;
    normals.take_while(|it| *it < SIGMAS).map(share).collect()
});

/// The duration of a synced write for these random bits: lognormal, accurate to 1 %.
#[inline]
pub(crate) fn write_time(median: Span, bits: u64) -> Span {
    let range = below(bits, RANGES as u64) as usize;
    // The tails are too steep for linear interpolation.
    let quantile = if (2..RANGES - 2).contains(&range) {
        let [low, high] = [range, range + 1].map(|at| u64::from(WRITE_QUANTILES[at]));
        low + below(bits << RANGES.ilog2(), high - low)
    } else {
        write_quantile(bits as f64 / u64::MAX as f64).into()
    };
    Span(median.0 * quantile / TABLE_MEDIAN)
}

/// The duration within which this share of writes completes, in the units of the table.
#[cold]
fn write_quantile(share: f64) -> u32 {
    let step = NORMAL_CDF.partition_point(|it| *it < share);
    let normal = (step as f64 + 0.5) * SIGMA_STEP - SIGMAS;
    (libm::exp(WRITE_SIGMA * normal) * TABLE_MEDIAN as f64) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_writes_are_lognormal() {
        let median = Span::from_ms(2);
        for hundredths in -400..=400 {
            let normal = f64::from(hundredths) / 100.0;
            let share = libm::erfc(-normal / std::f64::consts::SQRT_2) / 2.0;
            let drawn = write_time(median, (share * u64::MAX as f64) as u64);
            let ratio = drawn.0 as f64 / (median.0 as f64 * libm::exp(0.6 * normal));
            assert!((0.99..1.01).contains(&ratio), "{ratio} at {normal} sigmas");
        }
    }

    #[test]
    fn every_item_has_an_equal_share_of_the_bits() {
        let third = u64::MAX / 3;
        let chosen = [0, third, third + 1, 2 * third, 2 * third + 1, u64::MAX];
        let chosen = chosen.map(|bits| one_of(b"abc", bits).unwrap());
        assert_eq!(&chosen, b"aabbcc");
        assert_eq!(one_of::<u8>(&[], third), None);
    }
}
