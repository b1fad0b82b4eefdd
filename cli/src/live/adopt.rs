//! `quorate adopt`: rebuilds a lost state.

use crate::args::{AdoptArgs, ClusterArgs};
use crate::exit::Exit;
use crate::live::{exit_of, fail, read_context};
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_operations::adopt;

/// Runs `quorate adopt`.
pub(super) fn run(args: &AdoptArgs) -> Exit {
    exit_of(adopt_and_print(
        &args.wanted,
        args.uid.as_deref(),
        args.force,
    ))
}

/// Adopts the cluster's remaining resources, if the state has no record of them.
pub(super) fn adopt_remains(args: &ClusterArgs) -> Result<(), Exit> {
    if adopt::has_untracked_cluster(&read_context(args)?).map_err(fail)? {
        adopt_and_print(args, None, false)?;
    }
    Ok(())
}

fn adopt_and_print(args: &ClusterArgs, uid: Option<&str>, force: bool) -> Result<(), Exit> {
    let context = read_context(args)?;
    let mut store = context.lock_state("quorate adopt").map_err(fail)?;
    let uid = adopt::adopt_cluster(&context, &mut store, uid, force).map_err(fail)?;
    drop(store);
    terminal::print(&format!(
        "The state of {} was rebuilt in {}, with the cluster UID {uid:016x}.\nNext: `{}` shows \
         what would change.\n",
        plain(context.name()),
        context.state_location.display(),
        args.command("plan")
    ));
    Ok(())
}
