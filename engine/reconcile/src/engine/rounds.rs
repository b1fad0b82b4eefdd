//! Decides what follows a plan: another round, a pause, or the exit.

use super::{Engine, EnginePhase, Mode};
use crate::journal::JournalEntry;
use crate::plan::{BlockCause, Plan};
use crate::seam::{Effect, EngineExit, Notice};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;
use std::collections::BTreeMap;

/// An apply gives up after this many rounds that leave work undone.
pub(super) const ROUNDS_MAX: u32 = 4;

impl Engine {
    /// Runs when the executor has executed as much of the plan as it could.
    pub(super) fn plan_ended(&mut self, now: Time, out: &mut Vec<Effect>) {
        let EnginePhase::Changing(executor) = &self.phase else {
            panic!("a plan was under way")
        };
        self.next_call = executor.next_call();
        let fingerprint = executor.plan().fingerprint();
        let summary = executor.finished().expect("it has ended");
        let (complete, cancelled) = (summary.is_complete(), summary.cancelled);
        self.undone = summary.failed.clone();
        if cancelled || self.cancelled {
            return self.finish(EngineExit::Cancelled, out);
        }
        self.unreachable
            .plan_ended(now, executor.plan(), summary, &self.task);
        self.scaling.plan_ended(now, summary);
        // Denials of tag updates are not recorded. They would also stop an update of the same firewall's rules.
        if !(self.tags).plan_ended(now, executor.plan(), summary, self.task.mode) {
            self.denials.plan_ended(now, executor.plan(), summary);
        }
        let steps = executor.plan().steps.iter();
        for step in steps.filter(|step| step.resource.is_kubelet_certificate()) {
            if summary.failed.iter().any(|(it, _)| *it == step.title()) {
                self.failed_renewals
                    .insert(step.resource.clone(), self.journal.runs);
            } else if complete {
                self.failed_renewals.remove(&step.resource);
            }
        }
        // The next plan omits failed add-ons, so that they do not use up the rounds of other changes.
        let failed_addons = self.addons.plan_ended(now, executor.plan(), summary);
        if summary.postponed || (failed_addons > 0 && failed_addons == summary.failed.len()) {
            (self.last_plan, self.failed_rounds) = (None, 0);
            return self.observe(now, out);
        }
        if !complete {
            self.last_plan = None;
            // Further rounds would be denied by policy, too, unless the autoscaler orders other machines instead.
            if self.undone.iter().all(|(_, error)| is_denial(error))
                && self.scaling.ordered().is_empty()
            {
                self.failed_rounds = ROUNDS_MAX;
            }
            return self.next_round(now, out);
        }
        let same_plan = self.last_plan.filter(|(last, _)| *last == fingerprint);
        let times = same_plan.map_or(1, |(_, times)| times + 1);
        self.last_plan = Some((fingerprint, times));
        if times > ROUNDS_MAX {
            let why = format!(
                "every step succeeded {times} times, and the observation still shows no change"
            );
            self.failed_rounds = ROUNDS_MAX;
            return self.fail_round("observe the changes", &why, now, out);
        }
        self.failed_rounds = 0;
        if times > 1 {
            // The providers' lists may lag, and still show the state before these steps.
            return self.rest(now + self.task.limits.longest_settle(), out);
        }
        self.observe(now, out);
    }

    /// Handles a plan without steps. Its blocked resources count as undone; if it has none, the cluster has converged.
    pub(super) fn handle_empty_plan(&mut self, now: Time, plan: &Plan, out: &mut Vec<Effect>) {
        if plan
            .blocked
            .iter()
            .all(|it| it.resource.addon_name().is_some())
        {
            self.surge_counts.clear();
            let cluster = self.observation.iter().filter_map(|it| it.cluster());
            let mut previews = cluster.flat_map(|it| it.addons.previews.values());
            let is_refused = previews.any(|it| it.refusal.is_some());
            if is_refused || !self.addons.failed(now, self.task.mode).is_empty() {
                // Further rounds of `apply` would not retry these add-ons.
                self.failed_rounds = ROUNDS_MAX;
            }
        }
        if !plan.blocked.is_empty() {
            self.report_blocked_resources(plan);
            return self.next_round(now, out);
        }
        self.undone.clear();
        out.push(Effect::Notify(Notice::Converged));
        self.failed_rounds = 0;
        self.last_plan = None;
        if self.task.mode == Mode::Destroy {
            self.record(JournalEntry::Destroyed, out);
        }
        match self.task.mode {
            Mode::Apply | Mode::Destroy | Mode::Observe => self.finish(EngineExit::Converged, out),
            Mode::Keep { interval } => self.rest(now + interval, out),
        }
    }

    /// Reports the blocked resources as undone. If a policy denies a provider's list, the provider is reported in place
    /// of all resources that are blocked for that reason, and only `quorate run` queries it again.
    fn report_blocked_resources(&mut self, plan: &Plan) {
        let observed = self.observation.iter();
        let errors = observed.flat_map(Observation::unreachable_providers);
        let denied: BTreeMap<_, _> = errors.filter(|(_, error)| is_denial(error)).collect();
        self.undone.clear();
        for blocked in &plan.blocked {
            if let BlockCause::UnreachableProvider(provider) = &blocked.cause
                && denied.contains_key(provider.as_str())
            {
                continue;
            }
            let error = ApiError::new(ErrorClass::Busy, &*blocked.reason);
            self.undone.push((blocked.resource.to_string(), error));
        }
        for (provider, error) in denied {
            self.undone
                .push((format!("provider.{provider}"), error.clone()));
            self.failed_rounds = ROUNDS_MAX;
        }
    }

    /// Ends this round with one problem that concerns the whole plan.
    pub(super) fn fail_round(&mut self, action: &str, why: &str, now: Time, out: &mut Vec<Effect>) {
        self.undone = vec![(action.to_owned(), ApiError::new(ErrorClass::Invalid, why))];
        self.next_round(now, out);
    }

    /// Called when work is left undone. Schedules another round after a delay, or exits.
    pub(super) fn next_round(&mut self, now: Time, out: &mut Vec<Effect>) {
        // Waiting for a machine to boot does not count as a failed attempt.
        self.failed_rounds += u32::from(!self.unreachable.is_any_booting(now));
        match self.task.mode {
            Mode::Apply | Mode::Destroy if self.failed_rounds >= ROUNDS_MAX => {
                let undone = std::mem::take(&mut self.undone);
                self.finish(EngineExit::Incomplete(undone), out);
            }
            Mode::Apply | Mode::Destroy => self.rest(now + Span::from_secs(30), out),
            Mode::Observe => panic!("an observation leaves nothing undone"),
            Mode::Keep { interval } => self.rest(now + interval, out),
        }
    }
}

fn is_denial(error: &ApiError) -> bool {
    error.class == ErrorClass::Policy
}
