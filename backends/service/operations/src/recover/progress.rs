//! The file that lets an interrupted recovery continue.

use quorate_backup::StoredBackup;
use quorate_cluster::RecoveredClaims;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The progress of a recovery that has started.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RecoveryProgress {
    /// The name of the backup.
    pub(super) snapshot: String,
    /// The UID of the backup's cluster, or `None` for a backup from an earlier release.
    #[serde(default)]
    pub(super) uid: Option<u64>,
    /// Whether the etcd data has been restored on the first control plane node.
    pub(crate) restored: bool,
    /// Whether the backup comes from `spec.volumeBackups`, and so needs no age identity.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) from_volume_backups: bool,
    /// The claims in the restored etcd, if the manifest has volume backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) claims: Option<RecoveredClaims>,
    /// The nodes whose kubelets may be disconnected from the API server.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) disconnected: Vec<String>,
}

impl RecoveryProgress {
    pub(crate) fn pending_claims(&self) -> &[String] {
        self.claims.as_ref().map_or(&[], |it| &it.pending)
    }

    pub(super) fn backup(&self) -> StoredBackup {
        StoredBackup {
            uid: self.uid,
            name: self.snapshot.clone(),
        }
    }

    pub(crate) fn file(dir: &Path) -> PathBuf {
        dir.join("recover.json")
    }

    pub(crate) fn load(dir: &Path) -> io::Result<Option<Self>> {
        match fs::read(Self::file(dir)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(super) fn save(&self, dir: &Path) -> io::Result<()> {
        let (path, new) = (Self::file(dir), dir.join("recover.json.new"));
        fs::write(&new, serde_json::to_vec(self)?)?;
        fs::rename(new, path)
    }
}
