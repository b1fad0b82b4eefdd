//! Zones, and the billing categories of traffic between them.

use crate::data::EgressDestination;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog;
use quorate_model::topology::Node;

/// A zone of a provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProviderZone {
    /// The provider's name.
    pub(super) provider: String,
    pub(super) kind: ProviderKind,
    pub(super) region: String,
    pub(super) zone: String,
}

impl ProviderZone {
    pub(super) fn of(node: &Node) -> Self {
        Self {
            provider: node.provider.clone(),
            kind: node.provider_kind,
            region: node.region.clone(),
            zone: node.zone.clone(),
        }
    }

    /// Returns `provider/region`. Machines without a region have the provider's name as their region.
    pub(super) fn name(&self) -> String {
        if self.region == self.provider {
            self.provider.clone()
        } else {
            format!("{}/{}", self.provider, self.region)
        }
    }

    /// Returns the billing category of traffic to `other`, or `None` within a zone, where traffic is free.
    pub(super) fn egress_destination(&self, other: &Self) -> Option<EgressDestination> {
        if self.provider != other.provider {
            return Some(EgressDestination::Internet);
        }
        if self.region == other.region {
            return (self.zone != other.zone).then_some(EgressDestination::Zone);
        }
        let continents = [self, other].map(|place| continent(place.kind, &place.region));
        Some(match continents {
            [Some(a), Some(b)] if a != b => EgressDestination::Continent,
            [Some(_), Some(_)] | [None, _] | [_, None] => EgressDestination::Region,
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Continent {
    Americas,
    Europe,
    Africa,
    MiddleEast,
    AsiaPacific,
}

/// Derives the continent from the catalog's coordinates. The borders are straight: no known region is near one.
fn continent(kind: ProviderKind, region: &str) -> Option<Continent> {
    let location = catalog::region(kind, region)?;
    Some(match (location.latitude, location.longitude) {
        (_, east) if east < -30.0 => Continent::Americas,
        (_, east) if east > 60.0 => Continent::AsiaPacific,
        (north, _) if north > 36.0 => Continent::Europe,
        (_, east) if east > 34.0 => Continent::MiddleEast,
        _ => Continent::Africa,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ProviderKind::Aws;

    #[test]
    fn egress_destination_matches_the_bill() {
        let place = |provider: &str, region: &str, zone: &str| ProviderZone {
            provider: provider.into(),
            kind: Aws,
            region: region.into(),
            zone: zone.into(),
        };
        let here = place("a", "eu-central-1", "eu-central-1a");
        for (there, way) in [
            (place("a", "eu-central-1", "eu-central-1a"), None),
            (
                place("a", "eu-central-1", "eu-central-1b"),
                Some(EgressDestination::Zone),
            ),
            (
                place("a", "eu-west-1", "eu-west-1a"),
                Some(EgressDestination::Region),
            ),
            (
                place("a", "us-east-1", "us-east-1a"),
                Some(EgressDestination::Continent),
            ),
            (
                place("a", "me-south-1", "me-south-1a"),
                Some(EgressDestination::Continent),
            ),
            (
                place("b", "eu-central-1", "eu-central-1a"),
                Some(EgressDestination::Internet),
            ),
        ] {
            assert_eq!(here.egress_destination(&there), way, "{there:?}");
        }
    }
}
