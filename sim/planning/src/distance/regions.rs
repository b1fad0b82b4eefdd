//! Regions with machines, and their round trips from the catalogue.

use super::Latency;
use crate::design::Design;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog::{self, Rtt, RttSource};
use quorate_model::topology::Node;
use std::collections::BTreeSet;

/// A region of a provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProviderRegion {
    /// The provider's name.
    pub(super) provider: String,
    pub(super) kind: ProviderKind,
    pub(super) region: String,
}

impl ProviderRegion {
    pub(super) fn of(node: &Node) -> Self {
        Self {
            provider: node.provider.clone(),
            kind: node.provider_kind,
            region: node.region.clone(),
        }
    }

    pub(super) fn name(&self) -> String {
        if self.region == self.provider {
            self.provider.clone()
        } else {
            format!("{}/{}", self.provider, self.region)
        }
    }
}

/// Regions with machines.
pub(super) fn regions_in_use(design: &Design) -> Vec<ProviderRegion> {
    let places: BTreeSet<ProviderRegion> = design.nodes().iter().map(ProviderRegion::of).collect();
    places.into_iter().collect()
}

fn latency(rtt: Rtt) -> Latency {
    Latency {
        ms: rtt.rtt.0 as f64 / 1e6,
        measured: match rtt.source {
            RttSource::Measured { .. } | RttSource::Own => true,
            RttSource::Estimated => false,
        },
    }
}

/// The round trip between two regions of different names.
pub(super) fn region_round_trip(
    design: &Design,
    a: &ProviderRegion,
    b: &ProviderRegion,
) -> Latency {
    latency(
        design
            .distances
            .rtt((a.kind, &a.region), (b.kind, &b.region)),
    )
}

/// The round trip between two machines; zero within one.
pub(super) fn round_trip(design: &Design, a: &Node, b: &Node) -> Latency {
    if a.id == b.id {
        return Latency::NONE;
    }
    if a.provider == b.provider && a.region == b.region && a.zone != b.zone {
        return latency(catalog::BETWEEN_ZONES);
    }
    region_round_trip(design, &ProviderRegion::of(a), &ProviderRegion::of(b))
}

/// Round trips between all regions; within a region the longest between its zones.
pub(super) fn round_trip_matrix(design: &Design, places: &[ProviderRegion]) -> Vec<Vec<Latency>> {
    let inside = |place: &ProviderRegion| {
        let here = design
            .nodes()
            .iter()
            .filter(|node| ProviderRegion::of(node) == *place);
        let zones: BTreeSet<&str> = here.map(|node| node.zone.as_str()).collect();
        if zones.len() > 1 {
            latency(catalog::BETWEEN_ZONES)
        } else {
            region_round_trip(design, place, place)
        }
    };
    let cell = |a: &ProviderRegion, b: &ProviderRegion| {
        if a == b {
            inside(a)
        } else {
            region_round_trip(design, a, b)
        }
    };
    let row = |a| places.iter().map(|b| cell(a, b)).collect();
    places.iter().map(row).collect()
}
