//! Round-trip times that the user measured, which take precedence over the catalogue's.

use super::normalize_name;
use super::rtt::{Rtt, RttPair, RttSource, default_jitter, rtt};
use quorate_manifest::manifest::{Distance, ProviderKind};
use std::collections::BTreeMap;

/// Round-trip times between locations. The user's measurements take precedence over the catalogue.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Distances {
    rows: BTreeMap<RttPair, Rtt>,
}

impl Distances {
    /// Creates a table in which `rows` override the catalogue. Of two rows for the same pair, the later one wins.
    #[must_use]
    pub fn of(rows: &[Distance]) -> Self {
        let row = |row: &Distance| {
            let measured = Rtt {
                rtt: row.rtt.0,
                jitter: row
                    .jitter
                    .map_or_else(|| default_jitter(row.rtt.0), |j| j.0),
                source: RttSource::User,
            };
            (location_pair(row), measured)
        };
        Self {
            rows: rows.iter().map(row).collect(),
        }
    }

    /// Returns the round-trip time between machines in two regions, which is the same in both directions. Falls back to
    /// [`rtt`](fn@super::rtt) if the user has not measured it.
    #[must_use]
    pub fn rtt(&self, a: (ProviderKind, &str), b: (ProviderKind, &str)) -> Rtt {
        self.measured(a, b).unwrap_or_else(|| rtt(a, b))
    }

    /// Returns the round-trip time that the user measured, if any.
    #[must_use]
    pub fn measured(&self, a: (ProviderKind, &str), b: (ProviderKind, &str)) -> Option<Rtt> {
        if self.rows.is_empty() {
            return None;
        }
        self.rows.get(&pair_key(a, b)).copied()
    }
}

fn pair_key(a: (ProviderKind, &str), b: (ProviderKind, &str)) -> RttPair {
    let location = |(kind, name): (ProviderKind, &str)| (kind, normalize_name(name));
    super::rtt::ordered_pair(location(a), location(b))
}

/// Returns a row's two locations in sorted order, because a pair has the same distance in both directions.
#[must_use]
pub fn location_pair(row: &Distance) -> ((ProviderKind, String), (ProviderKind, String)) {
    let [a, b] = &row.between;
    pair_key((a.kind, &a.region), (b.kind, &b.region))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::{COLUMNS, read_distances};
    use ProviderKind::{Aws, Azure, Hetzner, Static};
    use quorate_manifest::time::Span;

    #[test]
    fn measured_rows_override_the_catalog() {
        let rows = [
            COLUMNS,
            "hetzner,fsn1,aws,eu-central-1,7.250,0.310,p50,2026-11-22,measured,measured",
            "static,rack,hetzner,fsn1,31,,p50,2026-11-22,measured,measured",
            "azure,Germany West Central,azure,germanywestcentral,0.9,0.1,p50,2026-11-22,me,read",
        ];
        let rows = read_distances(&rows.join("\n")).unwrap();
        let own = Distances::of(&rows);
        let here = own.rtt((Aws, "eu-central-1"), (Hetzner, "fsn1"));
        assert_eq!(
            (here.rtt, here.jitter),
            (Span::from_us(7_250), Span::from_us(310))
        );
        assert_eq!(here.source, RttSource::User);
        assert_eq!(
            own.rtt((Hetzner, "fsn1"), (Static, "rack")).rtt,
            Span::from_ms(31)
        );
        let inside = own.rtt((Azure, "germanywestcentral"), (Azure, "germanywestcentral"));
        assert_eq!(inside.rtt, Span::from_us(900));
        let other = ((Aws, "eu-central-1"), (Aws, "us-east-1"));
        assert_eq!(own.rtt(other.0, other.1), rtt(other.0, other.1));
        assert_eq!(own.measured(other.0, other.1), None);
    }
}
