//! etcd's heartbeat interval and election timeout, computed from the round trips between control
//! planes.
//!
//! The rules are etcd's own (etcd.io, "Tuning"): the heartbeat is 0.5 to 1.5 times the longest round trip between
//! members; the election timeout is at least ten round trips and ten heartbeats, and at most 50 s. etcd's defaults are
//! kept if they suffice. kubeadm's configuration and the simulator both use the result.

use crate::catalog::{self, Distances};
use quorate_manifest::manifest::{EtcdSettings, Manifest, Role};
use quorate_manifest::time::Span;
use std::collections::BTreeMap;

/// etcd's default heartbeat interval (`embed/config.go`).
pub const HEARTBEAT: Span = Span::from_ms(100);
/// etcd's default election timeout (`embed/config.go`).
pub const ELECTION: Span = Span::from_ms(1_000);
/// The longest election timeout that etcd accepts.
pub const ELECTION_MAX: Span = Span::from_secs(50);
/// The shortest election timeout that etcd accepts, in heartbeats.
pub const HEARTBEATS_PER_ELECTION: u64 = 5;
/// The shortest election timeout that etcd's tuning guide recommends, in round trips and in heartbeats.
pub const ROUND_TRIPS_PER_ELECTION: u64 = 10;
/// Computed heartbeat intervals and election timeouts are rounded up to a multiple of this.
const STEP_MS: u64 = 50;

/// The longest round trip between nodes of one role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LongestRoundTrip {
    /// The round trip.
    pub rtt: Span,
    /// The pools at both ends.
    pub between: [String; 2],
    /// Whether the user measured it.
    pub measured: bool,
}

/// The timing of etcd, equal for all members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdTiming {
    /// The heartbeat interval.
    pub heartbeat: Span,
    /// The election timeout.
    pub election: Span,
    /// The round trip that the values were computed from; `None` if all control plane nodes are in one location.
    pub farthest: Option<LongestRoundTrip>,
    /// Whether the manifest sets neither value.
    pub is_automatic: bool,
}

impl EtcdTiming {
    /// The timing for a manifest's cluster.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Self {
        let defaults = EtcdSettings::default();
        let kubernetes = manifest.spec.kubernetes.as_ref();
        let settings = kubernetes.map_or(&defaults, |kubernetes| &kubernetes.etcd);
        let explicit = (
            settings.heartbeat.map(|d| d.0),
            settings.election.map(|d| d.0),
        );
        let farthest = longest_round_trip(manifest, Role::ControlPlane);
        let rtt = farthest.as_ref().map_or(Span::ZERO, |far| far.rtt);
        let (heartbeat, election) = solve(rtt, explicit);
        Self {
            heartbeat,
            election,
            farthest,
            is_automatic: explicit == (None, None),
        }
    }

    /// Whether both values are etcd's defaults.
    #[must_use]
    pub fn is_default(&self) -> bool {
        (self.heartbeat, self.election) == (HEARTBEAT, ELECTION)
    }

    /// The values and the reason for them, in one line.
    #[must_use]
    pub fn reason(&self) -> String {
        let Self {
            heartbeat,
            election,
            ..
        } = self;
        let values = format!("a heartbeat every {heartbeat} and an election timeout of {election}");
        let trip = self.farthest.as_ref().map(|trip| {
            let [a, b] = &trip.between;
            let source = if trip.measured {
                "measured"
            } else {
                "expected"
            };
            format!("{} {source} between {a} and {b}", trip.rtt)
        });
        let why = match (self.is_automatic, self.is_default(), trip) {
            (false, _, None) => "set in the manifest".to_owned(),
            (false, _, Some(trip)) => format!("set in the manifest, with {trip}"),
            (true, true, None) => "etcd's defaults".to_owned(),
            (true, true, Some(trip)) => format!("etcd's defaults, good enough for {trip}"),
            (true, false, Some(trip)) => format!("computed from {trip}"),
            (true, false, None) => unreachable!("without a round trip there is nothing to compute"),
        };
        format!("{values}: {why}")
    }
}

/// Returns the longest round trip between any two locations with nodes of a role, and the pools there. The round trip
/// within one location counts only if it was measured.
#[must_use]
pub fn longest_round_trip(manifest: &Manifest, role: Role) -> Option<LongestRoundTrip> {
    let spec = &manifest.spec;
    let mut locations = BTreeMap::new();
    for pool in spec.node_pools.iter().filter(|p| p.roles.contains(&role)) {
        let Some(provider) = spec.providers.iter().find(|p| p.name == pool.provider) else {
            continue;
        };
        let region = pool.region.as_deref().unwrap_or(&pool.provider);
        let entry = locations
            .entry((provider.kind, region))
            .or_insert((pool.name.as_str(), 0));
        entry.1 += pool.node_range().1;
    }
    let distances = Distances::of(&spec.distances);
    let mut longest: Option<LongestRoundTrip> = None;
    for (i, (b, (b_pool, nodes))) in locations.iter().enumerate() {
        for (a, (a_pool, _)) in locations.iter().take(i + 1) {
            let user_rtt = distances.measured(*a, *b);
            if a == b && (user_rtt.is_none() || *nodes < 2) {
                continue;
            }
            let rtt = user_rtt.unwrap_or_else(|| catalog::rtt(*a, *b)).rtt;
            if longest.as_ref().is_none_or(|longest| rtt > longest.rtt) {
                longest = Some(LongestRoundTrip {
                    rtt,
                    between: [(*a_pool).to_owned(), (*b_pool).to_owned()],
                    measured: user_rtt.is_some(),
                });
            }
        }
    }
    longest
}

