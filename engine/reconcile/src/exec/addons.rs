//! Waiting for an add-on. Nothing is repaired or scaled while a plan runs, and the pods of the add-on may be waiting
//! for just that. So a step waits only briefly, and leaves the rest to the next plan.

use super::stage::StepRequest;
use super::{EventContext, Executor};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};

/// How long one plan of a command waits for an add-on.
const WAIT_OF_COMMAND: Span = Span::from_secs(60);

/// The same for a service.
const WAIT_OF_SERVICE: Span = Span::from_secs(15);

impl Executor {
    /// Repeats the call for an add-on, postpones it, or fails, by the class of the error.
    pub(super) fn addon_failed(
        &mut self,
        step: u32,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        use ErrorClass::{Busy, Retryable, Unknown};
        if !matches!(error.class, Busy | Retryable | Unknown) {
            return self.fail(step, error, context);
        }
        // All add-ons of a plan share the time, or a long list of them would add up.
        let steps = self.steps.iter().zip(&self.plan.steps);
        let addons = steps.filter(|(_, planned)| planned.resource.addon_name().is_some());
        let begun = addons.filter_map(|(state, _)| state.begun).min();
        let waited = context.now.since(begun.unwrap_or(context.now));
        let limit = if self.yields_to_repairs {
            WAIT_OF_SERVICE
        } else {
            WAIT_OF_COMMAND
        };
        self.note_wait(step, error.clone(), context);
        if waited < limit {
            let delay = self.early_poll_delay(waited);
            return self.wait(step, StepRequest::Act, delay, context);
        }
        let title = self.planned(step).title();
        self.summary.unready.push((title, error));
        self.postpone(step, context);
    }
}
