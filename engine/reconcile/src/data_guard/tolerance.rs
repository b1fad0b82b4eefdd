//! The failure tolerance of a cluster's data: that of its weakest volume.

use super::DataGuard;
use super::refusal::describe_volume;
use quorate_model::call::{VolumeReplicaState, VolumeSystem, VolumeView};
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many more machines with copies may fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataTolerance {
    /// So many may fail before a volume takes no writes. Negative: one takes none now.
    pub writable: i32,
    /// So many may be lost before data are lost. Negative: a volume has no good copy now.
    pub durable: i32,
    /// The volume with the lowest tolerance.
    pub weakest: String,
    /// Its good copies.
    pub good: u32,
    /// The copies that it should have.
    pub wanted: u32,
}

impl DataTolerance {
    /// The tolerance with the weakest volume, and with the losses that the data survive.
    #[must_use]
    pub fn in_words(&self) -> String {
        let survives = match self.durable {
            ..0 => "a volume has no healthy replica".to_owned(),
            0 => "losing one machine can lose data".to_owned(),
            1 => "the data survives the loss of 1 machine".to_owned(),
            machines => format!("the data survives the loss of {machines} machines"),
        };
        format!("{self} (the replicas of {}; {survives})", self.weakest)
    }
}

/// `2/3, tolerates 1`, as for etcd.
impl fmt::Display for DataTolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}, ", self.good, self.wanted)?;
        match self.writable {
            spare @ 0.. => write!(f, "tolerates {spare}"),
            _ => f.write_str("no writes"),
        }
    }
}

impl DataGuard<'_> {
    /// The tolerance of the replicated storage. None if it has no volume, or could not be read.
    /// Volumes that are bound to one node have none, and do not count.
    #[must_use]
    pub fn tolerance(&self) -> Option<DataTolerance> {
        let volumes = self.data.volumes.iter().enumerate();
        let replicated = volumes.filter(|(_, it)| it.system != VolumeSystem::Local && !it.unused);
        let counted: Vec<_> = replicated
            .map(|(index, volume)| {
                let good = self
                    .count(index, None, VolumeReplicaState::Good)
                    .min(volume.wanted);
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
        let (writable, good, weakest) = *counted.iter().min_by_key(rank)?;
        let fewest = counted.iter().map(|(_, good, _)| *good).min()?;
        self.data.unread.is_none().then(|| DataTolerance {
            writable,
            durable: fewest as i32 - 1,
            weakest: describe_volume(weakest).swap_remove(0),
            good,
            wanted: weakest.wanted,
        })
    }
}
