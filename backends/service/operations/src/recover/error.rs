//! The errors of `quorate recover`.

use super::choice::BackupChoiceError;
use super::restic::ResticError;
use crate::restore::RestoreError;
use quorate_backup::BackupError;
use quorate_bucket::InvalidBucketUrl;
use quorate_cluster::EncryptionKeys;
use std::io;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub(super) enum RecoverError {
    #[error(transparent)]
    Url(#[from] InvalidBucketUrl),
    #[error(transparent)]
    Bucket(#[from] BackupError),
    #[error(transparent)]
    Choice(#[from] BackupChoiceError),
    #[error(transparent)]
    Restore(#[from] RestoreError),
    #[error("{0}: {1}")]
    File(PathBuf, #[source] io::Error),
    #[error("specify the backup bucket with `--bucket s3://BUCKET/PREFIX`")]
    NoBucket,
    #[error(transparent)]
    Restic(#[from] ResticError),
    #[error(
        "the manifest has no `spec.volumeBackups`: give the key of the etcd backups with `--identity FILE`"
    )]
    NoIdentity,
    #[error(
        "the cluster is running, but the pods of {} cannot start. Resolve the errors above, restore \
         another backup with `quorate volume restore --in-place`, or delete these claims. Then run \
         this command again",
        .0.join(", ")
    )]
    Volumes(Vec<String>),
    #[error(
        "this cluster still exists in the state in {location}. If any control plane nodes remain, \
         run `{restore_command}`. Otherwise run `{destroy_command}`, which deletes the rest of the cluster, and \
         then run this command again"
    )]
    ClusterExists {
        location: PathBuf,
        restore_command: String,
        destroy_command: String,
    },
    #[error(
        "the interrupted restore is part of a recovery, and pods could start with empty volumes. Continue it with `{0}`"
    )]
    SeparateRestore(String),
    #[error("{backup} has no valid certificate authority {path}")]
    InvalidCa { backup: String, path: String },
    #[error("{backup} has no valid {}", EncryptionKeys::FILE)]
    InvalidKeys { backup: String },
    #[error("{backup} cannot be restored: {why}")]
    UnusableKeys {
        backup: String,
        why: quorate_cluster::UnreadableSecrets,
    },
    #[error("{backup} is damaged: {damage}")]
    Damaged { backup: String, damage: String },
}
