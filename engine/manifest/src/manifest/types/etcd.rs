//! etcd's version, timing, snapshots and backup.

use crate::time::Span;
use crate::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// etcd's version and timing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct EtcdSettings {
    /// `3.5.21`; by default what kubeadm of this Kubernetes version brings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Heartbeat interval; by default etcd's own 100 ms, or more where control planes are far apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heartbeat: Option<Duration>,
    /// Election time-out; by default etcd's own 1 s, or ten heartbeats where those are longer; at
    /// most 50 s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub election: Option<Duration>,
    /// Snapshots that `quorate run` takes and keeps beside the state.
    pub snapshots: SnapshotSchedule,
    /// Encrypted copies of the snapshots in an object store.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<EtcdBackup>,
}

/// Copies of etcd's snapshots, each with the keys of certificate authorities and of encryption at rest:
/// `quorate recover` makes the cluster anew from one of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdBackup {
    /// `s3://BUCKET/PREFIX`. Credentials are found as for a provider of type `aws`.
    pub to: String,
    /// The provider that keeps the bucket, for planning: the copies are lost with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Public keys from `age-keygen`, `age1...`: the private key of any of them decrypts the copies.
    pub recipients: Vec<String>,
    /// So many copies stay.
    #[serde(default = "default_copies")]
    pub keep: u32,
}

fn default_copies() -> u32 {
    30
}

/// When snapshots of etcd are taken, and how many stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SnapshotSchedule {
    /// Between two; `0s` for none.
    pub every: Duration,
    /// So many stay, those before changes of membership included; never less than one that is good.
    pub keep: u32,
}

impl Default for SnapshotSchedule {
    fn default() -> Self {
        Self {
            every: Duration(Span::from_secs(6 * 3_600)),
            keep: 14,
        }
    }
}
