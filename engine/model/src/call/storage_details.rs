//! What a replicated storage reports besides its volumes and their copies.

use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What only Ceph or only Longhorn has to say.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StorageDetails {
    /// The machine with a monitor of Ceph that Rook could move now to a failure domain without one.
    pub monitor_to_move: Option<ResourceId>,
    /// Ready workers without an OSD, for which Rook's operator has not been restarted yet.
    pub without_osd: BTreeSet<ResourceId>,
    /// Ceph's pools with one replica, also the empty ones.
    pub single_replica_pools: BTreeSet<String>,
    /// The claims of Longhorn with the access mode `ReadWriteMany`, as `namespace/name`.
    pub shared_claims: BTreeSet<String>,
}

impl StorageDetails {
    /// Whether it says nothing.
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
