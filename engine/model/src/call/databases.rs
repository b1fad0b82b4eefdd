//! Databases with their own replication, where each replica uses the local volumes of one node.
//!
//! Those volumes are also listed as local volumes in [`super::DataView::volumes`]. These types only group them.

use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};

/// Set to `true`, this pod label declares that a replacement can safely start while the pod may still be running.
pub const FAST_FAILOVER: &str = "quorate.dev/fast-failover";

/// A database with at least two replicas on local volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseView {
    /// `namespace/name` of its CloudNativePG Cluster or its StatefulSet.
    pub name: String,
    /// The desired number of replicas, including the primary.
    #[serde(rename = "wanted")]
    pub desired: u32,
    /// The number of up-to-date replicas that it needs to accept writes, including the primary.
    pub needed: u32,
    /// Why the database's reported state is currently unreliable: a switchover or a rollout is in progress, it has no
    /// primary, or its operator does not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsettled: Option<String>,
    /// The name of the replica that its controller reports as the primary, whether that replica is healthy or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<String>,
    /// Its replicas that have a volume on a machine, in order of name.
    pub replicas: Vec<ReplicaView>,
    /// Whether readiness is the only sign that a replica has caught up, and the pods have no readiness probe.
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
    /// The names of its PersistentVolumes. Claims would not identify the replica, because a StatefulSet gives the
    /// claims of its successor (the replica that replaces it) the same names.
    pub volumes: Vec<String>,
    /// Its role, and whether it is up to date.
    pub state: ReplicaState,
    /// Why a successor could not be scheduled on another node: no node has capacity, has a free volume, or meets the
    /// pod's scheduling constraints. A constraint that Quorate does not understand also counts as a reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_successor: Option<String>,
    /// Set if Quorate has retained its volumes and deleted their claims, and has not released the volumes yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained: Option<RetainedVolumes>,
}

/// What can be done with the retained PersistentVolumes of a removed replica. Quorate releases them once the database
/// has all its replicas again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RetainedVolumes {
    /// The volumes cannot be returned to the old replica, and are only kept until their release.
    Kept,
    /// The successor has not become Ready, so the volumes can be returned to the old replica.
    Returnable,
}

/// The role of a database replica, and whether it is up to date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReplicaState {
    /// The replica is healthy and accepts the writes.
    Primary,
    /// The replica is healthy and has caught up. In a database without a primary, all healthy replicas have this state.
    Current,
    /// The replica is being created or started, or lags behind.
    CatchingUp,
    /// The replica is unhealthy, or its state cannot be determined.
    Unknown,
    /// Quorate has marked the replica for removal, and its claims or its pod still exist.
    Retiring,
    /// Quorate has removed the replica: its claims and its pod are gone. It is listed until its node is deleted, or is
    /// schedulable again and has none of the replica's retained volumes.
    Retired,
}

impl ReplicaState {
    /// Whether the database can rely on such a replica.
    #[must_use]
    pub fn is_current(self) -> bool {
        matches!(self, Self::Primary | Self::Current)
    }
}
