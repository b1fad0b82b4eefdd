//! The latency of paths between locations, without faults.
//!
//! Thousands of endpoints share a few locations, so the latency is looked up once for each pair of locations. This
//! module does not depend on faults, or on what is sent.

use super::{EndpointLocation, NetEndpoint};
use quorate_manifest::time::Span;
use quorate_model::catalog::{self, Distances};
use std::collections::BTreeMap;

/// A path in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PathLength {
    /// The minimum latency of a packet.
    pub(super) delay: Span,
    /// The maximum random latency on top of `delay`.
    pub(super) jitter: Span,
}

/// The properties of an endpoint that determine its paths.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PathLocation {
    location: Option<EndpointLocation>,
    /// See [`NetEndpoint::distance`].
    distance: Span,
}

/// The paths between all locations that have endpoints.
#[derive(Debug, Clone)]
pub(super) struct PathLengths {
    distances: Distances,
    /// The factor by which this run scales the catalogue's latencies, in thousandths.
    stretch_permille: u64,
    /// Measured round-trip times for pairs of providers, each pair sorted by name. They replace the catalogue's values.
    measured_rtts: BTreeMap<(String, String), Span>,
    locations: Vec<PathLocation>,
    /// Indexed by source location, then by destination location.
    lengths: Vec<Vec<PathLength>>,
}

impl PathLengths {
    pub(super) fn new(distances: Distances, stretch_permille: u64) -> Self {
        Self {
            distances,
            stretch_permille,
            measured_rtts: BTreeMap::new(),
            locations: Vec::new(),
            lengths: Vec::new(),
        }
    }

    pub(super) fn stretch_permille(&self) -> u64 {
        self.stretch_permille
    }

    /// The path from one location to another, by their indices.
    #[inline]
    pub(super) fn between(&self, from: usize, to: usize) -> PathLength {
        self.lengths[from][to]
    }

    /// The index of an endpoint's location. A new location gets the next index.
    pub(super) fn location_index(&mut self, endpoint: &NetEndpoint) -> usize {
        let new = PathLocation {
            location: endpoint.location.clone(),
            distance: endpoint.distance,
        };
        let existing = self.locations.iter().position(|location| *location == new);
        existing.unwrap_or_else(|| {
            self.locations.push(new);
            self.add_missing_lengths();
            self.locations.len() - 1
        })
    }

    /// Sets a measured round-trip time between the machines of two providers, or within one provider.
    pub(super) fn set_measured_rtt(&mut self, between: (&str, &str), rtt: Span) {
        self.measured_rtts
            .insert(ordered(between.0, between.1), rtt);
        self.lengths.clear();
        self.add_missing_lengths();
    }

    fn add_missing_lengths(&mut self) {
        let size = self.locations.len();
        self.lengths.resize(size, Vec::new());
        for from in 0..size {
            for to in self.lengths[from].len()..size {
                let length = self.length(&self.locations[from], &self.locations[to]);
                self.lengths[from].push(length);
            }
        }
    }

    fn length(&self, a: &PathLocation, b: &PathLocation) -> PathLength {
        let (rtt, jitter, is_measured) = match self.measured_rtt(a, b) {
            Some(rtt) => (rtt, jitter(rtt), true),
            None => round_trip(&self.distances, a, b),
        };
        // Only the catalogue's values are scaled, because they may be wrong. Measured values are not.
        let stretch = if is_measured {
            1_000
        } else {
            self.stretch_permille
        };
        PathLength {
            delay: Span(rtt.0 / 2 * stretch / 1_000),
            jitter: Span(jitter.0 / 2),
        }
    }

    fn measured_rtt(&self, a: &PathLocation, b: &PathLocation) -> Option<Span> {
        let (a_site, b_site) = (a.location.as_ref()?, b.location.as_ref()?);
        let pair = ordered(&a_site.provider, &b_site.provider);
        self.measured_rtts.get(&pair).copied()
    }
}

fn ordered(a: &str, b: &str) -> (String, String) {
    (a.min(b).to_owned(), a.max(b).to_owned())
}

/// The default jitter of a round trip whose jitter was not measured.
fn jitter(rtt: Span) -> Span {
    Span(rtt.0 / 20 + Span::from_us(100).0)
}

/// The round-trip time between two locations, its jitter, and whether the user measured it.
fn round_trip(distances: &Distances, a: &PathLocation, b: &PathLocation) -> (Span, Span, bool) {
    let (Some(a_site), Some(b_site)) = (&a.location, &b.location) else {
        let rtt = a.distance.max(b.distance);
        return (rtt, jitter(rtt), false);
    };
    let (from, to) = (
        (a_site.kind, &*a_site.region),
        (b_site.kind, &*b_site.region),
    );
    if let Some(measured) = distances.measured(from, to) {
        return (measured.rtt, measured.jitter, true);
    }
    if a_site.provider == b_site.provider && a_site.region == b_site.region {
        let rtt = if a_site.zone == b_site.zone {
            catalog::WITHIN_ZONE
        } else {
            catalog::BETWEEN_ZONES
        };
        return (rtt.rtt, rtt.jitter, false);
    }
    let rtt = catalog::rtt(from, to);
    (rtt.rtt, rtt.jitter.max(Span::from_us(100)), false)
}
