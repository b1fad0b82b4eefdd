//! How long etcd is without a leader after a loss, according to the simulated world's etcd model.

use crate::design::{Design, LostParts};
use crate::failures::impact::{ImpactLevel, remaining_quorum};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::random::{Seed, SeededRng};
use quorate_model::timing::EtcdTiming;
use quorate_world::etcd::comparison::election::{ElectionSetting, leader_losses};
use quorate_world::etcd::{EtcdOptions, EtcdRelease};
use std::collections::BTreeMap;

/// The number of simulated leader losses for each cache entry. Each simulated loss then picks one of their results.
const ELECTION_SAMPLES: usize = 400;

/// The duration of a synced write on a member's disk: between a good SSD (below 1 ms) and a busy shared disk (4.5 ms).
/// The simulated world draws from the same range.
pub(super) const FSYNC: Span = Span::from_us(2_500);

/// A cache of simulated elections, keyed by member count, latency and timers.
#[derive(Debug, Default)]
pub struct Elections {
    options: Option<EtcdOptions>,
    results: BTreeMap<(usize, u64, u32, u32), Vec<Span>>,
}

/// How long etcd is without a leader after a loss.
pub(super) struct LeaderLoss<'a> {
    /// The share of losses that include the leader. Every member is equally likely to be the leader.
    pub(super) share: f64,
    /// The time without a leader in each simulated election.
    leaderless: &'a [Span],
}

impl LeaderLoss<'_> {
    /// Draws the time without a leader for one loss. Returns `None` if the leader is not lost.
    pub(super) fn draw(&self, rng: &mut SeededRng) -> Option<Span> {
        let is_lost = rng.chance(self.share);
        let index = rng.below(self.leaderless.len().max(1) as u64) as usize;
        self.leaderless.get(index).copied().filter(|_| is_lost)
    }
}

impl Elections {
    /// Sets the timers of the design's members. Cached results are kept, because many designs have the same latencies.
    pub fn set_design(&mut self, design: &Design) {
        self.options = etcd_options(design);
    }

    /// Returns the leaderless times for a loss. Without a quorum, or without a lost member, there is no election.
    pub(super) fn leader_loss(
        &mut self,
        design: &Design,
        lost: &LostParts,
        seed: Seed,
    ) -> LeaderLoss<'_> {
        let no_election = LeaderLoss {
            share: 0.0,
            leaderless: &[],
        };
        let Some(quorum) =
            remaining_quorum(design, lost).filter(|quorum| quorum.level() == ImpactLevel::Degraded)
        else {
            return no_election;
        };
        let Some(options) = self.options else {
            return no_election;
        };
        let one_way = median_one_way(design, lost);
        let timers = (options.heartbeat_ms, options.election_ms);
        let key = (quorum.members, one_way.0, timers.0, timers.1);
        let leaderless = self.results.entry(key).or_insert_with(|| {
            let setting = ElectionSetting {
                members: quorum.members,
                options,
                one_way,
                fsync: FSYNC,
            };
            let losses = leader_losses(&setting, seed.0, ELECTION_SAMPLES);
            let spans = losses.leaderless.iter().map(|ms| Span((ms * 1e6) as u64));
            spans.collect()
        });
        LeaderLoss {
            share: (quorum.members - quorum.left) as f64 / quorum.members as f64,
            leaderless,
        }
    }
}

/// The etcd options that the engine would choose for the design.
fn etcd_options(design: &Design) -> Option<EtcdOptions> {
    let kubernetes = design.manifest.spec.kubernetes.as_ref()?;
    let version = match &kubernetes.etcd.version {
        Some(version) => version.parse().ok()?,
        None => EtcdVersion::for_kubernetes(&kubernetes.version).ok()?,
    };
    let timing = EtcdTiming::of(&design.manifest);
    Some(EtcdOptions::of_quorate(
        EtcdRelease::new(version.minor, version.patch),
        timing.heartbeat.as_ms() as u32,
        timing.election.as_ms() as u32,
    ))
}

/// Returns the median one-way latency between the remaining members. The model uses one latency for all pairs.
pub(super) fn median_one_way(design: &Design, lost: &LostParts) -> Span {
    let remaining_members: Vec<usize> = design
        .nodes_with_role(Role::ControlPlane)
        .filter(|at| lost.spares(*at))
        .collect();
    let location = |at: usize| {
        let node = &design.nodes()[at];
        (node.provider_kind, node.region.as_str())
    };
    let mut latencies: Vec<Span> = remaining_members
        .iter()
        .enumerate()
        .flat_map(|(i, a)| remaining_members[..i].iter().map(move |b| (*a, *b)))
        .map(|(a, b)| Span(design.distances.rtt(location(a), location(b)).rtt.0 / 2))
        .collect();
    latencies.sort_unstable();
    latencies
        .get(latencies.len() / 2)
        .copied()
        .unwrap_or(Span::from_us(250))
}
