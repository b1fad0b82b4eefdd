//! Arguments of `quorate mesh`.

use super::ClusterArgs;
use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum MeshCommand {
    /// Run a WireGuard interface in this process until it is stopped
    Run(MeshRunArgs),
    /// Rotate WireGuard keys one machine at a time, while the mesh stays in use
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

#[derive(Debug, Args)]
pub(crate) struct MeshRunArgs {
    /// The name of the interface
    #[arg(long, value_name = "NAME", default_value = "quorate0")]
    pub(crate) interface: String,
    /// The MTU of the interface
    #[arg(long, value_name = "BYTES", default_value_t = 1420)]
    pub(crate) mtu: u16,
    /// Number of threads [default: the number of CPUs]
    #[arg(long, value_name = "N",
          value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(..=1024))]
    pub(crate) threads: Option<usize>,
}
