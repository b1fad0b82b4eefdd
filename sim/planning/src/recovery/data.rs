//! The part of etcd's data that is lost when lost members never come back.

use super::leader::{FSYNC, median_one_way};
use super::{LOSS_SAMPLES, RecoveryTimes};
use crate::design::{Design, LostParts};
use crate::failures::impact::{ImpactLevel, remaining_quorum};
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use schemars::JsonSchema;
use serde::Serialize;

/// What etcd is restored from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Source")]
pub enum RestoreSource {
    /// The disk of a remaining member: it lacks the latest writes.
    SurvivingDisk,
    /// The last snapshot that `quorate run` took.
    Snapshot,
    /// Nothing: no member is left, and no scheduled snapshot.
    Nothing,
}

/// Data that etcd loses without a quorum.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "EtcdData")]
pub struct LostEtcdData {
    /// What it is restored from.
    pub from: RestoreSource,
    /// The window of lost writes, in seconds; null if all writes are lost.
    pub writes: Option<RecoveryTimes>,
}

/// Returns `None` if a quorum is left, because a quorum has every acknowledged write.
pub(super) fn lost_etcd_data(
    design: &Design,
    lost: &LostParts,
    name: &str,
    seed: Seed,
) -> Option<LostEtcdData> {
    let quorum =
        remaining_quorum(design, lost).filter(|quorum| quorum.level() == ImpactLevel::Down)?;
    let interval = design
        .manifest
        .spec
        .kubernetes
        .as_ref()?
        .etcd
        .snapshots
        .every
        .0;
    let mut rng = seed.stream(name, "etcd's last writes");
    let (from, writes) = match (quorum.left, interval) {
        (0, Span(0)) => (RestoreSource::Nothing, None),
        (0, _) if lost.services.has_all_snapshots(&design.manifest.spec) => {
            (RestoreSource::Nothing, None)
        }
        (0, interval) => {
            // The loss happens at a random instant between two snapshots.
            let ages = (0..LOSS_SAMPLES).map(|_| Span(rng.below(interval.0)));
            (RestoreSource::Snapshot, RecoveryTimes::of(ages.collect()))
        }
        (left, _) => {
            // The leader has every write; the followers are missing its most recent ones.
            let follower_lag = median_one_way(design, &LostParts::default()) + FSYNC;
            let leader_survives = left as f64 / quorum.members as f64;
            let writes = (0..LOSS_SAMPLES).map(|_| {
                if rng.chance(leader_survives) {
                    Span::ZERO
                } else {
                    follower_lag
                }
            });
            (
                RestoreSource::SurvivingDisk,
                RecoveryTimes::of(writes.collect()),
            )
        }
    };
    Some(LostEtcdData { from, writes })
}

#[cfg(test)]
mod tests;
