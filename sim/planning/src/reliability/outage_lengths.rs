//! Distributions of outage lengths around their mean.

use quorate_model::random::SeededRng;
use schemars::JsonSchema;
use serde::Serialize;

/// The shape of a distribution; the mean is a parameter of each function.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Lengths")]
pub enum OutageLengths {
    /// Exponential.
    Exponential,
    /// A mixture of lognormals: short logical faults beside long physical ones.
    Mixture(Vec<MixturePart>),
}

/// A part of a mixture.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Part")]
pub struct MixturePart {
    /// Its share of the outages; shares add up to 1.
    pub weight: f64,
    /// Its mean, divided by that of all outages; the weighted sum is 1.
    pub mean: f64,
    /// Standard deviation of the natural logarithm.
    pub sigma: f64,
}

impl OutageLengths {
    /// Returns a mixture of lognormals and its mean, from each part's weight, mean in minutes and sigma. Without any
    /// weight, returns an exponential distribution with mean 0, for events that never fail.
    #[must_use]
    pub fn mixture(parts: &[(f64, f64, f64)]) -> (Self, f64) {
        let weight: f64 = parts.iter().map(|part| part.0).sum();
        let total: f64 = parts.iter().map(|part| part.0 * part.1).sum();
        if weight <= 0.0 || total <= 0.0 {
            return (Self::Exponential, 0.0);
        }
        let mean = total / weight;
        let normalize = |part: &(f64, f64, f64)| MixturePart {
            weight: part.0 / weight,
            mean: part.1 / mean,
            sigma: part.2,
        };
        (Self::Mixture(parts.iter().map(normalize).collect()), mean)
    }

    /// Draws a random length, in the unit of `mean`.
    #[must_use]
    pub fn draw(&self, mean: f64, rng: &mut SeededRng) -> f64 {
        match self {
            Self::Exponential => exponential(mean, rng),
            Self::Mixture(parts) => {
                let part = pick(parts, |part| part.weight, rng);
                // The mean of a lognormal is exp(mu + sigma^2 / 2).
                let shift = -part.sigma * part.sigma / 2.0;
                mean * part.mean * libm::exp(shift + part.sigma * rng.normal())
            }
        }
    }

    /// Draws the remaining time of an outage that is in progress at a random moment: a uniform fraction of an outage
    /// that is drawn in proportion to its length. For a lognormal, that length-biased distribution is a lognormal whose
    /// logarithm is larger by the variance.
    #[must_use]
    pub fn draw_remaining(&self, mean: f64, rng: &mut SeededRng) -> f64 {
        match self {
            Self::Exponential => exponential(mean, rng),
            Self::Mixture(parts) => {
                let part = pick(parts, |part| part.weight * part.mean, rng);
                let shift = part.sigma * part.sigma / 2.0;
                let length = mean * part.mean * libm::exp(shift + part.sigma * rng.normal());
                length * rng.unit()
            }
        }
    }
}

pub(super) fn exponential(mean: f64, rng: &mut SeededRng) -> f64 {
    -libm::log(1.0 - rng.unit()) * mean
}

fn pick(
    parts: &[MixturePart],
    weight: impl Fn(&MixturePart) -> f64,
    rng: &mut SeededRng,
) -> MixturePart {
    let mut left = rng.unit();
    for part in parts {
        left -= weight(part);
        if left < 0.0 {
            return *part;
        }
    }
    *parts
        .last()
        .unwrap_or_else(|| panic!("a mixture has parts"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::random::Seed;

    #[test]
    fn draws_have_the_expected_means() {
        let (lengths, mean) = OutageLengths::mixture(&[(0.7, 100.0, 0.5), (0.3, 900.0, 0.8)]);
        assert!((mean - 340.0).abs() < 1e-9);
        let mut rng = Seed(1).stream("lengths", "test");
        let n = 200_000;
        let drawn: Vec<f64> = (0..n).map(|_| lengths.draw(mean, &mut rng)).collect();
        let average = drawn.iter().sum::<f64>() / f64::from(n);
        assert!((average / mean - 1.0).abs() < 0.01, "{average}");
        // The mean remaining time is E[L^2] / (2 E[L]).
        let square = drawn.iter().map(|l| l * l).sum::<f64>() / f64::from(n);
        let rests: f64 = (0..n).map(|_| lengths.draw_remaining(mean, &mut rng)).sum();
        let ratio = rests / f64::from(n) / (square / (2.0 * average));
        assert!((ratio - 1.0).abs() < 0.02, "{ratio}");
    }
}
