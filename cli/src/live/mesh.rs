//! `quorate mesh`: runs the userspace WireGuard agent, or rotates the mesh keys.

use crate::args::{MeshCommand, MeshRotateArgs};
use crate::exit::Exit;
use crate::live::{agents, exit_of, fail, read_context};
use crate::terminal;
use quorate_operations::mesh_keys;

pub(crate) fn run(command: &MeshCommand) -> Exit {
    match command {
        MeshCommand::Run(args) => agents::report_exit(args.run()),
        MeshCommand::Rotate(args) => exit_of(rotate(args)),
    }
}

fn rotate(args: &MeshRotateArgs) -> Result<(), Exit> {
    let context = read_context(&args.wanted)?;
    let mut store = context.lock_state("quorate mesh rotate").map_err(fail)?;
    let all_rotated = mesh_keys::rotate_all(&context, &mut store, &args.machines).map_err(fail)?;
    terminal::eprint("Next: run `quorate apply` to update the WireGuard peers of all machines.\n");
    all_rotated.then_some(()).ok_or(Exit::Failed)
}
