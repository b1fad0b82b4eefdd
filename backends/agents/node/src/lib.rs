//! The subcommands that run on nodes. Both `quorate-agent` and `quorate` offer them, so a node can run either program.

use clap::{Args, Subcommand};
use std::io;

/// A process of the failover agent.
#[derive(Debug, Subcommand)]
pub enum FailoverCommand {
    /// Route this machine's traffic away from failed nodes and broken network paths, until the
    /// process is stopped
    Run,
    /// Remove the relay routes and packet rules that a stopped agent left on this machine
    Undo,
    /// Maintain the agent's ServiceAccount, role and token on a control plane node, and serve its
    /// webhook
    Identity,
}

/// The arguments of `mesh run`.
#[derive(Debug, Args)]
pub struct MeshRunArgs {
    /// The name of the interface
    #[arg(long, value_name = "NAME", default_value = "quorate0")]
    pub interface: String,
    /// The MTU of the interface
    #[arg(long, value_name = "BYTES", default_value_t = 1420)]
    pub mtu: u16,
    /// Number of threads [default: half of the CPUs, at most 8]
    #[arg(long, value_name = "N",
          value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(..=1024))]
    pub threads: Option<usize>,
}

impl FailoverCommand {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// The agent cannot start or continue.
    pub fn run(&self) -> io::Result<()> {
        #[cfg(not(target_os = "linux"))]
        return Err(io::Error::other("the failover agent runs only on Linux"));
        #[cfg(target_os = "linux")]
        {
            use quorate_failover_agent::{keep_identity, run, undo};
            let runtime = tokio::runtime::Runtime::new()?;
            let result = match self {
                Self::Run => runtime.block_on(run()).map(drop),
                Self::Identity => runtime.block_on(keep_identity()).map(drop),
                Self::Undo => runtime.block_on(undo()),
            };
            runtime.shutdown_timeout(std::time::Duration::from_millis(500));
            result
        }
    }
}

impl MeshRunArgs {
    /// Runs the mesh agent until a signal stops it.
    ///
    /// # Errors
    /// The agent cannot start or continue.
    pub fn run(&self) -> io::Result<()> {
        #[cfg(not(target_os = "linux"))]
        return Err(io::Error::other("the mesh agent runs only on Linux"));
        #[cfg(target_os = "linux")]
        {
            use quorate_mesh::agent::{self, AgentSettings};
            let settings = AgentSettings {
                mtu: self.mtu,
                workers: self.threads.and_then(std::num::NonZeroUsize::new),
                ..AgentSettings::new(&self.interface)
            };
            agent::run(&settings).map_err(io::Error::other)
        }
    }
}
