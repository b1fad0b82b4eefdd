//! `quorate mesh`: runs the userspace WireGuard agent, and replaces the keys of the mesh.

mod rotate;

use crate::args::{MeshCommand, MeshRunArgs};
use crate::exit::Exit;
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_mesh::agent::{self, AgentSettings};
use std::num::NonZeroUsize;

/// Runs a command of the mesh.
pub(crate) fn run(command: &MeshCommand) -> Exit {
    match command {
        MeshCommand::Run(args) => run_agent(args),
        MeshCommand::Rotate(args) => rotate::run(args),
    }
}

/// Runs the agent until a signal stops it.
fn run_agent(args: &MeshRunArgs) -> Exit {
    let settings = AgentSettings {
        mtu: args.mtu,
        workers: args.threads.and_then(NonZeroUsize::new),
        ..AgentSettings::new(&args.interface)
    };
    match agent::run(&settings) {
        Ok(()) => Exit::Fine,
        Err(error) => {
            terminal::eprint(&format!("error: {}\n", plain(&error.to_string())));
            Exit::Failed
        }
    }
}
