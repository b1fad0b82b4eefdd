//! The gamma distribution of a failure rate: the Bayesian prior, and the posterior after outages are counted.
//!
//! The incomplete gamma function uses the series and the continued fraction from Numerical Recipes. Sampling follows
//! Marsaglia and Tsang (2000).

use quorate_model::random::SeededRng;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// A gamma distribution; its mean is `shape / rate`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct GammaDistribution {
    pub(super) shape: f64,
    pub(super) rate: f64,
}

impl GammaDistribution {
    /// Returns the distribution with this mean whose 95th and 5th percentiles have the ratio `high / low`. Results are
    /// cached, because a fit takes a millisecond and all designs have the same few ranges.
    pub(super) fn fitted(mean: f64, low: f64, high: f64) -> Self {
        static CACHE: Mutex<BTreeMap<[u64; 3], GammaDistribution>> = Mutex::new(BTreeMap::new());
        assert!(mean > 0.0 && low > 0.0 && high > low, "a positive range");
        let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
        let range = [mean, low, high].map(f64::to_bits);
        let fitted = cache.entry(range);
        *fitted.or_insert_with(|| Self::fit(mean, low, high))
    }

    fn fit(mean: f64, low: f64, high: f64) -> Self {
        let target = libm::log(high / low);
        let (mut lower, mut upper) = (libm::log(0.05), libm::log(1e4));
        for _ in 0..50 {
            let middle = (lower + upper) / 2.0;
            let shape = libm::exp(middle);
            let unit = Self { shape, rate: 1.0 };
            if libm::log(unit.quantile(0.95) / unit.quantile(0.05)) > target {
                lower = middle;
            } else {
                upper = middle;
            }
        }
        let shape = libm::exp((lower + upper) / 2.0);
        Self {
            shape,
            rate: shape / mean,
        }
    }

    /// The Bayesian posterior after observing `events` during `exposure`.
    pub(super) fn updated(self, events: f64, exposure: f64) -> Self {
        Self {
            shape: self.shape + events,
            rate: self.rate + exposure,
        }
    }

    pub(super) fn mean(self) -> f64 {
        self.shape / self.rate
    }

    pub(super) fn quantile(self, p: f64) -> f64 {
        // Bisect the logarithm, because small shapes have quantiles very close to 0.
        let (mut low, mut high) = (-200.0, libm::log(self.shape + 40.0 * (1.0 + self.shape)));
        for _ in 0..64 {
            let middle = (low + high) / 2.0;
            if lower_incomplete_gamma(self.shape, libm::exp(middle)) < p {
                low = middle;
            } else {
                high = middle;
            }
        }
        libm::exp((low + high) / 2.0) / self.rate
    }

    pub(super) fn draw(self, stream: &mut SeededRng) -> f64 {
        // The method needs a shape of at least 1. A smaller shape is raised by 1, and the sample is then corrected by a
        // power of a uniform random number.
        let boost = if self.shape < 1.0 { 1.0 } else { 0.0 };
        let d = self.shape + boost - 1.0 / 3.0;
        let c = 1.0 / libm::sqrt(9.0 * d);
        loop {
            let x = stream.normal();
            let v = 1.0 + c * x;
            let u = 1.0 - stream.unit();
            if v <= 0.0 {
                continue;
            }
            let v = v * v * v;
            if libm::log(u) < 0.5 * x * x + d - d * v + d * libm::log(v) {
                let correction = if boost > 0.0 {
                    libm::pow(1.0 - stream.unit(), 1.0 / self.shape)
                } else {
                    1.0
                };
                return d * v * correction / self.rate;
            }
        }
    }
}

/// The regularized lower incomplete gamma function.
fn lower_incomplete_gamma(a: f64, x: f64) -> f64 {
    if x <= 0.0 {
        return 0.0;
    }
    let prefactor = libm::exp(a * libm::log(x) - x - libm::lgamma(a));
    if x < a + 1.0 {
        let (mut term, mut sum) = (1.0 / a, 1.0 / a);
        for n in 1..1_000 {
            term *= x / (a + f64::from(n));
            sum += term;
            if term < sum * 1e-15 {
                break;
            }
        }
        return prefactor * sum;
    }
    let mut b = x + 1.0 - a;
    let mut c = 1.0 / 1e-300;
    let mut d = 1.0 / b;
    let mut h = d;
    for n in 1..1_000 {
        let an = -f64::from(n) * (f64::from(n) - a);
        b += 2.0;
        d = 1.0 / (an * d + b);
        c = b + an / c;
        h *= d * c;
        if (d * c - 1.0).abs() < 1e-15 {
            break;
        }
    }
    1.0 - prefactor * h
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::random::Seed;

    #[test]
    fn quantile_matches_published_tables() {
        // This is the chi-squared distribution with 4 degrees of freedom: 0.710723 and 9.487729.
        let gamma = GammaDistribution {
            shape: 2.0,
            rate: 0.5,
        };
        assert!((gamma.quantile(0.05) - 0.710_723).abs() < 1e-5);
        assert!((gamma.quantile(0.95) - 9.487_729).abs() < 1e-5);
    }

    #[test]
    fn fitted_has_the_given_range() {
        for (low, high) in [(0.3, 0.7), (0.03, 0.3), (0.02, 0.5), (0.9, 1.1)] {
            let gamma = GammaDistribution::fitted(0.4, low, high);
            let ratio = gamma.quantile(0.95) / gamma.quantile(0.05);
            assert!((ratio / (high / low) - 1.0).abs() < 1e-4, "{ratio}");
            assert!((gamma.mean() - 0.4).abs() < 1e-12);
        }
    }

    #[test]
    fn draw_follows_quantile() {
        for shape in [0.4, 1.0, 7.5] {
            let gamma = GammaDistribution { shape, rate: 3.0 };
            let mut stream = Seed(5).stream("gamma", "test");
            let n = 40_000;
            let line = gamma.quantile(0.95);
            let above = (0..n).filter(|_| gamma.draw(&mut stream) > line).count();
            assert!((1_800..2_200).contains(&above), "{shape}: {above} of {n}");
        }
    }
}
