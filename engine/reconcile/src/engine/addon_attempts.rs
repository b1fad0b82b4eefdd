//! Add-ons that fail or do not become ready: when the engine gives up on them, and when it tries again.
//!
//! The attempts are not in the journal, so a new process tries every add-on immediately.

use super::Mode;
use crate::exec::PlanSummary;
use crate::plan::Plan;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ApiError;
use quorate_model::observation::{AddonFailure, Observation};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

/// How long later plans continue to wait for an add-on that sets no timeout.
const READY_TIMEOUT: Span = Span::from_secs(600);

/// `quorate run` retries a failed add-on after this time. Other commands never retry it.
const RETRY_AFTER: Span = Span::from_secs(300);

/// The add-ons whose last step did not succeed.
#[derive(Debug, Clone, Default)]
pub(super) struct AddonAttempts(BTreeMap<ResourceId, AddonAttempt>);

#[derive(Debug, Clone)]
struct AddonAttempt {
    /// The fingerprint of the spec that was tried.
    fingerprint: u64,
    /// When the first plan ended without the add-on being ready.
    since: Time,
    /// When the engine last gave up on the add-on, and why.
    given_up: Option<(Time, String)>,
}

impl AddonAttempts {
    /// Records the outcomes of a plan's add-on steps. Returns the number of steps that failed.
    pub(super) fn plan_ended(&mut self, now: Time, plan: &Plan, summary: &PlanSummary) -> usize {
        let mut failures = 0;
        for step in plan.steps.iter().filter(|step| step.kind == Kind::Addon) {
            let fingerprint = step.desired.as_ref().map_or(0, |it| it.spec.fingerprint());
            let earlier = self.0.remove(&step.resource);
            let earlier = earlier.filter(|it| it.fingerprint == fingerprint);
            let since = earlier.map_or(now, |it| it.since);
            let title = step.title();
            let reason = if let Some(error) = error_of(&summary.failed, &title) {
                failures += 1;
                Some(format!("the add-on has failed: {error}"))
            } else if let Some(cause) = error_of(&summary.unready, &title) {
                let timeout = step
                    .addon()
                    .and_then(|it| it.timeout)
                    .unwrap_or(READY_TIMEOUT);
                (now.since(since) >= timeout)
                    .then(|| format!("the add-on is not ready after {timeout}: {cause}"))
            } else {
                continue;
            };
            let attempt = AddonAttempt {
                fingerprint,
                since,
                given_up: reason.map(|reason| (now, reason)),
            };
            self.0.insert(step.resource.clone(), attempt);
        }
        failures
    }

    /// Forgets the add-ons that are observed to be ready, although no response reported it.
    pub(super) fn observe(&mut self, observed: &Observation) {
        self.0.retain(|id, attempt| {
            observed.addon(id).and_then(|it| it.fingerprint) != Some(attempt.fingerprint)
        });
    }

    /// The add-ons that the next plan blocks, unless their specs have changed.
    pub(super) fn failed(&self, now: Time, mode: Mode) -> BTreeMap<ResourceId, AddonFailure> {
        let failed = self.0.iter().filter_map(|(id, attempt)| {
            let (given_up_at, reason) = attempt.given_up.as_ref()?;
            let is_due =
                matches!(mode, Mode::Keep { .. }) && now.since(*given_up_at) >= RETRY_AFTER;
            let failure = AddonFailure {
                fingerprint: attempt.fingerprint,
                reason: reason.clone(),
            };
            (!is_due).then(|| (id.clone(), failure))
        });
        failed.collect()
    }
}

fn error_of<'a>(errors: &'a [(String, ApiError)], title: &str) -> Option<&'a str> {
    let (_, error) = errors.iter().find(|(step, _)| step == title)?;
    Some(&error.detail)
}
