//! `quorate forget`: removes a dead machine, or only its ssh host key, from the state.
//!
//! The engine decides from an observation whether a machine may be forgotten.

use crate::args::ForgetArgs;
use crate::exit::Exit;
use crate::live::observe::require_current_state;
use crate::live::refuse;
use crate::live::world::{self, LiveWorld};
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::{ForgetRefusal, forget_machine};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{StateStore, StoreError, unix_ms};
use std::sync::Arc;

/// Forgets a machine, or only its host key.
pub(crate) fn run(args: &ForgetArgs) -> Exit {
    let machine = ResourceId::new(&args.machine);
    let mut store = match open(args) {
        Ok(store) => store,
        Err(error) => return refuse(&error),
    };
    let done = if args.host_key {
        store
            .unpin(&machine)
            .map(|known| drop_host_key(&machine, known))
    } else {
        let entry = match entry(args, &store, &machine) {
            Ok(entry) => entry,
            Err(exit) => return exit,
        };
        store.forget(&entry).map(|()| {
            format!(
                "{} was removed from the state, with its host key.\nNext: run `quorate apply` to \
                 remove it from the mesh. If the manifest still has the machine, this creates a \
                 new one.\n",
                plain(machine.as_str())
            )
        })
    };
    match done {
        Ok(text) => {
            terminal::print(&text);
            Exit::Fine
        }
        Err(error) => refuse(&error),
    }
}

fn open(args: &ForgetArgs) -> Result<StateStore, StoreError> {
    let cluster = StateStore::open_read_only(&args.dir.state)?
        .cluster()
        .to_owned();
    world::open_state(&args.dir.state, &cluster, "quorate forget")
}

fn drop_host_key(machine: &ResourceId, known: bool) -> String {
    let machine = plain(machine.as_str());
    if known {
        format!("Quorate will accept the next host key of {machine} and keep it.\n")
    } else {
        format!("The state has no host key of {machine}.\n")
    }
}

/// The journal entry that forgets the machine. If there is none, the reason was already printed.
fn entry(
    args: &ForgetArgs,
    store: &StateStore,
    machine: &ResourceId,
) -> Result<JournalEntry, Exit> {
    let journal = store.journal();
    let state = JournalState::replay(&journal.map_err(|error| refuse(&error))?);
    // An unknown machine is refused without an observation.
    let seen = if args.force || !state.knows(machine) {
        None
    } else {
        Some(observe_world(store)?)
    };
    let entry = forget_machine(&state, seen.as_ref(), machine, &args.reason, unix_ms());
    entry.map_err(|why| match why {
        ForgetRefusal::UnknownMachine { .. } => refuse(&why),
        ForgetRefusal::Answers { .. }
        | ForgetRefusal::Failing { .. }
        | ForgetRefusal::Listed { .. }
        | ForgetRefusal::ProviderUnreachable { .. } => {
            refuse(&format!("{why}; `--force` forgets it anyway"))
        }
    })
}

/// Observes the world with the manifest of the last run.
fn observe_world(store: &StateStore) -> Result<Observation, Exit> {
    let manifest = world::last_manifest(store).map_err(|error| refuse(&error))?;
    let Some(manifest) = manifest else {
        let text = "the state has no runs, so Quorate cannot check whether the machine still \
                    exists; `--force` forgets it without this check";
        return Err(refuse(text));
    };
    let world = LiveWorld::open(&Arc::new(manifest), Some(store), None).map_err(|problems| {
        world::print_problems(&problems);
        Exit::Failed
    })?;
    Ok(require_current_state(&world)?
        .observation()
        .expect("the engine has observed")
        .clone())
}
