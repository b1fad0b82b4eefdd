//! Makes a plan from nothing, a saved observation or the real world.

use super::{ShownPlan, refused};
use crate::args::PlanArgs as Args;
use crate::exit::Exit;
use crate::terminal;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_model::observation::Observation;
use quorate_reconcile::check::Problem;
use quorate_reconcile::engine::Preview;
use quorate_reconcile::plan::Plan;
use std::sync::Arc;

/// The state of the world from which a plan starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PlanSource {
    /// Nothing exists.
    Nothing,
    /// A saved observation.
    Saved,
    /// The real world, which was just observed.
    World,
}

/// A plan, and what is needed to judge and show it.
pub(super) struct PlanInput {
    pub(super) shown: ShownPlan,
    pub(super) problems: Vec<Problem>,
}

pub(super) fn from(
    source: PlanSource,
    manifest: &Arc<Manifest>,
    seen: &Observation,
) -> Result<PlanInput, Exit> {
    let preview = Preview::of(manifest, seen).map_err(|full| refused(&full.to_string()))?;
    refuse_fixed_settings(&preview)?;
    refuse_blind_plan(&preview.plan, seen)?;
    Ok(PlanInput {
        shown: ShownPlan::new(manifest, &[], source, preview.plan, seen),
        problems: preview.problems,
    })
}

/// Ends the command if the manifest changes what the cluster has to keep.
pub(crate) fn refuse_fixed_settings(preview: &Preview) -> Result<(), Exit> {
    for setting in &preview.refused {
        let (what, fix) = (setting.to_string(), setting.fix());
        terminal::error(&what);
        terminal::eprint(&format!("  fix: {}\n", plain(&fix)));
    }
    if preview.refused.is_empty() {
        Ok(())
    } else {
        Err(Exit::Failed)
    }
}

/// Ends the command if a plan has no steps while a provider gives no list: that is not "no changes".
fn refuse_blind_plan(plan: &Plan, seen: &Observation) -> Result<(), Exit> {
    let mut verdict = Ok(());
    for (name, error) in seen.unreachable_providers().filter(|_| plan.is_empty()) {
        verdict = Err(refused(&format!(
            "cannot plan, because the resources at provider {name} are unknown: {error}"
        )));
        terminal::eprint("  fix: check its credentials, and that it can be reached from here\n");
    }
    verdict
}

/// Observes the real world, and changes nothing.
#[cfg(feature = "live")]
pub(super) fn from_world(args: &Args, manifest: &Arc<Manifest>) -> Result<PlanInput, Exit> {
    use crate::args::ClusterArgs;
    use crate::live::unfinished::UnfinishedReport;
    use crate::live::{STDERR, context_of, fail};
    use quorate_operations::observe::{observe, require_logins};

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
    let preview = engine.preview(quorate_reconcile::engine::Mode::Apply);
    let preview = preview.map_err(|full| refused(&full.to_string()))?;
    refuse_fixed_settings(&preview)?;
    refuse_blind_plan(&preview.plan, seen)?;
    if let Some(what) = preview.removals.unconfirmed() {
        let (what, code) = (plain(&what), preview.removals.code);
        terminal::eprint(&format!(
            "warning: {what}; the confirmation code is {code:016x}\n"
        ));
    }
    Ok(PlanInput {
        shown: ShownPlan {
            unfinished: Some(serde_json::json!(unfinished)),
            ..ShownPlan::new(
                manifest,
                &world.former,
                PlanSource::World,
                preview.plan,
                seen,
            )
        },
        problems: preview.problems,
    })
}

#[cfg(not(feature = "live"))]
pub(super) fn from_world(_: &Args, _: &Arc<Manifest>) -> Result<PlanInput, Exit> {
    Err(refused(
        "this build cannot observe a real cluster: use `--offline` or `--observed FILE`",
    ))
}
