//! `quorate plan` for the real world: observes the cluster and changes nothing.

use crate::args::{ClusterArgs, PlanArgs};
use crate::exit::Exit;
use crate::live::unfinished::UnfinishedReport;
use crate::live::{STDERR, context_of, fail};
use crate::plan::PlanInput;
use crate::terminal;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_operations::observe::{observe, require_logins};
use quorate_reconcile::engine::Mode;
use std::sync::Arc;

/// Builds the plan from an observation, or prints why it cannot be built.
pub(crate) fn from_world(args: &PlanArgs, manifest: &Arc<Manifest>) -> Result<PlanInput, Exit> {
    let report = UnfinishedReport {
        args: &ClusterArgs {
            file: args.file.clone(),
            live: args.live.clone(),
            cluster: args.cluster.clone(),
        },
        manifest,
        uses_stdout: !args.json && !args.dot,
    };
    let mut unfinished = report.recorded()?;
    let (engine, world) = observe(&context_of(manifest, &args.live)).map_err(fail)?;
    let observed = engine.observation().expect("the world was observed");
    unfinished.extend(report.observed(observed));
    require_logins(&world, &engine, STDERR).map_err(fail)?;
    if !world.refusals.is_empty() {
        STDERR.problems(&world.refusals);
        return Err(Exit::Failed);
    }
    let preview = engine.preview(Mode::Apply).map_err(fail)?;
    let (unconfirmed, code) = (preview.removals.unconfirmed(), preview.removals.code);
    let unfinished = serde_json::json!(unfinished);
    let input = PlanInput::of_world(
        manifest,
        &world.former_manifests,
        preview,
        observed,
        unfinished,
    )?;
    if let Some(removals) = unconfirmed.as_deref().map(plain) {
        terminal::eprint(&format!(
            "warning: {removals}; the confirmation code is {code:016x}\n"
        ));
    }
    Ok(input)
}
