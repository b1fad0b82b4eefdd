//! Stops a round from changing anything when a user may have made a mistake: the state is not the cluster's, the plan
//! is not the approved one, the manifest pauses the service (`quorate run`), or the plan has removals.
//!
//! The whole plan waits, not only its removals, so that reverting the change costs nothing.

use super::removals::list_resources;
use super::rounds::ROUNDS_MAX;
use super::{Engine, Mode, Removals};
use crate::journal::JournalEntry;
use crate::plan::Plan;
use crate::seam::{Effect, EngineExit, Notice, WaitReason};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;

impl Engine {
    /// Compares the plan with the approved one, and applies the safeguards. Returns false if that has ended the round.
    pub(super) fn may_plan(
        &mut self,
        now: Time,
        observed: &Observation,
        out: &mut Vec<Effect>,
    ) -> bool {
        if self.task.approved.is_none() && self.task.safeguards.is_none() {
            return true;
        }
        if self.stops_for_other_state(now, out) {
            return false;
        }
        let dry_run = self.plan_dry_run(now, self.task.mode, &mut observed.clone());
        // If the dry run fails, the real planning fails too, and reports the error.
        let Ok((candidate, removals)) = dry_run else {
            return true;
        };
        let found = candidate.plan.fingerprint();
        if let Some(shown) = self.task.approved.filter(|shown| *shown != found) {
            // The plan also differs while a provider is unreachable, even if nothing has changed.
            let unreachable = observed.providers.values().any(Result::is_err);
            if unreachable && self.failed_rounds + 1 < ROUNDS_MAX {
                self.next_round(now, out);
            } else {
                self.finish(EngineExit::Stale { shown, found }, out);
            }
            return false;
        }
        let is_approved = self.task.approved.take().is_some();
        self.record_vanished(observed, out);
        !self.awaits_approval(now, &candidate.plan, removals, is_approved, out)
    }

    /// Ends the round and returns true if machines were changed by an orchestrator with a different Quorate state.
    fn stops_for_other_state(&mut self, now: Time, out: &mut Vec<Effect>) -> bool {
        let Some(mismatch) = self.mismatches.iter().find(|it| it.is_other_state()) else {
            return false;
        };
        let why = format!("{mismatch}; {}", mismatch.fix());
        self.defer_plan(now, WaitReason::OtherState, why, out);
        true
    }

    /// Ends the round and returns true if the plan has to wait. Otherwise its removals are allowed from now on, also
    /// for the plans that continue it. `is_approved` means that a user has reviewed this plan.
    fn awaits_approval(
        &mut self,
        now: Time,
        plan: &Plan,
        mut removals: Removals,
        is_approved: bool,
        out: &mut Vec<Effect>,
    ) -> bool {
        if self.task.safeguards.is_none() {
            return false;
        }
        let protection = self.protection();
        if protection != self.journal.protection {
            self.record(JournalEntry::ProtectionChanged { protection }, out);
        }
        removals.is_confirmed |= is_approved;
        let announced = self.announced_removals.take();
        let wait = self.wait_if_paused(plan, &removals);
        let wait = wait
            .or_else(|| self.wait_if_unconfirmed(&removals))
            .or_else(|| {
                let earlier = announced.filter(|(earlier, _)| removals.new.is_subset(earlier));
                self.wait_for_notice(now, &removals, earlier.map_or(now, |(_, since)| since))
            });
        let mut resources = removals.allowed;
        if wait.is_none() {
            resources.extend(removals.new);
        }
        if resources != self.journal.allowed_removals {
            self.record(JournalEntry::RemovalsAllowed { resources }, out);
        }
        let Some((cause, why)) = wait else {
            return false;
        };
        self.defer_plan(now, cause, why, out);
        true
    }

    fn is_service(&self) -> bool {
        matches!(self.task.mode, Mode::Keep { .. })
    }

    fn wait_if_paused(&self, plan: &Plan, removals: &Removals) -> Option<(WaitReason, String)> {
        let has_work = !plan.is_empty() || !removals.new.is_empty();
        (self.is_service() && self.task.manifest.spec.paused && has_work).then(|| {
            let steps = plan.steps.len();
            let why = format!("a plan of {steps} steps is waiting, because `spec.paused` is set");
            (WaitReason::Pause, why)
        })
    }

    fn wait_if_unconfirmed(&self, removals: &Removals) -> Option<(WaitReason, String)> {
        let (summary, code) = (removals.unconfirmed()?, removals.code);
        let why = if self.is_service() {
            format!(
                "{summary}: nothing is changed or repaired until you {}",
                removals.fix_in_manifest()
            )
        } else {
            format!("{summary}: confirm it in a terminal, or with `--confirm {code:016x}`")
        };
        Some((WaitReason::Confirmation, why))
    }

    /// Makes `quorate run` wait until the notice period is over. `since` is when these removals were first announced.
    fn wait_for_notice(
        &mut self,
        now: Time,
        removals: &Removals,
        since: Time,
    ) -> Option<(WaitReason, String)> {
        let remaining = self.task.safeguards.as_ref()?.notice - now.since(since);
        let is_exempt = !self.is_service() || removals.is_confirmed || removals.new.is_empty();
        if is_exempt || remaining == Span::ZERO {
            return None;
        }
        self.announced_removals = Some((removals.new.clone(), since));
        let why = format!(
            "the plan removes {}: if that is a mistake, revert the change; to start immediately, \
             set `confirm: \"{:016x}\"` in `spec`",
            list_resources(&removals.new),
            removals.code
        );
        Some((WaitReason::Notice(remaining), why))
    }

    /// Ends the round without executing the plan: `quorate run` observes again later, and other commands exit.
    fn defer_plan(&mut self, now: Time, cause: WaitReason, why: String, out: &mut Vec<Effect>) {
        let Mode::Keep { interval } = self.task.mode else {
            let undone = ("the plan".to_owned(), ApiError::new(ErrorClass::Busy, why));
            return self.finish(EngineExit::Incomplete(vec![undone]), out);
        };
        out.push(Effect::Notify(Notice::AwaitingApproval { cause, why }));
        let delay = match cause {
            WaitReason::Notice(left) => interval.min(left),
            WaitReason::OtherState | WaitReason::Pause | WaitReason::Confirmation => interval,
        };
        self.rest(now + delay, out);
    }
}
