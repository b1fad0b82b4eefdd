//! `quorate plan` for the real world: observes it, and changes nothing.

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

/// Makes the plan. If that is impossible, prints the reason.
pub(crate) fn from_world(args: &PlanArgs, manifest: &Arc<Manifest>) -> Result<PlanInput, Exit> {
    let report = UnfinishedReport {
        wanted: &ClusterArgs {
            file: args.file.clone(),
            live: args.live.clone(),
            cluster: args.cluster.clone(),
        },
        manifest,
        uses_stdout: !args.json && !args.dot,
    };
    let mut unfinished = report.recorded()?;
    let (engine, world) = observe(&context_of(manifest, &args.live)).map_err(fail)?;
    let seen = engine.observation().expect("the world was observed");
    unfinished.extend(report.observed(seen));
    require_logins(&world, &engine, STDERR).map_err(fail)?;
    if !world.refusals.is_empty() {
        STDERR.problems(&world.refusals);
        return Err(Exit::Failed);
    }
    let preview = engine.preview(Mode::Apply).map_err(fail)?;
    let (unconfirmed, code) = (preview.removals.unconfirmed(), preview.removals.code);
    let unfinished = serde_json::json!(unfinished);
    let input = PlanInput::of_world(manifest, &world.former, preview, seen, unfinished)?;
    if let Some(what) = unconfirmed.as_deref().map(plain) {
        terminal::eprint(&format!(
            "warning: {what}; the confirmation code is {code:016x}\n"
        ));
    }
    Ok(input)
}
