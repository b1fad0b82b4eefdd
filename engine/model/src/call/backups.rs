//! The claims that would lose their data with a single machine, and the status of their backups.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The state of volume backups. Claims are given as `namespace/name`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupsView {
    /// The claims that `spec.volumeBackups` applies to.
    pub scheduled: BTreeSet<String>,
    /// The claims that have neither a replica nor a recent backup.
    pub unprotected: BTreeMap<String, BackupGap>,
    /// The claims whose files changed during their last backup, with no pre-backup command for consistency.
    pub changing: BTreeSet<String>,
    /// Why the last attempt failed, keyed by claim, node or `etcd`.
    pub failures: BTreeMap<String, String>,
    /// Whether volumes have recent backups, but etcd, which a recovery also needs, has none.
    pub lacks_etcd: bool,
    /// The claims whose PersistentVolume a restore is replacing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub restoring: BTreeSet<String>,
}

impl BackupsView {
    /// Whether there is nothing to report.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Why a claim has no recent backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupGap {
    /// The manifest has no `spec.volumeBackups`.
    NotConfigured,
    /// No node reports a backup.
    Missing,
    /// The claim's last backup is too old.
    Outdated,
    /// The claim's volume is not a directory on one named node.
    Unsupported,
    /// The claim belongs to a CloudNativePG Cluster that has no recent completed Backup.
    Database,
    /// The claim belongs to CloudNativePG, whose Backups cannot be read.
    Unknown,
}
