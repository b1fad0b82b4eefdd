//! The round-trip time between two locations: measured if the catalogue has a row, otherwise estimated from distance.
//!
//! The times exclude load and faults, which the simulated network adds.

use super::{distance, normalize_name, region, rows};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Span;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The round-trip time between two locations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rtt {
    /// The typical round-trip time.
    pub rtt: Span,
    /// The mean deviation of the round-trip time.
    pub jitter: Span,
    /// Where the figures come from.
    pub source: RttSource,
}

/// The source of a round-trip time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RttSource {
    /// A measurement in the catalogue.
    Measured {
        /// The day or month of the measurement, such as `2020-06-05`.
        date: &'static str,
    },
    /// The user's own measurement.
    User,
    /// An estimate from the distance, or an unverified figure.
    Estimated,
}

/// The default for two machines in one zone. etcd.io assumes less than a millisecond within a data centre, and the
/// measured rows lie between 0.1 and 0.4 ms.
pub const WITHIN_ZONE: Rtt = estimated(Span::from_us(500), Span::from_us(100));

/// The default for two machines in different zones of one region. Zones are several kilometres apart, so the time is
/// longer than within a zone, and in the low milliseconds that large providers design for.
pub const BETWEEN_ZONES: Rtt = estimated(Span::from_ms(1), Span::from_us(100));

/// The default if either location is unknown, such as a rack or a private cloud: the middle of the 10 to 40 ms that are
/// typical within one continent.
pub const UNKNOWN_LOCATION: Rtt = estimated(Span::from_ms(25), Span::from_ms(1));

const fn estimated(rtt: Span, jitter: Span) -> Rtt {
    Rtt {
        rtt,
        jitter,
        source: RttSource::Estimated,
    }
}

/// Returns the jitter to assume if none was measured: the median of the measured rows (0.45 ms) or, over long
/// distances, the 90th percentile of their jitter relative to the round-trip time (1.4 %).
pub(super) fn default_jitter(rtt: Span) -> Span {
    Span::from_us(450).max(Span(rtt.0 / 1_000 * 14))
}

pub(super) type RttPair = (RttLocation, RttLocation);
type RttLocation = (ProviderKind, String);

/// The catalogue's rows, keyed by their two locations in sorted order.
static ROWS: LazyLock<BTreeMap<RttPair, Rtt>> = LazyLock::new(|| {
    let ms = |field| Span::from_us(libm::round(rows::number(field) * 1_000.0) as u64);
    let mut by_pair = BTreeMap::new();
    for [
        a_provider,
        a_region,
        b_provider,
        b_region,
        rtt,
        jitter,
        _,
        date,
        _,
        evidence,
    ] in rows::parse(include_str!("../../data/rtt.csv"))
    {
        let a = (rows::provider(a_provider), a_region.to_owned());
        let b = (rows::provider(b_provider), b_region.to_owned());
        let rtt = ms(rtt);
        let row = Rtt {
            rtt,
            jitter: match jitter {
                "" => default_jitter(rtt).min(rtt),
                measured => ms(measured),
            },
            source: match evidence {
                "read" => RttSource::Measured { date },
                _ => RttSource::Estimated,
            },
        };
        let duplicate = by_pair.insert(ordered_pair(a, b), row);
        assert!(duplicate.is_none(), "a pair of regions is listed once");
    }
    by_pair
});

pub(super) fn ordered_pair(a: RttLocation, b: RttLocation) -> RttPair {
    if a <= b { (a, b) } else { (b, a) }
}

/// Returns the round-trip time between machines in two regions, which is the same in both directions.
///
/// Uses the catalogue's row if there is one, [`WITHIN_ZONE`] within one region, and otherwise an estimate from the
/// great-circle distance. Returns [`UNKNOWN_LOCATION`] if either region is not in the catalogue.
#[must_use]
pub fn rtt(a: (ProviderKind, &str), b: (ProviderKind, &str)) -> Rtt {
    let location = |(kind, name): (ProviderKind, &str)| (kind, normalize_name(name));
    let pair = ordered_pair(location(a), location(b));
    if let Some(row) = ROWS.get(&pair) {
        return *row;
    }
    if pair.0 == pair.1 {
        return WITHIN_ZONE;
    }
    let (Some(a), Some(b)) = (region(a.0, a.1), region(b.0, b.1)) else {
        return UNKNOWN_LOCATION;
    };
    let rtt = distance::expected_rtt(distance::great_circle_km(a, b));
    estimated(rtt, default_jitter(rtt))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ProviderKind::{Aws, Azure, Gcp, Hetzner, Static};

    #[test]
    fn rtt_uses_rows_in_both_directions() {
        let there = rtt((Aws, "eu-central-1"), (Aws, "us-east-1"));
        assert_eq!(there, rtt((Aws, "us-east-1"), (Aws, "eu-central-1")));
        assert_eq!(there.rtt.as_ms(), 85);
        assert_eq!(there.source, RttSource::Measured { date: "2020-06-05" });
        let azure = rtt((Azure, "Germany West Central"), (Azure, "westeurope"));
        assert_eq!(azure.rtt, Span::from_ms(14));
        assert_eq!(azure.source, RttSource::Measured { date: "2026-07-30" });
    }

    #[test]
    fn rtt_marks_unchecked_rows_as_estimates() {
        let near = rtt((Aws, "eu-central-1"), (Gcp, "europe-west3"));
        assert_eq!(near.rtt, Span::from_us(1_500));
        assert_eq!(near.source, RttSource::Estimated);
        assert!(near.jitter <= near.rtt);
    }

    #[test]
    fn rtt_is_estimated_by_distance_without_a_row() {
        // Falkenstein to Frankfurt, 263 km.
        let near = rtt((Hetzner, "fsn1"), (Gcp, "europe-west3"));
        assert_eq!(near.rtt.as_ms(), 7);
        let far = rtt((Hetzner, "fsn1"), (Gcp, "us-west1"));
        assert!((120..160).contains(&far.rtt.as_ms()), "{}", far.rtt);
        assert!(far.jitter > near.jitter);
    }

    #[test]
    fn rtt_within_a_location_and_to_an_unknown_one() {
        assert_eq!(rtt((Hetzner, "fsn1"), (Hetzner, "fsn1")), WITHIN_ZONE);
        assert_eq!(rtt((Static, "rack"), (Static, "rack")), WITHIN_ZONE);
        assert_eq!(rtt((Static, "rack"), (Hetzner, "fsn1")), UNKNOWN_LOCATION);
        let inside = rtt((Aws, "eu-central-1"), (Aws, "eu-central-1"));
        assert_eq!(inside.rtt, Span::from_us(121));
    }
}
