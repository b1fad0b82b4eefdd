//! Arguments of `quorate mesh`.

use super::ClusterArgs;
use clap::{Args, Subcommand};
use quorate_agent::MeshRunArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum MeshCommand {
    /// Run a WireGuard interface in this process until it is stopped
    Run(MeshRunArgs),
    /// Rotate WireGuard keys one machine at a time, while the mesh stays in use
    ///
    /// A machine can lose packets between switching to its new key and its peers doing the same. If
    /// the switch fails, the machine restores its old key. Unreachable peers are skipped, so run
    /// `quorate apply` afterward to update them.
    ///
    /// The first argument is always the manifest. To rotate one key, run a command such as `quorate
    /// mesh rotate cluster.yaml shop/web/1`.
    Rotate(MeshRotateArgs),
}

#[derive(Debug, Args)]
pub(crate) struct MeshRotateArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The machines whose keys to rotate, as listed by `quorate status --resources`; FILE must precede them
    /// [default: all]
    #[arg(value_name = "MACHINE")]
    pub(crate) machines: Vec<String>,
}
