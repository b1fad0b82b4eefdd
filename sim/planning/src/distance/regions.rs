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

pub(super) fn regions_in_use(design: &Design) -> Vec<ProviderRegion> {
    let regions: BTreeSet<ProviderRegion> = design.nodes().iter().map(ProviderRegion::of).collect();
    regions.into_iter().collect()
}

fn latency(rtt: Rtt) -> Latency {
    Latency {
        ms: rtt.rtt.0 as f64 / 1e6,
        measured: match rtt.source {
            RttSource::Measured { .. } | RttSource::User => true,
            RttSource::Estimated => false,
        },
    }
}

/// The round-trip time between two regions.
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

/// The round-trip time between two machines, or zero if they are the same machine.
pub(super) fn round_trip(design: &Design, a: &Node, b: &Node) -> Latency {
    if a.id == b.id {
        return Latency::NONE;
    }
    if a.provider == b.provider && a.region == b.region && a.zone != b.zone {
        return latency(catalog::BETWEEN_ZONES);
    }
    region_round_trip(design, &ProviderRegion::of(a), &ProviderRegion::of(b))
}

/// The round-trip times between all regions. Within a region, this is the longest between its zones.
pub(super) fn round_trip_matrix(design: &Design, regions: &[ProviderRegion]) -> Vec<Vec<Latency>> {
    let within_region = |region: &ProviderRegion| {
        let nodes = design
            .nodes()
            .iter()
            .filter(|node| ProviderRegion::of(node) == *region);
        let zones: BTreeSet<&str> = nodes.map(|node| node.zone.as_str()).collect();
        if zones.len() > 1 {
            latency(catalog::BETWEEN_ZONES)
        } else {
            region_round_trip(design, region, region)
        }
    };
    let cell = |a: &ProviderRegion, b: &ProviderRegion| {
        if a == b {
            within_region(a)
        } else {
            region_round_trip(design, a, b)
        }
    };
    let row = |a| regions.iter().map(|b| cell(a, b)).collect();
    regions.iter().map(row).collect()
}
