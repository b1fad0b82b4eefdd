//! `quorate adopt`: rebuilds a lost state.

use crate::args::{AdoptArgs, ClusterArgs};
use crate::exit::Exit;
use crate::live::{exit_of, fail, read_context};
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_operations::adopt;

/// Rebuilds the state of the cluster that it finds.
pub(super) fn run(args: &AdoptArgs) -> Exit {
    exit_of(adopt_and_print(
        &args.wanted,
        args.uid.as_deref(),
        args.force,
    ))
}

/// Adopts what is left of a cluster that the state does not know, if anything is.
pub(super) fn adopt_remains(wanted: &ClusterArgs) -> Result<(), Exit> {
    if adopt::has_remains(&read_context(wanted)?).map_err(fail)? {
        adopt_and_print(wanted, None, false)?;
    }
    Ok(())
}

fn adopt_and_print(wanted: &ClusterArgs, uid: Option<&str>, force: bool) -> Result<(), Exit> {
    let context = read_context(wanted)?;
    let mut store = context.lock_state("quorate adopt").map_err(fail)?;
    let uid = adopt::adopt_cluster(&context, &mut store, uid, force).map_err(fail)?;
    drop(store);
    terminal::print(&format!(
        "The state of {} was rebuilt in {}, with the cluster UID {uid:016x}.\nNext: `{}` shows \
         what would change.\n",
        plain(context.name()),
        context.place.display(),
        wanted.command("plan")
    ));
    Ok(())
}
