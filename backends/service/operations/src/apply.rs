//! What happens before the first change: observe, show the plan, report problems and ask.

use super::{ApplyRequest, ask, preflight, refuse, summary};
use crate::exit::Exit;
use crate::live::observe;
use crate::live::world::{self, LiveWorld};
use crate::plan;
use crate::terminal;
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::text::plain;
use quorate_reconcile::engine::{Engine, Mode, Preview};

/// Observes, shows the plan and asks for confirmation. Returns the fingerprint of the plan if no
/// other plan may be executed. After an error the command ends, and nothing was changed.
pub(super) async fn confirm_plan(
    wanted: &ApplyRequest<'_>,
    world: &LiveWorld,
) -> Result<Option<u64>, Exit> {
    let engine = world.observe().await.map_err(|error| refuse(&error))?;
    let preview = engine.preview(wanted.mode);
    let preview = preview.map_err(|full| refuse(&full))?;
    show_plan(wanted, world, &engine, &preview).await?;
    let found = preview.plan.fingerprint();
    if let Some(shown) = wanted.agreed.filter(|shown| *shown != found) {
        return Err(summary::explain_stale_plan(shown, found));
    }
    ask_if_needed(wanted, &engine, &preview).await?;
    Ok(binding_fingerprint(
        found,
        wanted.agreed.is_some(),
        wanted.yes,
    ))
}

/// Asks the user, unless nothing is at stake or the command line has the answer.
async fn ask_if_needed(
    wanted: &ApplyRequest<'_>,
    engine: &Engine,
    preview: &Preview,
) -> Result<(), Exit> {
    let protected = preview.removals.unconfirmed();
    if let Some(what) = &protected {
        // Jobs give `--yes` and `--plan` for every plan, so neither is a person's word on this one.
        if wanted.yes {
            let code = preview.removals.code;
            world::print_problems(&[PreflightProblem {
                what: what.clone(),
                fix: format!("if you mean it, repeat the command with `--confirm {code:016x}`"),
            }]);
            return Err(Exit::Failed);
        }
        terminal::eprint(&format!("\nwarning: {}\n", plain(what)));
    }
    let destroys = wanted.mode == Mode::Destroy;
    // Even without a step, the state forgets the cluster.
    let forgets = destroys && !engine.journal_state().created.is_empty();
    let is_grave = protected.is_some() || destroys;
    let matters = !preview.plan.is_empty() || protected.is_some() || forgets;
    if matters && !wanted.yes && !ask::confirm(is_grave).await {
        terminal::eprint("Nothing was changed.\n");
        return Err(Exit::Stopped);
    }
    Ok(())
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
    let contradictions = observe::contradictions(world, engine).await;
    if !contradictions.is_empty() {
        world::print_problems(&contradictions);
        return Err(Exit::Failed);
    }
    if wanted.needs_logins {
        observe::require_logins(world, engine)?;
    }
    plan::refuse_fixed_settings(preview)?;
    if !wanted.json && wanted.undone.is_none() {
        let observed = engine.observation().expect("it has observed");
        let manifests = (&world.manifest, &world.former[..]);
        let text = plan::plan_text(manifests, preview.plan.clone(), observed, wanted.full);
        terminal::eprint(&text);
    }
    wanted.warnings.print();
    if !preview.problems.is_empty() {
        let list: Vec<_> = preview.problems.iter().map(ToString::to_string).collect();
        return Err(refuse(&format!(
            "the plan failed its independent check: {}",
            list.join("; ")
        )));
    }
    let problems = preflight(world, engine, preview).await;
    if !problems.is_empty() {
        world::print_problems(&problems);
        return Err(Exit::Failed);
    }
    Ok(())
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
