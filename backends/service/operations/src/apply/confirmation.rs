//! The steps before the first change of `apply` and `destroy`: observe, show the plan, report problems and ask for
//! confirmation.

use super::{ApplyFrontend, ApplyOperation, stale_plan};
use crate::error::{OperationError, require_none};
use crate::unfinished::{self, WritableData};
use crate::world::{RealWorld, fixed_setting_problems};
use crate::{observe, preflight};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::text::plain;
use quorate_reconcile::engine::{Engine, Mode, Preview};

impl<F: ApplyFrontend> ApplyOperation<'_, F> {
    /// Observes, shows the plan and asks for confirmation. Returns the plan's fingerprint if no other plan may be
    /// executed. After an error the command exits, and nothing has been changed.
    pub(super) async fn confirm_plan(
        &self,
        world: &RealWorld,
        writable_data: Option<WritableData>,
    ) -> Result<Option<u64>, OperationError> {
        let engine = world.observe().await?;
        let preview = engine.preview(self.mode)?;
        self.show_plan(world, &engine, &preview).await?;
        let (current, saved) = (preview.plan.fingerprint(), self.options.saved_plan);
        if let Some(shown) = saved.filter(|shown| *shown != current) {
            return Err(OperationError::Problems(vec![stale_plan(shown, current)]));
        }
        if let Some(data) = writable_data {
            data.guard(&preview.removals, self.context.messages)?;
        }
        self.ask_if_needed(&engine, &preview).await?;
        let yes = self.options.yes;
        Ok(binding_fingerprint(current, saved.is_some(), yes))
    }

    /// Shows the plan and its problems. After an error the command exits.
    async fn show_plan(
        &self,
        world: &RealWorld,
        engine: &Engine,
        preview: &Preview,
    ) -> Result<(), OperationError> {
        let messages = self.context.messages;
        require_none(observe::contradictions(world, engine).await)?;
        if self.options.needs_logins {
            observe::require_logins(world, engine, messages)?;
        }
        let observed = engine.observation().expect("the world was observed");
        let command_line = |it: &str| self.frontend.command_line(it);
        let operations = unfinished::observed(observed, &self.context.manifest, &command_line);
        messages.write(&unfinished::render(&operations));
        require_none(fixed_setting_problems(&preview.refused))?;
        self.frontend.show_plan(world, &preview.plan, observed);
        if !preview.problems.is_empty() {
            let list: Vec<_> = preview.problems.iter().map(ToString::to_string).collect();
            return Err(OperationError::Failed(
                format!("the plan failed its independent check: {}", list.join("; ")).into(),
            ));
        }
        require_none(preflight::preflight(world, engine, preview, messages).await)
    }

    /// Asks the user for confirmation, unless nothing would change or `--yes` is given.
    async fn ask_if_needed(
        &self,
        engine: &Engine,
        preview: &Preview,
    ) -> Result<(), OperationError> {
        let messages = self.context.messages;
        let protected_removals = preview.removals.unconfirmed();
        if let Some(what) = &protected_removals {
            // CI jobs pass `--yes` and `--plan` for every plan, so neither shows that a person approved this one.
            if self.options.yes {
                let code = preview.removals.code;
                return Err(OperationError::Problems(vec![PreflightProblem {
                    what: what.clone(),
                    fix: format!("if you mean it, repeat the command with `--confirm {code:016x}`"),
                }]));
            }
            messages.write(&format!("\nwarning: {}\n", plain(what)));
        }
        let is_destroy = self.mode == Mode::Destroy;
        // Even if the plan is empty, `destroy` removes the cluster from the state.
        let forgets_cluster = is_destroy && !engine.journal_state().created.is_empty();
        let deletes_data = protected_removals.is_some() || is_destroy;
        let has_effect =
            !preview.plan.is_empty() || protected_removals.is_some() || forgets_cluster;
        if has_effect && !self.options.yes && !self.frontend.confirm(deletes_data).await {
            messages.write("Nothing was changed.\n");
            return Err(OperationError::Stopped);
        }
        Ok(())
    }
}

/// The fingerprint that the executed plan must have: a plan that the user has seen is executed as shown, or not at all.
/// `--yes` without a saved plan accepts any plan, because the world can change at any time: after a crash, for example,
/// machines continue the work that they have started.
fn binding_fingerprint(current: u64, has_saved_plan: bool, yes: bool) -> Option<u64> {
    (has_saved_plan || !yes).then_some(current)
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
