//! Arguments of `quorate recover`.

use super::ClusterArgs;
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The bucket with the copies of etcd's snapshots [default: the one in the manifest]
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    pub(crate) from: Option<String>,
    /// The file with the private key that decrypts them, written by `age-keygen`
    #[arg(long, value_name = "FILE")]
    pub(crate) identity: PathBuf,
    /// The copy to use, by its name [default: the newest]
    #[arg(long, value_name = "NAME")]
    pub(crate) snapshot: Option<String>,
    /// The uid of the cluster (16 hexadecimal digits), if the bucket has copies of several with this name
    #[arg(long, value_name = "UID", value_parser = |text: &str| u64::from_str_radix(text, 16))]
    pub(crate) uid: Option<u64>,
    /// `encryption.yaml` of an old control plane, if the copy lacks the keys for its Secrets
    #[arg(long, value_name = "FILE")]
    pub(crate) encryption_keys: Option<PathBuf>,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}
