//! Builds a plan from an empty world or a saved observation, and refuses a plan that must not be shown.

use super::{ShownPlan, report_error};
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

/// A plan with its display information, and the problems that the plan check found in it.
pub(crate) struct PlanInput {
    pub(super) shown: ShownPlan,
    pub(super) problems: Vec<Problem>,
}

impl PlanInput {
    /// Wraps a plan for the real world. `former` contains the manifests of earlier runs, newest first.
    pub(crate) fn of_world(
        manifest: &Arc<Manifest>,
        former: &[Arc<Manifest>],
        preview: Preview,
        observed: &Observation,
        unfinished: serde_json::Value,
    ) -> Result<Self, Exit> {
        refuse_immutable(&preview)?;
        refuse_if_provider_unreachable(&preview.plan, observed)?;
        let mut shown = ShownPlan::new(manifest, former, PlanSource::World, preview.plan, observed);
        shown.unfinished = Some(unfinished);
        let problems = preview.problems;
        Ok(Self { shown, problems })
    }
}

/// Builds the plan without observing the real world, or prints why it cannot be built.
pub(super) fn offline(args: &Args, manifest: &Arc<Manifest>) -> Result<PlanInput, Exit> {
    let (source, observed) = if let Some(file) = &args.observed {
        let coloured = terminal::stderr_coloured();
        let observed = input::observed(file).map_err(|checked| {
            terminal::eprint(&diagnostics::render(&[checked], coloured));
            Exit::Failed
        })?;
        (PlanSource::Saved, observed)
    } else if args.offline {
        (PlanSource::Nothing, Observation::default())
    } else {
        return Err(report_error(
            "this build cannot observe a real cluster: use `--offline` or `--observed FILE`",
        ));
    };
    let preview =
        Preview::of(manifest, &observed).map_err(|error| report_error(&error.to_string()))?;
    refuse_immutable(&preview)?;
    refuse_if_provider_unreachable(&preview.plan, &observed)?;
    Ok(PlanInput {
        shown: ShownPlan::new(manifest, &[], source, preview.plan, &observed),
        problems: preview.problems,
    })
}

/// Fails if the manifest changes a setting that is immutable in an existing cluster.
fn refuse_immutable(preview: &Preview) -> Result<(), Exit> {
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

/// Fails if a plan is empty while a provider cannot list its resources, because that does not mean "no changes".
fn refuse_if_provider_unreachable(plan: &Plan, observed: &Observation) -> Result<(), Exit> {
    let mut result = Ok(());
    for (name, error) in observed.unreachable_providers().filter(|_| plan.is_empty()) {
        result = Err(report_error(&format!(
            "cannot plan, because the resources at provider {name} are unknown: {error}"
        )));
        terminal::eprint("  fix: check its credentials, and that it can be reached from here\n");
    }
    result
}
