//! `quorate etcd restore`: restores a lost quorum, and then lets the other control plane nodes join.

use super::apply::{apply_confirmed, ask};
use crate::args::EtcdRestoreArgs;
use crate::exit::Exit;
use crate::live::{exit_of, fail, read_context};
use crate::terminal;
use quorate_operations::recover::refuse_separate_restore;
use quorate_operations::restore::{self, RestoreOptions};

/// Restores the quorum, or continues an interrupted restore.
pub(super) fn run(args: &EtcdRestoreArgs) -> Exit {
    match restore_quorum(args) {
        Ok(()) if !args.no_join => {
            terminal::eprint("\nRejoining the other control plane nodes:\n");
            apply_confirmed(&args.wanted)
        }
        result => exit_of(result),
    }
}

fn restore_quorum(args: &EtcdRestoreArgs) -> Result<(), Exit> {
    let keys = args.encryption_keys.as_deref().map(restore::read_keys);
    let options = RestoreOptions {
        snapshot: args.snapshot.clone(),
        survivor: args.survivor.clone(),
        onto: args.onto.clone(),
        lost_nodes: args.gone.clone(),
        despite_quorum: args.despite_quorum,
        encryption_keys: keys.transpose().map_err(fail)?,
        disconnects_kubelet: false,
    };
    let confirm = |question: &str| args.yes || ask::confirm_irreversible(question);
    let context = read_context(&args.wanted)?;
    refuse_separate_restore(&context, args.wanted.command("recover")).map_err(fail)?;
    restore::restore(&context, &options, confirm).map_err(fail)
}
