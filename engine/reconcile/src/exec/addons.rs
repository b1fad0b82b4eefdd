//! Waiting for an add-on. Nothing is repaired or scaled while a plan runs, and the add-on's pods may need a repair or a
//! scale-up. So a step waits only briefly, and the next plan continues the wait.

use super::stage::StepRequest;
use super::{EventContext, Executor};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};

/// How long one plan of `quorate apply` waits for an add-on.
const COMMAND_WAIT: Span = Span::from_secs(60);

/// How long one plan of `quorate run` waits for an add-on.
const SERVICE_WAIT: Span = Span::from_secs(15);

impl Executor {
    /// Retries, postpones or fails an add-on's step, depending on the class of the error.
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
        // All add-ons of a plan share one time limit. Otherwise their waits would add up.
        let steps = self.steps.iter().zip(&self.plan.steps);
        let addons = steps.filter(|(_, planned)| planned.resource.addon_name().is_some());
        let started = addons.filter_map(|(state, _)| state.started_at).min();
        let waited = context.now.since(started.unwrap_or(context.now));
        let limit = if self.yields_to_repairs {
            SERVICE_WAIT
        } else {
            COMMAND_WAIT
        };
        self.report_wait(step, error.clone(), context);
        if waited < limit {
            let delay = self.early_poll_delay(waited);
            return self.wait(step, StepRequest::Act, delay, context);
        }
        let title = self.planned(step).title();
        self.summary.unready.push((title, error));
        self.postpone(step, context);
    }
}
