//! The length of paths between places, without faults.
//!
//! Thousands of endpoints are in a few places, so the length is looked up once for each pair of
//! places. Must not know faults, nor what is sent.

use super::{EndpointPlace, NetEndpoint};
use quorate_manifest::time::Span;
use quorate_model::catalog::{self, Distances};
use std::collections::BTreeMap;

/// A path in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PathLength {
    /// How long a packet takes at least.
    pub(super) delay: Span,
    /// How much longer it may take.
    pub(super) jitter: Span,
}

/// What decides about the paths of an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PathPlace {
    place: Option<EndpointPlace>,
    /// See [`NetEndpoint::distance`].
    distance: Span,
}

/// The paths between all places with endpoints.
#[derive(Debug, Clone)]
pub(super) struct PathLengths {
    distances: Distances,
    /// How much longer the real paths are than the catalogue says.
    stretch_permille: u64,
    /// Measured round trips between two providers, in order of name. They replace the catalogue's.
    measured_rtts: BTreeMap<(String, String), Span>,
    places: Vec<PathPlace>,
    /// From a place, to a place.
    lengths: Vec<Vec<PathLength>>,
}

impl PathLengths {
    pub(super) fn new(distances: Distances, stretch_permille: u64) -> Self {
        Self {
            distances,
            stretch_permille,
            measured_rtts: BTreeMap::new(),
            places: Vec::new(),
            lengths: Vec::new(),
        }
    }

    /// See [`super::SimNet::stretch_permille`].
    pub(super) fn stretch_permille(&self) -> u64 {
        self.stretch_permille
    }

    /// The path from one place to another, by their numbers.
    #[inline]
    pub(super) fn between(&self, from: usize, to: usize) -> PathLength {
        self.lengths[from][to]
    }

    /// The number of an endpoint's place; a new place gets the next one.
    pub(super) fn place_of(&mut self, endpoint: &NetEndpoint) -> usize {
        let new = PathPlace {
            place: endpoint.place.clone(),
            distance: endpoint.distance,
        };
        let known = self.places.iter().position(|place| *place == new);
        known.unwrap_or_else(|| {
            self.places.push(new);
            self.measure();
            self.places.len() - 1
        })
    }

    /// Sets a measured round trip between the machines of two providers, or within one.
    pub(super) fn set_measured_rtt(&mut self, between: (&str, &str), rtt: Span) {
        self.measured_rtts
            .insert(ordered(between.0, between.1), rtt);
        self.lengths.clear();
        self.measure();
    }

    /// Adds the missing lengths.
    fn measure(&mut self) {
        let size = self.places.len();
        self.lengths.resize(size, Vec::new());
        for from in 0..size {
            for to in self.lengths[from].len()..size {
                let length = self.length(&self.places[from], &self.places[to]);
                self.lengths[from].push(length);
            }
        }
    }

    fn length(&self, a: &PathPlace, b: &PathPlace) -> PathLength {
        let (rtt, jitter, known) = match self.measured_rtt(a, b) {
            Some(rtt) => (rtt, jitter(rtt), true),
            None => round_trip(&self.distances, a, b),
        };
        // Only the catalogue's values are stretched, because they may be wrong; measured ones are
        // not.
        let stretch = if known { 1_000 } else { self.stretch_permille };
        PathLength {
            delay: Span(rtt.0 / 2 * stretch / 1_000),
            jitter: Span(jitter.0 / 2),
        }
    }

    /// The measured round trip between two machines.
    fn measured_rtt(&self, a: &PathPlace, b: &PathPlace) -> Option<Span> {
        let (here, there) = (a.place.as_ref()?, b.place.as_ref()?);
        let pair = ordered(&here.provider, &there.provider);
        self.measured_rtts.get(&pair).copied()
    }
}

fn ordered(a: &str, b: &str) -> (String, String) {
    (a.min(b).to_owned(), a.max(b).to_owned())
}

/// The jitter of a round trip without a measured one.
fn jitter(rtt: Span) -> Span {
    Span(rtt.0 / 20 + Span::from_us(100).0)
}

/// The round trip between two places, its jitter, and whether the user measured it.
fn round_trip(known: &Distances, a: &PathPlace, b: &PathPlace) -> (Span, Span, bool) {
    let (Some(here), Some(there)) = (&a.place, &b.place) else {
        let rtt = a.distance.max(b.distance);
        return (rtt, jitter(rtt), false);
    };
    let (from, to) = ((here.kind, &*here.region), (there.kind, &*there.region));
    if let Some(own) = known.measured(from, to) {
        return (own.rtt, own.jitter, true);
    }
    if here.provider == there.provider && here.region == there.region {
        let rtt = if here.zone == there.zone {
            catalog::WITHIN_ZONE
        } else {
            catalog::BETWEEN_ZONES
        };
        return (rtt.rtt, rtt.jitter, false);
    }
    let rtt = catalog::rtt(from, to);
    (rtt.rtt, rtt.jitter.max(Span::from_us(100)), false)
}
