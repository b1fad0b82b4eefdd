//! Uploads the newest etcd snapshot to the bucket that the manifest or the command line names, together with the keys
//! that are needed to recover the cluster with its identity.

use crate::messages::Messages;
use crate::world::RealWorld;
use crate::{snapshot_dir, state};
use quorate_backup::{BackupBucket, BackupError, Recipients, SecretFile};
use quorate_bucket::{BucketUrl, InvalidBucketUrl};
use quorate_cluster::{ClusterAdapter, EncryptionKeys, SnapshotDir};
use quorate_manifest::manifest::{EtcdBackup, Manifest};
use quorate_manifest::text::plain;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_state::{StateStore, StoreError};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use zeroize::Zeroizing;

/// Why a snapshot was not taken, or not copied to the bucket.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The URL of the bucket is invalid.
    #[error(transparent)]
    Url(#[from] InvalidBucketUrl),
    /// The backup cannot be encrypted or stored.
    #[error(transparent)]
    Bucket(#[from] BackupError),
    /// A call to the cluster has failed.
    #[error(transparent)]
    Cluster(#[from] ApiError),
    /// The state cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The destination of a cluster's etcd backups, and the recipients who can decrypt them.
pub struct EtcdBackups {
    bucket: BackupBucket,
    recipients: Recipients,
    keep_count: usize,
    cluster: String,
    uid: u64,
}

impl EtcdBackups {
    /// The backups that the manifest configures, if any.
    pub fn of(
        manifest: &Manifest,
        uid: u64,
        messages: Messages,
    ) -> Result<Option<Self>, SnapshotError> {
        let settings = backup_settings(manifest);
        settings
            .map(|settings| Self::new(settings, &manifest.metadata.name, uid, messages))
            .transpose()
    }

    /// Opens the bucket for the cluster with this name and UID.
    pub fn new(
        settings: &EtcdBackup,
        cluster: &str,
        uid: u64,
        messages: Messages,
    ) -> Result<Self, SnapshotError> {
        let url = BucketUrl::parse(&settings.to)?;
        state::warn_about_endpoint(&settings.to, messages);

        Ok(Self {
            bucket: BackupBucket::open(&url, cluster)?,
            recipients: Recipients::parse(&settings.recipients)?,
            // Validation already refuses 0.
            keep_count: settings.keep.max(1) as usize,
            cluster: cluster.to_owned(),
            uid,
        })
    }

    /// The names of this cluster's backups.
    async fn list_own(&self) -> Result<Vec<String>, SnapshotError> {
        let backups = self.bucket.list().await?;
        let own_backups = backups
            .into_iter()
            .filter(|backup| backup.uid == Some(self.uid));
        Ok(own_backups.map(|backup| backup.name).collect())
    }

    /// Uploads the newest snapshot in a directory, unless the bucket already has it. Returns the snapshot's file, or
    /// `None` if there is no snapshot.
    pub async fn upload_newest(
        &self,
        cluster: &ClusterAdapter,
        addresses: &[(ResourceId, Ipv4Addr)],
        source: &SnapshotDir,
    ) -> Result<Option<PathBuf>, SnapshotError> {
        let Some(path) = newest_snapshot(source, &self.cluster) else {
            return Ok(None);
        };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if self.list_own().await?.iter().any(|known| **known == *name) {
            return Ok(Some(path));
        }
        let cas = cluster.read_cas(addresses).await?;
        let secret = |(path, pem): (&str, &str)| SecretFile {
            path: path.to_owned(),
            contents: Zeroizing::new(pem.as_bytes().to_vec()),
        };
        let mut secrets: Vec<_> = cas.files().map(secret).collect();
        if let Some(keys) = cluster.keys_of_snapshot(addresses, &path).await? {
            secrets.push(secret((EncryptionKeys::FILE, keys.text().as_str())));
        }
        self.bucket
            .store(
                self.uid,
                &name,
                &path,
                secrets,
                &self.recipients,
                self.keep_count,
            )
            .await?;
        Ok(Some(path))
    }
}

/// Uploads a snapshot after a successful apply, if the manifest configures backups. Takes a new snapshot if the apply
/// has changed something or the cluster has no backup yet, because an older snapshot may be from a cluster that was
/// incomplete or has since been destroyed.
pub(crate) async fn after_apply(world: &RealWorld, store: &StateStore, messages: Messages) {
    let backup = async {
        let Some(cluster) = &world.cluster else {
            return Ok(());
        };
        let dir = snapshot_dir::claim(&state::local_dir_of(store), world.uid);
        let Some(backups) = EtcdBackups::of(&world.manifest, world.uid, messages)? else {
            return Ok(());
        };
        let source = SnapshotDir::new(dir, snapshot_dir::keep_count(&world.manifest));
        let addresses = world.addresses(store);
        let has_changed = store.journal()?.len() > world.journal.len();
        if has_changed
            || newest_snapshot(&source, &backups.cluster).is_none()
            || backups.list_own().await?.is_empty()
        {
            cluster.snapshot(&addresses, &source).await?;
        }
        backups.upload_newest(cluster, &addresses, &source).await?;
        Ok::<(), SnapshotError>(())
    };
    if let Err(why) = backup.await {
        messages.write(&format!(
            "warning: the etcd backup failed: {}\n  fix: resolve this error, and run `quorate \
             etcd snapshot MANIFEST`\n",
            plain(&why.to_string())
        ));
    }
}

/// The manifest's settings for etcd backups.
pub fn backup_settings(manifest: &Manifest) -> Option<&EtcdBackup> {
    manifest.spec.kubernetes.as_ref()?.etcd.backup.as_ref()
}

/// The newest snapshot in a directory.
pub fn newest_snapshot(source: &SnapshotDir, cluster: &str) -> Option<PathBuf> {
    source.files_of(cluster).ok()?.pop()
}
