//! Arguments of `quorate ssh` and `bundle`: commands that inspect machines.

use super::ClusterArgs;
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct SshArgs {
    /// The node, as listed by `status --nodes` or kubectl, optionally preceded by the manifest [default:
    /// the last applied manifest]
    #[arg(required = true, num_args = 1..=2, value_name = "NODE")]
    pub(crate) target: Vec<String>,
    /// The command to run in the machine's shell [default: an interactive shell]
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
    /// Allocate a terminal for the command, like `ssh -t`
    #[arg(short, long)]
    pub(crate) tty: bool,
    /// The state directory, or `s3://BUCKET/PREFIX` [default: ./.quorate/CLUSTER]
    #[arg(long, value_name = "DIR")]
    pub(crate) state: Option<PathBuf>,
    /// Name of the cluster, if there are several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct BundleArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The archive to write
    #[arg(
        long = "out",
        alias = "to",
        value_name = "FILE",
        default_value = "quorate-bundle.tar.gz"
    )]
    pub(crate) to: PathBuf,
}
