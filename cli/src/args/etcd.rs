//! Arguments of `quorate etcd` and `quorate measure`.

use super::ClusterArgs;
use crate::input::measured_data::DIRECTORY;
use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum EtcdCommand {
    /// Take a snapshot, verify it and store it on this machine
    ///
    /// Quorate also takes a snapshot before each membership change.
    Snapshot(EtcdSnapshotArgs),
    /// List and verify the snapshots on this machine
    Snapshots(EtcdSnapshotsArgs),
    /// Restore a cluster that has permanently lost quorum, from a snapshot or a surviving disk
    ///
    /// If the command is interrupted, run it again to resume where it stopped.
    Restore(EtcdRestoreArgs),
}

#[derive(Debug, Args)]
pub(crate) struct EtcdSnapshotArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The snapshot directory [default: `snapshots` in the state directory]
    #[arg(long = "dir", alias = "to", value_name = "DIR")]
    pub(crate) to: Option<PathBuf>,
    /// Number of snapshots of this cluster to keep there [default: the number in the manifest]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) keep: Option<u16>,
    /// Also store an encrypted backup at `s3://BUCKET/PREFIX` [default: the bucket in the manifest]
    #[arg(
        long = "bucket",
        alias = "backup",
        value_name = "URL",
        requires = "recipient"
    )]
    pub(crate) backup: Option<String>,
    /// An age public key (`age1...`) to encrypt the backup for; can be repeated
    #[arg(long, value_name = "KEY", requires = "backup")]
    pub(crate) recipient: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct EtcdSnapshotsArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The snapshot directory [default: `snapshots` in the state directory]
    #[arg(long = "dir", alias = "from", value_name = "DIR")]
    pub(crate) from: Option<PathBuf>,
    /// Print the list as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct EtcdRestoreArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The snapshot [default: the newest valid one, or a surviving disk if its data is newer]
    #[arg(long, value_name = "FILE")]
    pub(crate) snapshot: Option<PathBuf>,
    /// Use the data on the disk of this surviving control plane node instead of a snapshot
    #[arg(long, value_name = "MACHINE", conflicts_with = "snapshot")]
    pub(crate) survivor: Option<String>,
    /// The control plane node to restore first [default: the surviving node, or the first reachable
    /// one]
    #[arg(
        long = "first-node",
        alias = "onto",
        value_name = "MACHINE",
        conflicts_with = "survivor"
    )]
    pub(crate) onto: Option<String>,
    /// An unreachable control plane node that will never return with its old data; can be repeated
    #[arg(long = "lost-node", alias = "gone", value_name = "MACHINE")]
    pub(crate) gone: Vec<String>,
    /// Restore even if the cluster has quorum; with --snapshot, everything written since that snapshot is lost
    #[arg(long)]
    pub(crate) despite_quorum: bool,
    /// The `encryption.yaml` file from an old control plane node, if no other node has the keys for
    /// the Secrets in the snapshot
    #[arg(long, value_name = "FILE")]
    pub(crate) encryption_keys: Option<PathBuf>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Stop after the first control plane node is restored; `quorate apply` adds the others later
    #[arg(long)]
    pub(crate) no_join: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum MeasureCommand {
    /// Measure round-trip times between all nodes over the mesh; other commands read them with
    /// `--data`
    Rtt(MeasureRttArgs),
}

#[derive(Debug, Args)]
pub(crate) struct MeasureRttArgs {
    /// The manifest; `-` reads from stdin
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Name of the cluster, if the file describes several
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// The state directory, or `s3://BUCKET/PREFIX` [default: ./.quorate/CLUSTER]
    #[arg(long, value_name = "DIR")]
    pub(crate) state: Option<PathBuf>,
    /// Write the results to DIR/rtt.csv; rows for other locations are preserved
    #[arg(long, value_name = "DIR", default_value = DIRECTORY)]
    pub(crate) data: PathBuf,
    /// Number of samples for each pair of nodes, in each direction
    #[arg(long, value_name = "N", default_value_t = 100,
          value_parser = clap::value_parser!(u32).range(100..=10_000))]
    pub(crate) samples: u32,
    /// Do not show progress
    #[arg(long)]
    pub(crate) no_progress: bool,
}
