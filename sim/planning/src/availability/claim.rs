//! The availability that can be claimed, with no more nines than the evidence supports.

use crate::reliability::YEAR_MINUTES;
use schemars::JsonSchema;
use serde::Serialize;

/// A claim about an availability.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Claim")]
pub struct AvailabilityClaim {
    /// At least this share of time; none: not even 90 %.
    pub at_least: Option<f64>,
    /// `at least 99.9 %`.
    pub words: String,
    /// The assumptions alone would give more, but clouds have not been observed for long enough.
    #[serde(rename = "held_back")]
    pub is_capped: bool,
}

/// The availability levels that can be claimed, with their labels.
const LEVELS: [(f64, &str); 8] = [
    (0.999_99, "99.999 %"),
    (0.999_95, "99.995 %"),
    (0.999_9, "99.99 %"),
    (0.999_5, "99.95 %"),
    (0.999, "99.9 %"),
    (0.995, "99.5 %"),
    (0.99, "99 %"),
    (0.9, "90 %"),
];

impl AvailabilityClaim {
    /// Returns the highest level that both arguments allow. `p95_unavailability` is the 95th percentile over the
    /// sampled assumptions. `unobserved_share` is the share of time that unobserved causes of outages may cost.
    pub(super) fn from_unavailability(p95_unavailability: f64, unobserved_share: f64) -> Self {
        let level = |share: f64| LEVELS.iter().find(|level| share <= 1.0 - level.0 + 1e-12);
        let claimed = level(p95_unavailability.max(unobserved_share));
        let words = match claimed {
            Some((_, words)) => format!("at least {words}"),
            None => "less than 90 % cannot be ruled out".to_owned(),
        };
        Self {
            at_least: claimed.map(|level| level.0),
            words,
            is_capped: level(p95_unavailability) != claimed,
        }
    }
}

/// The share of time that a cause of total outages may cost although it was not observed in `years` years. Uses the
/// rate at which it would have appeared with 95 % probability (rule of three), and outages of `minutes` each.
pub(super) fn unobserved_outage_share(years: f64, minutes: f64) -> f64 {
    let per_year = -libm::log(0.05) / years.max(1.0);
    per_year * minutes / YEAR_MINUTES
}

pub(super) fn rule_text(years: f64, unobserved_share: f64) -> String {
    let cap = AvailabilityClaim::from_unavailability(0.0, unobserved_share)
        .at_least
        .unwrap_or(0.0);
    format!(
        "The stated availability is the highest standard level (90, 99, 99.5, 99.9 % and so on) \
         that is reached with 95 % of the sampled assumptions. It is capped at {:.3} %: no \
         published outage in {years:.1} years affected all providers at once, but a cause of \
         {:.0} minutes of downtime per year could have gone unobserved in that time.",
        100.0 * cap,
        unobserved_share * YEAR_MINUTES
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_is_limited_by_unseen_outages() {
        let words = |p95_unavailability, unobserved_share| {
            AvailabilityClaim::from_unavailability(p95_unavailability, unobserved_share).words
        };
        assert_eq!(words(0.000_8, 0.0), "at least 99.9 %");
        assert_eq!(words(0.001, 0.0), "at least 99.9 %");
        assert_eq!(words(0.001_1, 0.0), "at least 99.5 %");
        assert_eq!(words(0.2, 0.0), "less than 90 % cannot be ruled out");
        let nothing = AvailabilityClaim::from_unavailability(1e-12, 6e-5);
        assert_eq!(nothing.words, "at least 99.99 %");
        assert!(nothing.is_capped);
        assert!(!AvailabilityClaim::from_unavailability(8e-5, 6e-5).is_capped);
    }

    #[test]
    fn unseen_share_follows_the_rule_of_three() {
        // Three outages in ten years, of 100 minutes each: 30 of 525 960 minutes a year.
        assert!((unobserved_outage_share(10.0, 100.0) * YEAR_MINUTES - 29.957).abs() < 0.001);
    }
}
