//! `quorate mesh`: runs the userspace WireGuard agent, and replaces the keys of the mesh.

use crate::args::{MeshCommand, MeshRotateArgs, MeshRunArgs};
use crate::exit::Exit;
use crate::live::{exit_of, fail, read_context};
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_mesh::agent::{self, AgentSettings};
use quorate_operations::mesh_keys;
use std::num::NonZeroUsize;

/// Runs a command of the mesh.
pub(crate) fn run(command: &MeshCommand) -> Exit {
    match command {
        MeshCommand::Run(args) => run_agent(args),
        MeshCommand::Rotate(args) => exit_of(rotate(args)),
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

fn rotate(args: &MeshRotateArgs) -> Result<(), Exit> {
    let context = read_context(&args.wanted)?;
    let mut store = context.lock_state("quorate mesh rotate").map_err(fail)?;
    let all_rotated = mesh_keys::rotate_all(&context, &mut store, &args.machines).map_err(fail)?;
    terminal::eprint("Next: run `quorate apply` to update the WireGuard peers of all machines.\n");
    all_rotated.then_some(()).ok_or(Exit::Failed)
}