/// The heartbeat interval and the election timeout that fit a round trip.
#[must_use]
pub fn timing_for(rtt: Span) -> (Span, Span) {
    solve(rtt, (None, None))
}

/// Computes the heartbeat interval and the election timeout, unless they are set in `explicit`.
fn solve(rtt: Span, explicit: (Option<Span>, Option<Span>)) -> (Span, Span) {
    let max_heartbeat = Span(ELECTION_MAX.0 / ROUND_TRIPS_PER_ELECTION);
    let ideal = round_up(rtt.max(HEARTBEAT)).min(max_heartbeat);
    let election = |heartbeat: Span| {
        // The election timeout is at least ten heartbeats and ten round trips.
        let least = heartbeat
            .times(ROUND_TRIPS_PER_ELECTION)
            .max(round_up(rtt.times(ROUND_TRIPS_PER_ELECTION)));
        least.max(ELECTION).min(ELECTION_MAX)
    };
    match explicit {
        (Some(heartbeat), Some(election)) => (heartbeat, election),
        (Some(heartbeat), None) => (heartbeat, election(heartbeat)),
        // The best heartbeat is a tenth of the election timeout; etcd accepts up to a fifth.
        (None, Some(election)) => {
            let tenth = whole_ms(Span(election.0 / ROUND_TRIPS_PER_ELECTION));
            let fifth = whole_ms(Span(election.0 / HEARTBEATS_PER_ELECTION));
            let tenth_suffices = tenth.times(2) >= rtt;
            let limit = if tenth_suffices { tenth } else { fifth };
            (ideal.min(limit).max(Span::from_ms(1)), election)
        }
        (None, None) => (ideal, election(ideal)),
    }
}

/// Rounds down to whole milliseconds, etcd's unit.
fn whole_ms(span: Span) -> Span {
    Span::from_ms(span.as_ms())
}

fn round_up(span: Span) -> Span {
    let ms = span.0.div_ceil(Span::from_ms(1).0);
    Span::from_ms(ms.div_ceil(STEP_MS) * STEP_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: (Option<Span>, Option<Span>) = (None, None);

    #[test]
    fn solve_keeps_etcds_defaults_for_short_round_trips() {
        for ms in [0, 1, 25, 50, 99, 100] {
            assert_eq!(
                solve(Span::from_ms(ms), NONE),
                (HEARTBEAT, ELECTION),
                "{ms}"
            );
        }
        assert_ne!(solve(Span::from_us(100_001), NONE), (HEARTBEAT, ELECTION));
    }

    #[test]
    fn solve_keeps_etcds_tuning_rules() {
        for us in (100_001..5_000_000).step_by(7_919) {
            let rtt = Span::from_us(us);
            let (heartbeat, election) = solve(rtt, NONE);
            assert!(
                heartbeat >= rtt && heartbeat.times(2) <= rtt.times(3),
                "{us}"
            );
            assert!(election >= rtt.times(10) && election >= heartbeat.times(10));
            assert!(election <= ELECTION_MAX && election.0.is_multiple_of(50_000_000));
        }
        let beyond = solve(Span::from_secs(7), NONE);
        assert_eq!(
            beyond,
            (Span::from_secs(5), ELECTION_MAX),
            "as far as etcd goes"
        );
    }

    #[test]
    fn solve_keeps_values_fixed_by_the_manifest() {
        let ms = Span::from_ms;
        for (rtt, fixed, expected) in [
            (20, (Some(150), Some(2_000)), (150, 2_000)),
            (20, (Some(150), None), (150, 1_500)),
            (20, (Some(10), None), (10, 1_000)),
            (180, (Some(100), None), (100, 1_800)),
            (20, (None, Some(5_000)), (100, 5_000)),
            (20, (None, Some(600)), (60, 600)),
            (180, (None, Some(1_000)), (100, 1_000)),
            (240, (None, Some(1_000)), (200, 1_000)),
            (240, (None, Some(10_000)), (250, 10_000)),
        ] {
            let (heartbeat, election): (Option<u64>, Option<u64>) = fixed;
            let solved = solve(ms(rtt), (heartbeat.map(ms), election.map(ms)));
            let (heartbeat, election): (u64, u64) = expected;
            assert_eq!(solved, (ms(heartbeat), ms(election)), "{rtt} {fixed:?}");
        }
    }
}
