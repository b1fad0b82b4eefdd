//! `quorate apply`, `quorate destroy`, and the applies that other commands run. This module converts their arguments to
//! an operation, which [`quorate_operations::apply`] executes.

pub(crate) mod ask;
mod change_counts;
mod frontend;
mod mesh;
mod progress;
mod progress_text;
mod saved_plan;
mod summary;

use crate::args::{ApplyArgs, ApprovalArgs, ClusterArgs, DestroyArgs};
use crate::exit::Exit;
use crate::live::{context_of, exit_of, fail, refuse};
use crate::read_manifest::{ManifestWarnings, read_manifest_and_warnings, read_manifest_of};
use quorate_cluster::ClusterCas;
use quorate_manifest::manifest::Manifest;
use quorate_operations::apply::{ApplyOperation, ApplyOptions};
use quorate_operations::recover::RECOVER_COMMAND;
use quorate_operations::{ClusterContext, last_manifest};
use quorate_reconcile::engine::Mode;
use quorate_state::StateStore;
use std::cell::RefCell;
use std::path::Path;
use std::sync::Arc;

/// The manifest that a command applies or destroys, and the options for its output.
struct ApplyRequest<'a> {
    mode: Mode,
    manifest: Arc<Manifest>,
    /// Printed after the plan and before the confirmation prompt.
    warnings: ManifestWarnings,
    /// The arguments that name the manifest file. `None` if there is no such file, as in `destroy --state DIR`.
    cluster_args: Option<&'a ClusterArgs>,
    json: bool,
    /// Whether to show the table of all steps. Commands without a `--full` flag always show it, to hide nothing.
    full: bool,
    show_progress: bool,
    /// If set, collects the failed steps, and no summary is printed.
    failed_steps: Option<&'a RefCell<Vec<String>>>,
}

impl<'a> ApplyRequest<'a> {
    /// Creates a request with the default output options.
    fn new(mode: Mode, manifest: Arc<Manifest>, cluster_args: Option<&'a ClusterArgs>) -> Self {
        Self {
            mode,
            manifest,
            warnings: ManifestWarnings::default(),
            cluster_args,
            json: false,
            full: true,
            show_progress: true,
            failed_steps: None,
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

/// Reads the manifest and the saved plan, if any, and applies the manifest.
fn apply_with(args: &ApplyArgs, needs_logins: bool) -> Exit {
    let saved_plan = args.plan.as_deref().map(saved_plan::fingerprint);
    let saved_plan = match saved_plan.transpose() {
        Ok(fingerprint) => fingerprint,
        Err(error) => return refuse(&error),
    };
    let cluster_args = &args.wanted;
    let (cluster, data) = (
        cluster_args.cluster.as_deref(),
        cluster_args.live.data.as_deref(),
    );
    let (manifest, warnings) = match read_manifest_and_warnings(&cluster_args.file, cluster, data) {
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
        show_progress: !args.no_progress,
        ..ApplyRequest::new(Mode::Apply, manifest, Some(cluster_args))
    };
    let context = context_of(&request.manifest, &cluster_args.live);
    request.execute("quorate apply", context, options)
}

/// Applies a manifest for a command that has already asked for confirmation.
pub(crate) fn apply_confirmed(args: &ClusterArgs) -> Exit {
    apply_with_defaults(args, true)
}

/// Runs `quorate apply` with no flags other than an optional `--yes`.
pub(crate) fn apply_with_defaults(cluster_args: &ClusterArgs, yes: bool) -> Exit {
    let args = ApplyArgs {
        wanted: cluster_args.clone(),
        yes,
        plan: None,
        consent: ApprovalArgs::default(),
        force_quorum: false,
        json: false,
        full: true,
        no_progress: false,
    };
    apply_with(&args, false)
}

/// Applies a manifest until the first control plane node is running, reusing the CAs of a lost cluster.
pub(crate) fn apply_until_initialized(args: &ClusterArgs, yes: bool, cas: ClusterCas) -> Exit {
    let manifest = match read_manifest_of(args) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let options = ApplyOptions {
        yes,
        recovered_cas: Some(Arc::new(cas)),
        ..ApplyOptions::default()
    };
    let request = ApplyRequest::new(Mode::Apply, manifest, Some(args));
    let context = context_of(&request.manifest, &args.live);
    request.execute(RECOVER_COMMAND, context, options)
}

/// Applies or destroys a temporary cluster that a command has generated, without prompting: the command has already
/// asked for confirmation. Also returns the failed steps.
pub(crate) fn run_temporary(
    command: &str,
    mode: Mode,
    context: ClusterContext,
) -> (Exit, Vec<String>) {
    let failed_steps = RefCell::default();
    let request = ApplyRequest {
        failed_steps: Some(&failed_steps),
        ..ApplyRequest::new(mode, Arc::clone(&context.manifest), None)
    };
    let options = ApplyOptions {
        yes: true,
        is_temporary: true,
        ..ApplyOptions::default()
    };
    (
        request.execute(command, context, options),
        failed_steps.take(),
    )
}

/// Runs `quorate destroy`.
pub(crate) fn destroy(args: &DestroyArgs) -> Exit {
    let loaded = match &args.file {
        Some(file) => {
            read_manifest_and_warnings(file, args.cluster.as_deref(), args.live.data.as_deref())
        }
        None => {
            last_applied(args.live.state.as_deref()).map(|it| (it, ManifestWarnings::default()))
        }
    };
    let (manifest, warnings) = match loaded {
        Ok(loaded) => loaded,
        Err(exit) => return exit,
    };
    let cluster_args = args.file.clone().map(|file| ClusterArgs {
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
        show_progress: !args.no_progress,
        ..ApplyRequest::new(Mode::Destroy, manifest, cluster_args.as_ref())
    };
    let context = context_of(&request.manifest, &args.live);
    request.execute("quorate destroy", context, options)
}

/// Returns the manifest of the last run, for users who do not have the file.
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
