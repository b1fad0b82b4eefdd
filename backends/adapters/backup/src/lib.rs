//! Copies of etcd's snapshots in an object store: each with the keys of the cluster, compressed, and
//! encrypted to the user's own keys.
//!
//! Nothing but standard formats: `age -d -i key.txt COPY | tar xz` opens one without Quorate. This
//! crate does not know what a snapshot is, nor which keys belong to it. Reading order: this file (the
//! bucket), `stored` (which cluster a backup belongs to), `seal` (what is in it).

mod seal;
mod stored;

pub use seal::{OpenedBackup, Recipients, SecretFile};
pub use stored::StoredBackup;

use quorate_bucket::{BucketUrl, ObjectError, ObjectStore as _, S3Bucket};
use std::io;
use std::path::{Path, PathBuf};

/// Why a copy cannot be stored or opened.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The bucket cannot be used.
    #[error("{place}: {source}")]
    Objects {
        /// Where.
        place: String,
        /// Why.
        source: ObjectError,
    },
    /// A file on this machine cannot be used.
    #[error("{path}: {source}")]
    File {
        /// Which one.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// It is not a public key of age.
    #[error("`{0}` is not an age public key: `age-keygen` prints one, in the form `age1...`")]
    Recipient(String),
    /// The private key does not open the copy, or the copy is damaged.
    #[error("{name} cannot be opened: {why}")]
    Sealed {
        /// Which copy.
        name: String,
        /// Why.
        why: String,
    },
}

/// The copies in a bucket of all clusters with one name.
#[derive(Debug)]
pub struct BackupBucket {
    bucket: S3Bucket,
    place: BucketUrl,
    cluster: String,
}

impl BackupBucket {
    /// Uses AWS's environment variables, and sends nothing yet.
    ///
    /// # Errors
    /// If one of them is missing or wrong.
    pub fn open(place: &BucketUrl, cluster: &str) -> Result<Self, BackupError> {
        let bucket = S3Bucket::from_env(place).map_err(|source| BackupError::Objects {
            place: place.to_string(),
            source,
        })?;
        Ok(Self {
            bucket,
            place: place.clone(),
            cluster: cluster.to_owned(),
        })
    }

    fn failed(&self, source: ObjectError) -> BackupError {
        let place = self.place.to_string();
        BackupError::Objects { place, source }
    }

    /// The copies of all clusters with this name. Those of one cluster are together, oldest first.
    ///
    /// # Errors
    /// If the bucket does not answer.
    pub async fn list(&self) -> Result<Vec<StoredBackup>, BackupError> {
        let keys = self.bucket.list(&stored::folder(&self.cluster)).await;
        let keys = keys.map_err(|error| self.failed(error))?;
        Ok(StoredBackup::all_at(&self.cluster, &keys))
    }

    /// Stores a copy of a snapshot with the files that belong to it, and deletes all but the newest
    /// `keep` copies of the cluster with this `uid`. `name` sorts after those of older snapshots.
    ///
    /// # Errors
    /// If the snapshot cannot be read, or the bucket does not take it.
    ///
    /// # Panics
    /// If `keep` is 0.
    pub async fn store(
        &self,
        uid: u64,
        name: &str,
        snapshot: &Path,
        beside: Vec<SecretFile>,
        recipients: &Recipients,
        keep: usize,
    ) -> Result<(), BackupError> {
        assert!(keep > 0, "the new copy is kept");
        let sealed = seal::seal(name, snapshot, beside, recipients).await?;
        let copy = StoredBackup {
            uid: Some(uid),
            name: name.to_owned(),
        };
        let key = copy.key(&self.cluster);
        let put = self.bucket.put_file(&key, sealed.path()).await;
        put.map_err(|error| self.failed(error))?;
        for old in stored::surplus(self.list().await?, uid, keep) {
            let deleted = self.bucket.delete(&old.key(&self.cluster)).await;
            deleted.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    /// Downloads a copy and decrypts it with a file of age's private keys. The snapshot gets its old
    /// name in `folder`; the other files stay in memory.
    ///
    /// # Errors
    /// If the copy does not exist, no key fits, or it is damaged.
    pub async fn fetch(
        &self,
        copy: &StoredBackup,
        identity: &Path,
        folder: &Path,
    ) -> Result<OpenedBackup, BackupError> {
        let local = |source| BackupError::File {
            path: folder.to_owned(),
            source,
        };
        let (name, key) = (&copy.name, copy.key(&self.cluster));
        let download = tempfile::tempdir_in(folder).map_err(local)?;
        let sealed = download.path().join("copy.age");
        let got = self.bucket.get_file(&key, &sealed).await;
        if !got.map_err(|error| self.failed(error))? {
            return Err(BackupError::Sealed {
                name: name.to_owned(),
                why: format!("it is not in {}", self.place),
            });
        }
        seal::open(name, &sealed, identity, folder).await
    }
}
