//! `quorate apply` and `quorate destroy`, and the applies within other commands: turns their arguments
//! into an operation. Its sequence is in [`quorate_operations::apply`].

pub(crate) mod ask;
mod change_counts;
mod frontend;
mod mesh;
mod progress;
mod progress_text;
mod saved_plan;
mod summary;

use crate::args::{ApplyArgs, ClusterArgs, ConsentArgs, DestroyArgs};
use crate::exit::Exit;
use crate::live::{context_of, exit_of, fail, refuse};
use crate::read_manifest::{ManifestWarnings, read_manifest_and_warnings, read_manifest_of};
use quorate_cluster::ClusterAuthorities;
use quorate_manifest::manifest::Manifest;
use quorate_operations::apply::{ApplyOperation, ApplyOptions};
use quorate_operations::recover::RECOVER_COMMAND;
use quorate_operations::{ClusterContext, last_manifest};
use quorate_reconcile::engine::Mode;
use quorate_state::StateStore;
use std::cell::RefCell;
use std::path::Path;
use std::sync::Arc;

/// What a command applies or destroys, and how that is shown.
struct ApplyRequest<'a> {
    mode: Mode,
    manifest: Arc<Manifest>,
    /// Printed after the plan, and before the question.
    warnings: ManifestWarnings,
    /// None if the command line names only the state.
    given: Option<&'a ClusterArgs>,
    json: bool,
    /// Shows the table of all steps. Commands without `--full` always do, so that they hide nothing.
    full: bool,
    progress: bool,
    /// Gets the steps that have failed, in place of a summary.
    undone: Option<&'a RefCell<Vec<String>>>,
}

impl<'a> ApplyRequest<'a> {
    /// A request without flags for the output.
    fn new(mode: Mode, manifest: Arc<Manifest>, given: Option<&'a ClusterArgs>) -> Self {
        Self {
            mode,
            manifest,
            warnings: ManifestWarnings::default(),
            given,
            json: false,
            full: true,
            progress: true,
            undone: None,
        }
    }

    fn execute(&self, command: &str, context: ClusterContext, options: ApplyOptions) -> Exit {
        let operation = ApplyOperation {
            command,
            context,
            mode: self.mode,
            options,
            frontend: self,
        };
        exit_of(operation.run().map_err(fail))
    }
}

/// Runs `quorate apply`.
pub(crate) fn apply(args: &ApplyArgs) -> Exit {
    apply_with(args, true)
}

fn apply_with(args: &ApplyArgs, needs_logins: bool) -> Exit {
    let saved_plan = args.plan.as_deref().map(saved_plan::fingerprint);
    let saved_plan = match saved_plan.transpose() {
        Ok(fingerprint) => fingerprint,
        Err(error) => return refuse(&error),
    };
    let wanted = &args.wanted;
    let (cluster, data) = (wanted.cluster.as_deref(), wanted.live.data.as_deref());
    let (manifest, warnings) = match read_manifest_and_warnings(&wanted.file, cluster, data) {
        Ok(read) => read,
        Err(exit) => return exit,
    };
    let options = ApplyOptions {
        saved_plan,
        yes: args.yes || saved_plan.is_some(),
        confirmation_code: args.consent.confirm,
        lost_providers: args.consent.lost_provider.clone(),
        needs_logins,
        force: args.force_quorum,
        ..ApplyOptions::default()
    };
    let request = ApplyRequest {
        warnings,
        json: args.json,
        full: args.full,
        progress: !args.no_progress,
        ..ApplyRequest::new(Mode::Apply, manifest, Some(wanted))
    };
    let context = context_of(&request.manifest, &wanted.live);
    request.execute("quorate apply", context, options)
}

/// Applies a manifest for a command that has already asked for confirmation.
pub(crate) fn apply_confirmed(wanted: &ClusterArgs) -> Exit {
    apply_plainly(wanted, true)
}

/// `quorate apply` with no other flag than perhaps `--yes`.
pub(crate) fn apply_plainly(wanted: &ClusterArgs, yes: bool) -> Exit {
    let args = ApplyArgs {
        wanted: wanted.clone(),
        yes,
        plan: None,
        consent: ConsentArgs::default(),
        force_quorum: false,
        json: false,
        full: true,
        no_progress: false,
    };
    apply_with(&args, false)
}

/// Applies a manifest until the first control plane runs, with the certificate authorities of a cluster
/// that was lost.
pub(crate) fn apply_until_initialized(
    wanted: &ClusterArgs,
    yes: bool,
    authorities: ClusterAuthorities,
) -> Exit {
    let manifest = match read_manifest_of(wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let options = ApplyOptions {
        yes,
        recovered_cas: Some(Arc::new(authorities)),
        ..ApplyOptions::default()
    };
    let request = ApplyRequest::new(Mode::Apply, manifest, Some(wanted));
    let context = context_of(&request.manifest, &wanted.live);
    request.execute(RECOVER_COMMAND, context, options)
}

/// Applies or destroys a cluster that a command has designed itself, after it has asked. Returns the steps that
/// have failed, too.
pub(crate) fn unasked(command: &str, mode: Mode, context: ClusterContext) -> (Exit, Vec<String>) {
    let undone = RefCell::default();
    let request = ApplyRequest {
        undone: Some(&undone),
        ..ApplyRequest::new(mode, Arc::clone(&context.manifest), None)
    };
    let options = ApplyOptions {
        yes: true,
        is_temporary: true,
        ..ApplyOptions::default()
    };
    (request.execute(command, context, options), undone.take())
}

/// Runs `quorate destroy`.
pub(crate) fn destroy(args: &DestroyArgs) -> Exit {
    let read = match &args.file {
        Some(file) => {
            read_manifest_and_warnings(file, args.cluster.as_deref(), args.live.data.as_deref())
        }
        None => {
            last_applied(args.live.state.as_deref()).map(|it| (it, ManifestWarnings::default()))
        }
    };
    let (manifest, warnings) = match read {
        Ok(read) => read,
        Err(exit) => return exit,
    };
    let given = args.file.clone().map(|file| ClusterArgs {
        file,
        live: args.live.clone(),
        cluster: args.cluster.clone(),
    });
    let options = ApplyOptions {
        yes: args.yes,
        confirmation_code: args.consent.confirm,
        lost_providers: args.consent.lost_provider.clone(),
        needs_logins: true,
        ..ApplyOptions::default()
    };
    let request = ApplyRequest {
        warnings,
        json: args.json,
        full: args.full,
        progress: !args.no_progress,
        ..ApplyRequest::new(Mode::Destroy, manifest, given.as_ref())
    };
    let context = context_of(&request.manifest, &args.live);
    request.execute("quorate destroy", context, options)
}

/// The manifest of the last run, for users who do not have the file.
fn last_applied(state: Option<&Path>) -> Result<Arc<Manifest>, Exit> {
    let Some(dir) = state else {
        return Err(refuse("give the manifest, or the state with `--state DIR`"));
    };
    let store = StateStore::open_read_only(dir).map_err(|error| refuse(&error))?;
    let manifest = last_manifest(&store).map_err(|error| refuse(&error))?;
    manifest.map(Arc::new).ok_or_else(|| {
        refuse(&format!(
            "the state in {} has no runs: nothing was created from it",
            dir.display()
        ))
    })
}
