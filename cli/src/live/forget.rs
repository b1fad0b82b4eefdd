//! `quorate forget`: removes a dead machine, or only its SSH host key, from the state.

use crate::args::ForgetArgs;
use crate::exit::Exit;
use crate::live::{STDERR, fail, refuse};
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_operations::{OperationError, forget, state};

pub(crate) fn run(args: &ForgetArgs) -> Exit {
    let machine = ResourceId::new(&args.machine);
    let mut store = match state::open_existing(&args.dir.state, "quorate forget", STDERR) {
        Ok(store) => store,
        Err(error) => return refuse(&error),
    };
    let result = if args.host_key {
        store
            .unpin(&machine)
            .map(|known| host_key_message(&machine, known))
            .map_err(OperationError::from)
    } else {
        forget::forget(&mut store, &machine, &args.reason, args.force, STDERR).map(|()| {
            format!(
                "{} was removed from the state, with its host key.\nNext: run `quorate apply` to \
                 remove it from the mesh. If the manifest still has the machine, this creates a \
                 new one.\n",
                plain(machine.as_str())
            )
        })
    };
    match result {
        Ok(text) => {
            terminal::print(&text);
            Exit::Fine
        }
        Err(error) => fail(error),
    }
}

fn host_key_message(machine: &ResourceId, was_known: bool) -> String {
    let machine = plain(machine.as_str());
    if was_known {
        format!("Quorate will accept the next host key of {machine} and keep it.\n")
    } else {
        format!("The state has no host key of {machine}.\n")
    }
}
