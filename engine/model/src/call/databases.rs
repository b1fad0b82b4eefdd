//! Databases that replicate by themselves, with each replica on the local volumes of one node.
//!
//! The volumes are also in [`super::DataView::volumes`], as local ones. This only says that they belong together.

use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};

/// With this label set to `true`, a pod declares that another one can safely take its role while it may still run.
pub const FAST_FAILOVER: &str = "quorate.dev/fast-failover";

/// A database with at least two replicas on local volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseView {
    /// `namespace/name` of its CloudNativePG Cluster or its StatefulSet.
    pub name: String,
    /// The number of replicas that it should have, including the primary.
    pub wanted: u32,
    /// The current replicas that it needs to take writes, including the primary.
    pub needed: u32,
    /// Why its state cannot be relied on now: a switchover or a rollout is in progress, it has no primary, or its
    /// operator does not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsettled: Option<String>,
    /// The name of the replica that its controller calls the primary, whether that replica is healthy or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<String>,
    /// Its replicas that have a volume on a machine, in order of name.
    pub replicas: Vec<ReplicaView>,
    /// Only the readiness of its pods says whether they have caught up, and they have no readiness probe.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_readiness_probe: bool,
    /// Why one of its pods is not Ready, as a sentence that names the pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_problem: Option<String>,
}

/// One replica of a database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaView {
    /// The name of its pod.
    pub name: String,
    /// The machine that has its volumes.
    pub machine: ResourceId,
    /// The names of its PersistentVolumes. A StatefulSet gives the successor's claims the same names, so claims
    /// would not tell the two apart.
    pub volumes: Vec<String>,
    /// Whether it has the database's writes.
    pub state: ReplicaState,
    /// Why no other node could take its successor if it were gone: none has room, a free volume, or a place that
    /// the pod's rules allow. A rule that is not understood is such a reason, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_successor: Option<String>,
    /// Quorate has retained its volumes and deleted their claims, and has not released the volumes yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained: Option<RetainedVolumes>,
}

/// What can become of the retained volumes of a replica. They are released when the database has all its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RetainedVolumes {
    /// They can only be released.
    Kept,
    /// The successor has not become Ready, and the replica can get them back.
    Returnable,
}

/// Whether a replica has the writes of its database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReplicaState {
    /// It is healthy and takes the writes.
    Primary,
    /// It is healthy and has caught up. In a database without a primary, all healthy replicas are in this state.
    Current,
    /// It is being created or started, or lags behind.
    CatchingUp,
    /// Anything else.
    Unknown,
    /// Quorate has marked it to be given up, and its claims or its pod still exist.
    Retiring,
    /// Quorate has given it up: its claims and its pod are gone. It is listed until its node is deleted, or takes
    /// pods again and has no retained volume of it.
    Retired,
}

impl ReplicaState {
    /// Whether the database can rely on such a replica.
    #[must_use]
    pub fn is_current(self) -> bool {
        matches!(self, Self::Primary | Self::Current)
    }
}
