//! `quorate-agent`: the program that Quorate installs on nodes. `ci/checks/agent` limits its size and its dependencies.

use clap::{Parser, Subcommand};
use quorate_agent::{FailoverCommand, MeshRunArgs};
use quorate_manifest::text::plain;
use std::process::ExitCode;

/// The allocator of musl has one lock for all threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The node agent of Quorate
#[derive(Parser)]
#[command(name = "quorate-agent", version)]
enum AgentCommand {
    /// Run the userspace WireGuard agent
    #[command(subcommand)]
    Mesh(MeshAgentCommand),
    /// Run the failover agent
    #[command(subcommand)]
    Failover(FailoverCommand),
}

#[derive(Subcommand)]
enum MeshAgentCommand {
    /// Run a WireGuard interface in this process until it is stopped
    Run(MeshRunArgs),
}

fn main() -> ExitCode {
    let result = match AgentCommand::parse() {
        AgentCommand::Mesh(MeshAgentCommand::Run(args)) => args.run(),
        AgentCommand::Failover(command) => command.run(),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", plain(&error.to_string()));
            ExitCode::FAILURE
        }
    }
}
