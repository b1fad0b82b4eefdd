//! What happens before the first change: observe, show the plan, report problems and ask.

use super::{ApplyRequest, ask, files, refuse, summary};
use crate::exit::Exit;
use crate::live::adopt;
use crate::live::ask_again;
use crate::live::world::{self, LiveWorld};
use crate::plan;
use crate::terminal;
use quorate_engine::engine::{Engine, Preview};
use quorate_engine::resource::Resource;
use quorate_engine::seam::Verb;
use quorate_providers::PreflightProblem;
use std::sync::Arc;

/// Observes, shows the plan and asks for confirmation. Returns the fingerprint of the plan if no
/// other plan may be executed. After an error the command ends, and nothing was changed.
pub(super) async fn confirm_plan(
    wanted: &ApplyRequest<'_>,
    world: &LiveWorld,
) -> Result<Option<u64>, Exit> {
    let engine = world.observe().await.map_err(|text| refuse(&text))?;
    let preview = engine.preview(wanted.mode);
    let preview = preview.map_err(|full| refuse(&full.to_string()))?;
    show_plan(wanted, world, &engine, &preview).await?;
    let found = preview.plan.fingerprint();
    if let Some(shown) = wanted.agreed.filter(|shown| *shown != found) {
        return Err(summary::explain_stale_plan(shown, found));
    }
    if !preview.plan.is_empty() && !wanted.yes && !ask::confirm(wanted.mode).await {
        terminal::eprint("Nothing was changed.\n");
        return Err(Exit::Stopped);
    }
    Ok(binding_fingerprint(
        found,
        wanted.agreed.is_some(),
        wanted.yes,
    ))
}

/// A plan that the user has seen is executed as it was shown, or not at all. `--yes` without a
/// saved plan accepts any plan, because the world can change at any time: after a crash, for
/// example, machines still finish their work.
fn binding_fingerprint(found: u64, saved: bool, yes: bool) -> Option<u64> {
    (saved || !yes).then_some(found)
}

/// Shows the plan and its problems. After an error the command ends.
async fn show_plan(
    wanted: &ApplyRequest<'_>,
    world: &LiveWorld,
    engine: &Engine,
    preview: &Preview,
) -> Result<(), Exit> {
    let unknown = adopt::unknown_clusters(world, engine.observation()).await;
    if !unknown.is_empty() {
        world::print_problems(&unknown);
        return Err(Exit::Failed);
    }
    plan::refuse_fixed_settings(preview)?;
    if !wanted.json {
        let observed = engine.observation().expect("it has observed");
        let manifests = (&world.manifest, &world.former[..]);
        let text = plan::plan_text(manifests, preview.plan.clone(), observed);
        terminal::eprint(&text);
    }
    if !preview.problems.is_empty() {
        let list: Vec<_> = preview.problems.iter().map(ToString::to_string).collect();
        return Err(refuse(&format!(
            "the plan failed its independent check: {}",
            list.join("; ")
        )));
    }
    let mut problems = preflight(world, engine, preview).await;
    problems.extend(files::missing_files(&wanted.manifest, &preview.plan).await);
    if !problems.is_empty() {
        world::print_problems(&problems);
        return Err(Exit::Failed);
    }
    Ok(())
}

/// Problems that can be found before the first change.
async fn preflight(world: &LiveWorld, engine: &Engine, preview: &Preview) -> Vec<PreflightProblem> {
    let created = preview.plan.steps.iter();
    let created = created.filter(|step| step.verb == Verb::Create && step.kind.at_provider());
    let created: Vec<Arc<Resource>> = created.filter_map(|step| step.desired.clone()).collect();
    let mut problems = Vec::new();
    for (name, adapter) in &world.adapters {
        let here = created
            .iter()
            .filter(|resource| *resource.provider == **name);
        let here: Vec<_> = here.cloned().collect();
        if !here.is_empty() {
            problems.extend(ask_again::preflight(&**adapter, &here).await);
        } else if let Some((fault, wanted)) = engine.unreachable_provider(name, preview) {
            let found = adapter.preflight(&wanted).await;
            problems.extend(if found.is_empty() {
                vec![PreflightProblem {
                    what: format!("provider {name}: {fault}"),
                    fix: "make sure that it can be reached from here, and run the command again"
                        .to_owned(),
                }]
            } else {
                found
            });
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::binding_fingerprint;

    #[test]
    fn only_a_confirmed_plan_is_binding() {
        assert_eq!(
            binding_fingerprint(7, false, false),
            Some(7),
            "the user confirmed it"
        );
        assert_eq!(binding_fingerprint(7, true, true), Some(7), "it was saved");
        assert_eq!(
            binding_fingerprint(7, false, true),
            None,
            "`--yes` accepts any plan"
        );
    }
}
