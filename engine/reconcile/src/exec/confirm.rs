//! The queries around a step's own call: whether the guards allow it now, and whether a resource was created.
//!
//! The result of a call is written to the journal only when that result is certain.

use super::stage::{StepRequest, Uncertainty};
use super::{EventContext, Executor};
use crate::journal::JournalEntry;
use crate::quorum::{MemberChange, allow_change};
use crate::seam::Notice;
use quorate_model::call::{ApiError, ClusterView, ErrorClass, ProviderResource};
use std::sync::Arc;

impl Executor {
    /// Consults the guards, using a fresh view of the etcd members and volume replicas.
    pub(super) fn consult_guards(
        &mut self,
        step: u32,
        view: &ClusterView,
        context: &mut EventContext<'_>,
    ) {
        let plan = Arc::clone(&self.plan);
        let change = plan.steps[step as usize].change.as_ref();
        if change.is_some_and(|change| change.is_applied(&view.members)) {
            return self.confirm_done(step, context);
        }
        // If the unhealthy member that this step removes has recovered, the quorum may need it after the next failure.
        // So postpone the step: a new plan lets the member's replacement join first.
        let lowers_tolerance = change.is_some_and(|change| change.lowers_tolerance(&view.members));
        if lowers_tolerance && plan.removes_unhealthy_voter(step as usize) {
            return self.postpone(step, context);
        }
        if self.data_guard_allows(step, view, context)
            && change.is_none_or(|change| self.quorum_allows(step, change, view, context))
        {
            self.record_disruption(step);
            self.steps[step as usize].allowed_at = context.now;
            self.queue(step, StepRequest::Act, context);
        }
    }

    /// Consults the quorum guard. If it refuses, the step waits and tries again.
    fn quorum_allows(
        &mut self,
        step: u32,
        change: &MemberChange,
        view: &ClusterView,
        context: &mut EventContext<'_>,
    ) -> bool {
        let planned = self.planned(step);
        let rules = self.limits.guard;
        match allow_change(change, &view.members, rules.version, &rules.policy) {
            Ok(allowed) => {
                if let Some(refusal) = allowed.forced {
                    context.notify(Notice::Forced {
                        step: planned.title(),
                        refusal: refusal.to_string(),
                    });
                }
                true
            }
            Err(refusal) => {
                // A new member counts as connected only after five seconds, so check again soon.
                let started = self.steps[step as usize].started_at.unwrap_or(context.now);
                let delay = self.early_poll_delay(context.now.since(started));
                let error = ApiError::new(ErrorClass::Refused, refusal.to_string());
                self.wait_after_error(step, StepRequest::ReadCluster, delay, error, context);
                false
            }
        }
    }

    /// Handles the response that a resource with the desired name exists.
    pub(super) fn resource_found(
        &mut self,
        step: u32,
        uncertainty: Uncertainty,
        found: &ProviderResource,
        context: &mut EventContext<'_>,
    ) {
        if found.id == self.planned(step).resource {
            self.addresses.learn(found);
            self.confirm_done(step, context);
        } else {
            let detail = format!(
                "{} has the same name, but does not belong to this cluster",
                found.provider_id
            );
            self.fail_as_foreign(step, uncertainty, &detail, context);
        }
    }

    /// Handles the response that no resource with this cluster's labels exists.
    pub(super) fn resource_missing(
        &mut self,
        step: u32,
        uncertainty: Uncertainty,
        context: &mut EventContext<'_>,
    ) {
        match uncertainty {
            Uncertainty::ResponseLost => self.queue(step, StepRequest::Act, context),
            Uncertainty::NameTaken => {
                let detail =
                    "a resource with this name exists, but does not have this cluster's labels";
                self.fail_as_foreign(step, uncertainty, detail, context);
            }
        }
    }

    /// Fails a step because a resource that does not belong to this cluster has the desired name.
    fn fail_as_foreign(
        &mut self,
        step: u32,
        uncertainty: Uncertainty,
        detail: &str,
        context: &mut EventContext<'_>,
    ) {
        let error = ApiError::new(ErrorClass::Exists, detail);
        if uncertainty == Uncertainty::NameTaken {
            self.record_result(step, Err(error.clone()), context);
        }
        self.fail(step, error, context);
    }

    /// Finishes a step whose desired state is already reached. If an earlier call reached it but got no response, the
    /// call's success is recorded in the journal.
    fn confirm_done(&mut self, step: u32, context: &mut EventContext<'_>) {
        let planned = self.planned(step);
        if context.journal.in_flight.get(&planned.resource) == Some(&planned.verb) {
            self.record_result(step, Ok(()), context);
        }
        self.succeed(step, context);
    }

    pub(super) fn record_result(
        &self,
        step: u32,
        outcome: Result<(), ApiError>,
        context: &mut EventContext<'_>,
    ) {
        let planned = self.planned(step);
        context.record(JournalEntry::Finished {
            run: self.run,
            step,
            resource: planned.resource.clone(),
            verb: planned.verb,
            outcome,
        });
    }
}
