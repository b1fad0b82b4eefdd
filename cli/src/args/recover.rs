//! Arguments of `quorate recover`.

use super::ClusterArgs;
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The bucket with the etcd backups, as `s3://BUCKET/PREFIX` [default: the one in the manifest]
    #[arg(
        long = "bucket",
        alias = "from",
        value_name = "URL",
        requires = "identity"
    )]
    pub(crate) from: Option<String>,
    /// The private key file that decrypts the backups, as written by `age-keygen` [default: use the
    /// backups of `spec.volumeBackups`, which needs restic on this computer]
    #[arg(long, value_name = "FILE")]
    pub(crate) identity: Option<PathBuf>,
    /// Name of the backup to restore [default: the newest]
    #[arg(long = "backup", alias = "snapshot", value_name = "BACKUP")]
    pub(crate) snapshot: Option<String>,
    /// The UID of the cluster (16 hexadecimal digits), if the bucket has backups of several
    /// clusters with this name
    #[arg(long, value_name = "UID", value_parser = |text: &str| u64::from_str_radix(text, 16))]
    pub(crate) uid: Option<u64>,
    /// The `encryption.yaml` file from an old control plane node, if the backup lacks the keys for
    /// its Secrets
    #[arg(long, value_name = "FILE")]
    pub(crate) encryption_keys: Option<PathBuf>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
}
