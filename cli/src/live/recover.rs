//! `quorate recover`: recovers a cluster from an etcd backup.

use super::{adopt, apply};
use crate::args::RecoverArgs;
use crate::exit::Exit;
use crate::live::{exit_of, fail, read_context, refuse, result_of};
use quorate_cluster::ClusterCas;
use quorate_operations::OperationError;
use quorate_operations::recover::{self, RecoverOptions, RecoverySteps};
use quorate_operations::restore::{self, RestoreOptions};
use std::path::Path;

/// Recovers a cluster, or continues an interrupted recovery.
pub(super) fn run(args: &RecoverArgs) -> Exit {
    if args.wanted.file == Path::new("-") {
        return refuse("the manifest is read several times: give it as a file");
    }
    let Ok(context) = read_context(&args.wanted) else {
        return Exit::Failed;
    };
    let options = RecoverOptions {
        from: args.from.clone(),
        identity: args.identity.clone(),
        snapshot: args.snapshot.clone(),
        uid: args.uid,
        encryption_keys: args.encryption_keys.clone(),
    };
    exit_of(recover::recover(&context, &options, args).map_err(fail))
}

impl RecoverySteps for RecoverArgs {
    fn adopt_remains(&self) -> Result<(), OperationError> {
        adopt::adopt_remains(&self.wanted).map_err(|_| OperationError::Reported)
    }

    fn create_first_node(&self, cas: ClusterCas) -> Result<(), OperationError> {
        result_of(apply::apply_until_initialized(&self.wanted, self.yes, cas))
    }

    fn restore(&self, options: &RestoreOptions) -> Result<(), OperationError> {
        let context = read_context(&self.wanted).map_err(|_| OperationError::Reported)?;
        restore::restore(&context, options, |_| true)
    }

    fn join_others(&self) -> Result<(), OperationError> {
        result_of(apply::apply_confirmed(&self.wanted))
    }

    fn command_line(&self, subcommand: &str) -> String {
        self.wanted.command(subcommand)
    }
}
