//! Rounds in which the engine changes nothing, because a person may have slipped: the state is not the
//! cluster's, the plan is not the agreed one, the manifest pauses the service, or it has removals.
//!
//! The whole plan waits, not only its removals: then taking the change back costs nothing.

use super::removals::names;
use super::rounds::ROUNDS_MAX;
use super::{Engine, Mode, Removals};
use crate::journal::JournalEntry;
use crate::plan::Plan;
use crate::seam::{Effect, EngineExit, Notice, WaitReason};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;

impl Engine {
    /// Compares the plan with the agreed one, and asks the safeguards. If the answer is no, the round has
    /// ended.
    pub(super) fn may_plan(
        &mut self,
        now: Time,
        observed: &Observation,
        out: &mut Vec<Effect>,
    ) -> bool {
        if self.task.agreed.is_none() && self.task.safeguards.is_none() {
            return true;
        }
        if self.stops_for_other_state(now, out) {
            return false;
        }
        let trial = self.plan_on_copy(now, self.task.mode, &mut observed.clone());
        // The real plan reports the error.
        let Ok((planned, removals)) = trial else {
            return true;
        };
        let found = planned.plan.fingerprint();
        if let Some(shown) = self.task.agreed.filter(|shown| *shown != found) {
            // A plan also differs while a provider does not answer. Then nothing may have changed.
            let unreachable = observed.providers.values().any(Result::is_err);
            if unreachable && self.rounds + 1 < ROUNDS_MAX {
                self.next_round(now, out);
            } else {
                self.finish(EngineExit::Stale { shown, found }, out);
            }
            return false;
        }
        let is_agreed = self.task.agreed.take().is_some();
        self.record_vanished(observed, out);
        !self.withholds(now, &planned.plan, removals, is_agreed, out)
    }

    /// Ends the round if machines know another state.
    fn stops_for_other_state(&mut self, now: Time, out: &mut Vec<Effect>) -> bool {
        let Some(mismatch) = self.mismatches.iter().find(|it| it.is_other_state()) else {
            return false;
        };
        let why = format!("{mismatch}; {}", mismatch.fix());
        self.withhold(now, WaitReason::OtherState, why, out);
        true
    }

    /// Ends the round if the plan has to wait. Otherwise its removals are allowed from now on, also to the
    /// plans that continue it. `is_agreed`: a person has seen this plan.
    fn withholds(
        &mut self,
        now: Time,
        plan: &Plan,
        mut removals: Removals,
        is_agreed: bool,
        out: &mut Vec<Effect>,
    ) -> bool {
        if self.task.safeguards.is_none() {
            return false;
        }
        let protection = self.protection();
        if protection != self.journal.protection {
            self.record(JournalEntry::ProtectionChanged { protection }, out);
        }
        removals.is_confirmed |= is_agreed;
        let announced = self.announced.take();
        let waits = self.pause(plan, &removals);
        let waits = waits.or_else(|| self.confirmation(&removals)).or_else(|| {
            let known = announced.filter(|(known, _)| removals.new.is_subset(known));
            self.notice(now, &removals, known.map_or(now, |(_, since)| since))
        });
        let mut resources = removals.allowed;
        if waits.is_none() {
            resources.extend(removals.new);
        }
        if resources != self.journal.allowed_removals {
            self.record(JournalEntry::RemovalsAllowed { resources }, out);
        }
        let Some((cause, why)) = waits else {
            return false;
        };
        self.withhold(now, cause, why, out);
        true
    }

    fn is_service(&self) -> bool {
        matches!(self.task.mode, Mode::Keep { .. })
    }

    fn pause(&self, plan: &Plan, removals: &Removals) -> Option<(WaitReason, String)> {
        let has_work = !plan.is_empty() || !removals.new.is_empty();
        (self.is_service() && self.task.manifest.spec.paused && has_work).then(|| {
            let steps = plan.steps.len();
            let why = format!("a plan of {steps} steps is waiting, because `spec.paused` is set");
            (WaitReason::Pause, why)
        })
    }

    fn confirmation(&self, removals: &Removals) -> Option<(WaitReason, String)> {
        let (what, code) = (removals.unconfirmed()?, removals.code);
        let why = if self.is_service() {
            format!(
                "{what}: nothing is changed or repaired until you {}",
                removals.fix_in_manifest()
            )
        } else {
            format!("{what}: confirm it in a terminal, or with `--confirm {code:016x}`")
        };
        Some((WaitReason::Confirmation, why))
    }

    /// `since`: when these removals were first announced.
    fn notice(
        &mut self,
        now: Time,
        removals: &Removals,
        since: Time,
    ) -> Option<(WaitReason, String)> {
        let left = self.task.safeguards.as_ref()?.notice - now.since(since);
        let needs_none = !self.is_service() || removals.is_confirmed || removals.new.is_empty();
        if needs_none || left == Span::ZERO {
            return None;
        }
        self.announced = Some((removals.new.clone(), since));
        let why = format!(
            "the plan removes {}: if that is a mistake, revert the change; to start immediately, \
             set `confirm: \"{:016x}\"` in `spec`",
            names(&removals.new),
            removals.code
        );
        Some((WaitReason::Notice(left), why))
    }

    /// A service observes again later, and a command ends.
    fn withhold(&mut self, now: Time, cause: WaitReason, why: String, out: &mut Vec<Effect>) {
        let Mode::Keep { interval } = self.task.mode else {
            let undone = ("the plan".to_owned(), ApiError::new(ErrorClass::Busy, why));
            return self.finish(EngineExit::Incomplete(vec![undone]), out);
        };
        out.push(Effect::Notify(Notice::Withheld { cause, why }));
        let rest = match cause {
            WaitReason::Notice(left) => interval.min(left),
            WaitReason::OtherState | WaitReason::Pause | WaitReason::Confirmation => interval,
        };
        self.rest(now + rest, out);
    }
}
