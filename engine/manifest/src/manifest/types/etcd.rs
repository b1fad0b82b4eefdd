//! etcd's version, timing, snapshots and backup.

use crate::time::Span;
use crate::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// etcd's version and timing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct EtcdSettings {
    /// The etcd version, such as `3.5.21`. Defaults to the version that kubeadm installs with this
    /// Kubernetes version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The heartbeat interval. Defaults to etcd's 100 ms, or more if the control plane nodes are
    /// far apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heartbeat: Option<Duration>,
    /// The election timeout, at most 50 s. Defaults to etcd's 1 s or ten heartbeat intervals,
    /// whichever is longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub election: Option<Duration>,
    /// The etcd snapshots that `quorate run` takes and stores next to the state.
    pub snapshots: SnapshotSchedule,
    /// Encrypted backups of the snapshots in an object store.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<EtcdBackup>,
}

/// Backups of etcd snapshots. Each backup includes the CA keys and the keys for encryption at rest,
/// so `quorate recover` can rebuild the cluster from it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EtcdBackup {
    /// The destination, as `s3://BUCKET/PREFIX`. Credentials are looked up in the same way as for a
    /// provider of type `aws`.
    pub to: String,
    /// The provider that hosts the bucket. Planning assumes that the backups are lost together with
    /// this provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Public keys from `age-keygen`. Each has the form `age1...`. Any one of the matching private
    /// keys can decrypt the backups.
    pub recipients: Vec<String>,
    /// The number of backups to keep.
    #[serde(default = "default_backups")]
    pub keep: u32,
}

fn default_backups() -> u32 {
    30
}

/// The schedule and retention of etcd snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct SnapshotSchedule {
    /// The interval between snapshots. `0s` turns scheduled snapshots off.
    pub every: Duration,
    /// The number of snapshots to keep, including those taken before membership changes. At least
    /// one valid snapshot is always kept.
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
