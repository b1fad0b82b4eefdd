//! What a replicated storage system reports besides its volumes and their replicas.

use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Details that are specific to Ceph or Longhorn.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StorageDetails {
    /// A machine whose Ceph monitor Rook could now move to a failure domain that has no monitor.
    pub monitor_to_move: Option<ResourceId>,
    /// Ready workers that have no OSD, and for which Rook's operator has not been restarted yet. A restart makes the
    /// operator look for their disks.
    pub without_osd: BTreeSet<ResourceId>,
    /// Ceph's pools with one replica, including empty pools.
    pub single_replica_pools: BTreeSet<String>,
    /// The claims of Longhorn with the access mode `ReadWriteMany`, as `namespace/name`.
    pub shared_claims: BTreeSet<String>,
}

impl StorageDetails {
    /// Whether there is nothing to report.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds the details of another storage system in the same cluster.
    pub fn merge(&mut self, other: Self) {
        self.monitor_to_move = self.monitor_to_move.take().or(other.monitor_to_move);
        self.without_osd.extend(other.without_osd);
        self.single_replica_pools.extend(other.single_replica_pools);
        self.shared_claims.extend(other.shared_claims);
    }
}
