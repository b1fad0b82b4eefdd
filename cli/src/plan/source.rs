//! Makes a plan from nothing or a saved observation, and refuses a plan that must not be shown.

use super::{ShownPlan, refused};
use crate::args::PlanArgs as Args;
use crate::exit::Exit;
use crate::{diagnostics, input, terminal};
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
pub(crate) struct PlanInput {
    pub(super) shown: ShownPlan,
    pub(super) problems: Vec<Problem>,
}

impl PlanInput {
    /// The plan for the real world. `former` are the manifests of earlier runs, the newest first.
    pub(crate) fn of_world(
        manifest: &Arc<Manifest>,
        former: &[Arc<Manifest>],
        preview: Preview,
        seen: &Observation,
        unfinished: serde_json::Value,
    ) -> Result<Self, Exit> {
        refuse_fixed_settings(&preview)?;
        refuse_blind_plan(&preview.plan, seen)?;
        let mut shown = ShownPlan::new(manifest, former, PlanSource::World, preview.plan, seen);
        shown.unfinished = Some(unfinished);
        let problems = preview.problems;
        Ok(Self { shown, problems })
    }
}

/// Makes the plan without the real world. If that is impossible, prints the reason.
pub(super) fn offline(args: &Args, manifest: &Arc<Manifest>) -> Result<PlanInput, Exit> {
    let (source, seen) = if let Some(file) = &args.observed {
        let coloured = terminal::stderr_coloured();
        let seen = input::observed(file).map_err(|checked| {
            terminal::eprint(&diagnostics::rendered(&[checked], coloured));
            Exit::Failed
        })?;
        (PlanSource::Saved, seen)
    } else if args.offline {
        (PlanSource::Nothing, Observation::default())
    } else {
        return Err(refused(
            "this build cannot observe a real cluster: use `--offline` or `--observed FILE`",
        ));
    };
    let preview = Preview::of(manifest, &seen).map_err(|full| refused(&full.to_string()))?;
    refuse_fixed_settings(&preview)?;
    refuse_blind_plan(&preview.plan, &seen)?;
    Ok(PlanInput {
        shown: ShownPlan::new(manifest, &[], source, preview.plan, &seen),
        problems: preview.problems,
    })
}

/// Ends the command if the manifest changes what the cluster has to keep.
fn refuse_fixed_settings(preview: &Preview) -> Result<(), Exit> {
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
