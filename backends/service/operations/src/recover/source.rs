//! The sources of an etcd backup.

use super::RecoverOptions;
use super::error::RecoverError;
use super::restic::EtcdRepository;
use crate::backup::backup_settings;
use crate::runtime;
use quorate_backup::{BackupBucket, OpenedBackup, StoredBackup};
use quorate_bucket::BucketUrl;
use quorate_manifest::manifest::Manifest;
use std::path::Path;

pub(super) enum BackupSource<'a> {
    /// The backups of `spec.kubernetes.etcd.backup`, and the identity that decrypts them.
    Age(Box<BackupBucket>, &'a Path),
    /// The backups of `spec.volumeBackups`.
    Restic(EtcdRepository),
}

impl<'a> BackupSource<'a> {
    pub(super) fn open(
        options: &'a RecoverOptions,
        manifest: &Manifest,
    ) -> Result<Self, RecoverError> {
        let cluster = &manifest.metadata.name;
        let Some(identity) = &options.identity else {
            let backups = manifest
                .spec
                .volume_backups
                .as_ref()
                .ok_or(RecoverError::NoIdentity)?;
            return Ok(Self::Restic(EtcdRepository::open(backups, cluster)?));
        };
        let configured = backup_settings(manifest).map(|backups| &backups.to);
        let url = options
            .from
            .as_ref()
            .or(configured)
            .ok_or(RecoverError::NoBucket)?;
        let bucket = BackupBucket::open(&BucketUrl::parse(url)?, cluster)?;
        Ok(Self::Age(Box::new(bucket), identity))
    }

    pub(super) fn list(&self) -> Result<Vec<StoredBackup>, RecoverError> {
        Ok(match self {
            Self::Age(bucket, _) => runtime::block_on(bucket.list())?,
            Self::Restic(repository) => repository.list()?.into_iter().map(|it| it.0).collect(),
        })
    }

    pub(super) fn fetch(
        &self,
        backup: &StoredBackup,
        dir: &Path,
    ) -> Result<OpenedBackup, RecoverError> {
        Ok(match self {
            Self::Age(bucket, identity) => runtime::block_on(bucket.fetch(backup, identity, dir))?,
            Self::Restic(repository) => repository.fetch(backup, dir)?,
        })
    }
}
