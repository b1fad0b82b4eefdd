//! Calls that a policy of the cloud account has denied, and that later plans do not repeat for a while.
//!
//! Denials are not in the journal, so a new process tries every call immediately.

use super::Mode;
use crate::exec::PlanSummary;
use crate::plan::{Plan, Step};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass, Verb};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;

/// After this time, `quorate run` repeats a denied call, because an administrator may have granted an exemption. Other
/// commands never repeat it.
pub(super) const RETRY_AFTER: Span = Span::from_secs(300);

/// A resource, a verb, and the fingerprint of the spec.
type Request = (ResourceId, Verb, Option<u64>);

#[derive(Debug, Clone, Default)]
pub(super) struct Denials {
    /// The denied requests, each with the time and the error of the denial.
    requests: BTreeMap<Request, (Time, ApiError)>,
    /// The steps of the current plan, by index, that fail without a call because they match a denied request.
    predicted: BTreeMap<u32, ApiError>,
}

impl Denials {
    /// Returns the steps of a new plan that would be denied again.
    pub(super) fn plan_started(
        &mut self,
        now: Time,
        plan: &Plan,
        mode: Mode,
    ) -> BTreeMap<u32, ApiError> {
        if matches!(mode, Mode::Keep { .. }) {
            self.requests
                .retain(|_, (at, _)| now.since(*at) < RETRY_AFTER);
        }
        self.predicted.clear();
        if self.requests.is_empty() {
            return BTreeMap::new();
        }
        let denial = |step: &Step| self.requests.get(&request(step)).map(|(_, error)| error);
        let creations = plan.steps.iter().filter(|step| step.verb == Verb::Create);
        let denied_creations: BTreeMap<_, _> = creations
            .filter_map(|step| Some((&step.resource, denial(step)?)))
            .collect();
        let predicted = (0_u32..).zip(&plan.steps).filter_map(|(index, step)| {
            // A repair does not remove a machine if the creation of its replacement would be denied.
            let create_error = denied_creations.get(&step.resource).copied();
            let error = denial(step).or(create_error.filter(|_| step.removes_machine()))?;
            Some((index, error.clone()))
        });
        self.predicted = predicted.collect();
        self.predicted.clone()
    }

    /// Records the calls of a plan that were denied.
    pub(super) fn plan_ended(&mut self, now: Time, plan: &Plan, summary: &PlanSummary) {
        let failed = summary.failed.iter();
        let denied: BTreeMap<_, _> = failed
            .filter(|(_, error)| error.class == ErrorClass::Policy)
            .map(|(title, error)| (title, error))
            .collect();
        if denied.is_empty() {
            return;
        }
        for (index, step) in (0_u32..).zip(&plan.steps) {
            if let Some(&error) = denied.get(&step.title())
                && !self.predicted.contains_key(&index)
                // Skip the wait for a deleted machine, which has the same title as the wait for its replacement.
                && (step.verb.mutates() || step.desired.is_some())
            {
                self.requests.insert(request(step), (now, error.clone()));
            }
        }
    }
}

/// Returns the request that a step makes. The wait for a new machine counts as its creation, because a provider can
/// accept the creation and then deny the machine while it starts.
fn request(step: &Step) -> Request {
    let fingerprint = step.desired.as_ref().map(|it| it.spec.fingerprint());
    let verb = if step.verb == Verb::Await && fingerprint.is_some() {
        Verb::Create
    } else {
        step.verb
    };
    (step.resource.clone(), verb, fingerprint)
}
