//! What follows a plan: another round, a pause, or the end.

use super::{Engine, EnginePhase, Mode};
use crate::journal::JournalEntry;
use crate::plan::{BlockCause, Plan};
use crate::seam::{Effect, EngineExit, Notice};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;
use std::collections::BTreeMap;

/// After so many rounds that leave something undone, an apply ends.
pub(super) const ROUNDS_MAX: u32 = 4;

impl Engine {
    /// The executor has carried out as much of the plan as it could.
    pub(super) fn plan_ended(&mut self, now: Time, out: &mut Vec<Effect>) {
        let EnginePhase::Changing(executor) = &self.phase else {
            panic!("a plan was under way")
        };
        self.next_call = executor.next_call();
        let plan = executor.plan().fingerprint();
        let summary = executor.finished().expect("it has ended");
        let (complete, cancelled) = (summary.complete(), summary.cancelled);
        self.undone = summary.failed.clone();
        if cancelled || self.cancelled {
            return self.finish(EngineExit::Cancelled, out);
        }
        self.silent
            .plan_ended(now, executor.plan(), summary, &self.task);
        self.scaling.plan_ended(now, summary);
        // A denied update of a firewall's tags must not stop an update of its rules.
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
        // The next plan leaves failed add-ons out, so they do not use up the rounds of other changes.
        let failed_addons = self.addons.plan_ended(now, executor.plan(), summary);
        if summary.postponed || (failed_addons > 0 && failed_addons == summary.failed.len()) {
            (self.last_plan, self.rounds) = (None, 0);
            return self.observe(now, out);
        }
        if !complete {
            self.last_plan = None;
            // Further rounds would be denied, too, unless the autoscaler orders other machines instead.
            if self.undone.iter().all(|(_, error)| is_denial(error))
                && self.scaling.ordered().is_empty()
            {
                self.rounds = ROUNDS_MAX;
            }
            return self.next_round(now, out);
        }
        let before = self.last_plan.filter(|(last, _)| *last == plan);
        let times = before.map_or(1, |(_, times)| times + 1);
        self.last_plan = Some((plan, times));
        if times > ROUNDS_MAX {
            let why = format!(
                "every step succeeded {times} times, and the observation still shows no change"
            );
            self.rounds = ROUNDS_MAX;
            return self.fail_round("observe the changes", &why, now, out);
        }
        self.rounds = 0;
        if times > 1 {
            // Lists may be late, and still show what was there before these steps.
            return self.rest(now + self.task.limits.longest_settle(), out);
        }
        self.observe(now, out);
    }

    /// The plan is empty. Resources that it holds are left undone; without any, this is
    /// convergence.
    pub(super) fn nothing_to_do(&mut self, now: Time, plan: &Plan, out: &mut Vec<Effect>) {
        if plan
            .held
            .iter()
            .all(|it| it.resource.addon_name().is_some())
        {
            self.surged.clear();
            let cluster = self.observation.iter().filter_map(|it| it.cluster());
            let mut previews = cluster.flat_map(|it| it.addons.previews.values());
            let is_refused = previews.any(|it| it.refusal.is_some());
            if is_refused || !self.addons.failed(now, self.task.mode).is_empty() {
                // Further rounds of a command would not try them again.
                self.rounds = ROUNDS_MAX;
            }
        }
        if !plan.held.is_empty() {
            self.report_blocked_resources(plan);
            return self.next_round(now, out);
        }
        self.undone.clear();
        out.push(Effect::Notify(Notice::Converged));
        self.rounds = 0;
        self.last_plan = None;
        if self.task.mode == Mode::Destroy {
            self.record(JournalEntry::Destroyed, out);
        }
        match self.task.mode {
            Mode::Apply | Mode::Destroy | Mode::Observe => self.finish(EngineExit::Converged, out),
            Mode::Keep { interval } => self.rest(now + interval, out),
        }
    }

    /// Reports the blocked resources as undone. A provider whose list a policy denies stands for all resources that are
    /// blocked for that reason. A command does not ask it again.
    fn report_blocked_resources(&mut self, plan: &Plan) {
        let observed = self.observation.iter();
        let errors = observed.flat_map(Observation::unreachable_providers);
        let denied: BTreeMap<_, _> = errors.filter(|(_, error)| is_denial(error)).collect();
        self.undone.clear();
        for blocked in &plan.held {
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
            self.rounds = ROUNDS_MAX;
        }
    }

    /// Ends this round with one problem that concerns the whole plan.
    pub(super) fn fail_round(&mut self, what: &str, why: &str, now: Time, out: &mut Vec<Effect>) {
        self.undone = vec![(what.to_owned(), ApiError::new(ErrorClass::Invalid, why))];
        self.next_round(now, out);
    }

    /// Something is left undone: plans another round after a while, or ends.
    pub(super) fn next_round(&mut self, now: Time, out: &mut Vec<Effect>) {
        // The time that a machine needs to boot is no failed attempt.
        self.rounds += u32::from(!self.silent.any_boots(now));
        match self.task.mode {
            Mode::Apply | Mode::Destroy if self.rounds >= ROUNDS_MAX => {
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
