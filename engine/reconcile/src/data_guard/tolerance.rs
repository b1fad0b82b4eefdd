//! The failure tolerance of a cluster's data, which is determined by its weakest volume.

use super::DataGuard;
use super::refusal::describe_volume;
use quorate_model::call::{VolumeReplicaState, VolumeSystem, VolumeView};
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many more machines with volume replicas may fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataTolerance {
    /// How many machines may fail while all volumes stay writable. Negative if a volume is already unwritable.
    pub writable: i32,
    /// How many machines may be lost without data loss. Negative if a volume already has no healthy replica.
    pub durable: i32,
    /// The volume with the lowest tolerance.
    pub weakest: String,
    /// The number of healthy replicas of that volume.
    pub good: u32,
    /// The number of replicas that the volume should have.
    #[serde(rename = "wanted")]
    pub desired: u32,
}

impl DataTolerance {
    /// Describes the tolerance, naming the weakest volume and the number of machine losses that the data survives.
    #[must_use]
    pub fn describe(&self) -> String {
        let survives = match self.durable {
            ..0 => "a volume has no healthy replica".to_owned(),
            0 => "losing one machine can lose data".to_owned(),
            1 => "the data survives the loss of 1 machine".to_owned(),
            machines => format!("the data survives the loss of {machines} machines"),
        };
        format!("{self} (the replicas of {}; {survives})", self.weakest)
    }
}

/// Formats as `2/3, tolerates 1`, like etcd's tolerance.
impl fmt::Display for DataTolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}, ", self.good, self.desired)?;
        match self.writable {
            spare @ 0.. => write!(f, "tolerates {spare}"),
            _ => f.write_str("no writes"),
        }
    }
}

impl DataGuard<'_> {
    /// Returns the tolerance of the replicated storage, or `None` if it has no volume or could not be read. Local
    /// volumes tolerate no failure, and are not counted.
    #[must_use]
    pub fn tolerance(&self) -> Option<DataTolerance> {
        let volumes = self.data.volumes.iter().enumerate();
        let replicated = volumes.filter(|(_, it)| it.system != VolumeSystem::Local && !it.unused);
        let margins: Vec<_> = replicated
            .map(|(index, volume)| {
                let good = self
                    .count_replicas(index, None, VolumeReplicaState::Good)
                    .min(volume.desired);
                (good as i32 - volume.needed.max(1) as i32, good, volume)
            })
            .collect();
        let is_monitors = |system| system == VolumeSystem::CephMonitors;
        let rank = |entry: &&(i32, u32, &VolumeView)| {
            let (writable, good, volume) = **entry;
            (
                writable,
                is_monitors(volume.system),
                good,
                volume.claims.is_empty(),
            )
        };
        let (writable, good, weakest) = *margins.iter().min_by_key(rank)?;
        let fewest_replicas = margins.iter().map(|(_, good, _)| *good).min()?;
        self.data.unread.is_none().then(|| DataTolerance {
            writable,
            durable: fewest_replicas as i32 - 1,
            weakest: describe_volume(weakest).swap_remove(0),
            good,
            desired: weakest.desired,
        })
    }
}
