//! Backups of etcd snapshots in an object store. Each backup includes the cluster's keys, and is compressed and
//! encrypted to the user's own keys.
//!
//! Backups use only standard formats: `age -d -i key.txt BACKUP | tar xz` opens one without Quorate. This crate does
//! not know what a snapshot is, or which keys belong to it. Reading order: this file (the bucket), `stored` (which
//! cluster a backup belongs to), `seal` (a backup's contents).

mod seal;
mod stored;

pub use seal::{OpenedBackup, Recipients, SecretFile};
pub use stored::StoredBackup;

use quorate_bucket::{BucketUrl, ObjectError, ObjectStore as _, S3Bucket};
use std::io;
use std::path::{Path, PathBuf};

/// Why a backup cannot be stored or opened.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The bucket cannot be used.
    #[error("{url}: {source}")]
    Objects {
        /// The URL of the bucket.
        url: String,
        /// The object store's error.
        source: ObjectError,
    },
    /// A local file cannot be used.
    #[error("{path}: {source}")]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// A recipient is not an age public key.
    #[error("`{0}` is not an age public key: `age-keygen` prints one, in the form `age1...`")]
    Recipient(String),
    /// The private key cannot decrypt the backup, or the backup is damaged.
    #[error("{name} cannot be opened: {why}")]
    Unreadable {
        /// The name of the backup.
        name: String,
        /// The cause.
        why: String,
    },
}

/// A bucket's backups of all clusters that share one name.
#[derive(Debug)]
pub struct BackupBucket {
    bucket: S3Bucket,
    url: BucketUrl,
    cluster: String,
}

impl BackupBucket {
    /// Opens the bucket with the credentials from AWS's environment variables or profiles. Sends no request to the
    /// bucket.
    ///
    /// # Errors
    /// If a setting is missing or invalid.
    pub fn open(url: &BucketUrl, cluster: &str) -> Result<Self, BackupError> {
        let bucket = S3Bucket::from_env(url).map_err(|source| BackupError::Objects {
            url: url.to_string(),
            source,
        })?;
        Ok(Self {
            bucket,
            url: url.clone(),
            cluster: cluster.to_owned(),
        })
    }

    fn bucket_error(&self, source: ObjectError) -> BackupError {
        let url = self.url.to_string();
        BackupError::Objects { url, source }
    }

    /// Lists the backups of all clusters with this name, grouped by cluster, oldest first.
    ///
    /// # Errors
    /// If the bucket does not respond.
    pub async fn list(&self) -> Result<Vec<StoredBackup>, BackupError> {
        let keys = self.bucket.list(&stored::key_prefix(&self.cluster)).await;
        let keys = keys.map_err(|error| self.bucket_error(error))?;
        Ok(StoredBackup::from_keys(&self.cluster, &keys))
    }

    /// Stores a backup of a snapshot and its secret files, then deletes all but the newest `keep` backups of the
    /// cluster with this `uid`. `name` must sort after the names of older snapshots.
    ///
    /// # Errors
    /// If the snapshot cannot be read, or the bucket rejects the upload.
    ///
    /// # Panics
    /// If `keep` is 0.
    pub async fn store(
        &self,
        uid: u64,
        name: &str,
        snapshot: &Path,
        secrets: Vec<SecretFile>,
        recipients: &Recipients,
        keep: usize,
    ) -> Result<(), BackupError> {
        assert!(keep > 0, "the new copy is kept");
        let sealed = seal::seal(name, snapshot, secrets, recipients).await?;
        let backup = StoredBackup {
            uid: Some(uid),
            name: name.to_owned(),
        };
        let key = backup.key(&self.cluster);
        let put = self.bucket.put_file(&key, sealed.path()).await;
        put.map_err(|error| self.bucket_error(error))?;
        for old in stored::surplus(self.list().await?, uid, keep) {
            let deleted = self.bucket.delete(&old.key(&self.cluster)).await;
            deleted.map_err(|error| self.bucket_error(error))?;
        }
        Ok(())
    }

    /// Downloads a backup and decrypts it with `identity`, a file of age private keys. The snapshot is written to `dir`
    /// under its original name. The secret files stay in memory.
    ///
    /// # Errors
    /// If the backup does not exist, no key matches, or the backup is damaged.
    pub async fn fetch(
        &self,
        backup: &StoredBackup,
        identity: &Path,
        dir: &Path,
    ) -> Result<OpenedBackup, BackupError> {
        let file_error = |source| BackupError::File {
            path: dir.to_owned(),
            source,
        };
        let (name, key) = (&backup.name, backup.key(&self.cluster));
        let download = tempfile::tempdir_in(dir).map_err(file_error)?;
        let sealed = download.path().join("copy.age");
        let exists = self.bucket.get_file(&key, &sealed).await;
        if !exists.map_err(|error| self.bucket_error(error))? {
            return Err(BackupError::Unreadable {
                name: name.to_owned(),
                why: format!("it is not in {}", self.url),
            });
        }
        seal::open(name, &sealed, identity, dir).await
    }
}
