//! Waiting and retrying after an error.
//!
//! This module decides how long to wait. The modules `response` and `confirm` decide what an error means.

use super::stage::StepRequest;
use super::{EventContext, Executor};
use crate::plan::Step;
use crate::seam::Notice;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError, CallResult, ErrorClass, MachineState, Reply, Verb};
use quorate_model::random::mix;
use quorate_model::resource::Kind;

/// How long a cluster step keeps retrying after an earlier one has timed out. Such steps run in sequence and mostly
/// wait for the same cause, which only the next plan can repair.
const STALE_TIMEOUT: Span = Span::from_secs(60);

impl Executor {
    /// Retries with exponential back-off and full jitter, up to the attempt limit. A response with a retry delay does
    /// not count as a failure, because other programs share the rate limit.
    pub(super) fn retry(
        &mut self,
        step: u32,
        request: StepRequest,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        let retry_after = error.retry_after.filter(|after| *after > Span::ZERO);
        if let (ErrorClass::Retryable, Some(after)) = (error.class, retry_after) {
            // Add jitter, because other clients are waiting for the same moment.
            let jitter = self.random_delay(step, Span::ZERO, after.min(self.limits.poll));
            return self.wait_after_error(step, request, after + jitter, error, context);
        }
        let failures = self.steps[step as usize].failures;
        if let Some(error) = self.count_failure(step, error, context) {
            let doubled = self.limits.backoff_base.times(1 << failures.min(32));
            let max = doubled.min(self.limits.backoff_cap);
            let delay = self.random_delay(step, Span::ZERO, max);
            self.wait_after_error(step, request, delay, error, context);
        }
    }

    /// Counts a failure. Fails the step if that was its last allowed attempt, and otherwise returns the error.
    pub(super) fn count_failure(
        &mut self,
        step: u32,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) -> Option<ApiError> {
        let state = &mut self.steps[step as usize];
        state.failures += 1;
        if state.failures < self.limits.attempts {
            return Some(error);
        }
        let detail = match state.failures {
            1 => error.detail,
            failures => format!("gave up after {failures} attempts: {}", error.detail),
        };
        self.fail(step, ApiError::new(error.class, detail), context);
        None
    }

    pub(super) fn poll(
        &mut self,
        step: u32,
        request: StepRequest,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        self.wait_after_error(step, request, self.limits.poll, error, context);
    }

    /// Waits, and reports the error if it differs from the previous one.
    pub(super) fn wait_after_error(
        &mut self,
        step: u32,
        request: StepRequest,
        delay: Span,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        if self.is_wait_futile(step, context.now) {
            let detail = format!("postponed to the next plan: {}", error.detail);
            return self.fail(step, ApiError::new(error.class, detail), context);
        }
        let delay = delay.max(error.retry_after.unwrap_or_default());
        let state = &mut self.steps[step as usize];
        let is_same = |last: &ApiError| last.class == error.class && last.detail == error.detail;
        if !state.last_error.as_ref().is_some_and(is_same) && !self.cancelled {
            context.notify(Notice::Retrying {
                step: self.plan.steps[step as usize].title(),
                index: step,
                error: error.clone(),
                after: delay,
            });
        }
        state.last_error = Some(error);
        self.wait(step, request, delay, context);
    }

    /// Stores what a step is waiting for, and reports it if it has changed.
    pub(super) fn report_wait(
        &mut self,
        step: u32,
        cause: ApiError,
        context: &mut EventContext<'_>,
    ) {
        let state = &mut self.steps[step as usize];
        let has_changed =
            (state.last_error.as_ref()).is_none_or(|last| last.detail != cause.detail);
        if has_changed && !self.cancelled {
            context.notify(Notice::Waiting {
                step: self.plan.steps[step as usize].title(),
                index: step,
                reason: cause.detail.clone(),
            });
        }
        state.last_error = Some(cause);
    }

    fn is_wait_futile(&self, step: u32, now: Time) -> bool {
        let times = self.stale_since.zip(self.steps[step as usize].started_at);
        self.planned(step).adapter == AdapterId::Cluster
            && times.is_some_and(|(stale, started)| {
                started >= stale && now.since(started) >= STALE_TIMEOUT
            })
    }

    /// A random delay from the step's own random stream.
    pub(super) fn random_delay(&mut self, step: u32, low: Span, high: Span) -> Span {
        let (seed, run) = (self.seed, self.run);
        let planned = &self.plan.steps[step as usize];
        let entity = mix(planned.resource.stable_hash() ^ u64::from(run));
        let jitter = &mut self.steps[step as usize].jitter;
        jitter
            .get_or_insert_with(|| seed.stream_of(entity, &planned.verb.to_string()))
            .between(low, high)
    }

    /// How long the step has been trying to reach a new machine that may still be booting. `None` for all other steps.
    pub(super) fn booting_for(&self, step: u32, now: Time) -> Option<Span> {
        let planned = self.planned(step);
        let prepares = (planned.verb, planned.kind) == (Verb::Create, Kind::Host);
        let elapsed = now.since(self.steps[step as usize].started_at.unwrap_or(now));
        (prepares && elapsed < self.limits.boot).then_some(elapsed)
    }

    /// Returns the delay until the next poll: a quarter of the time waited so far, up to the normal poll interval, so
    /// that an early success is noticed early.
    pub(super) fn early_poll_delay(&self, waited: Span) -> Span {
        let max = self.limits.poll;
        Span(waited.0 / 4).max(Span::from_secs(1)).min(max)
    }

    /// Retries a call to a booting machine. Containers start in a second, and cloud machines in a minute. Once the
    /// delay has reached the normal poll interval, the provider is queried between attempts for whether the machine is
    /// still running.
    pub(super) fn retry_boot(
        &mut self,
        step: u32,
        request: StepRequest,
        waited: Span,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        let delay = self.early_poll_delay(waited);
        let created_here = self.creating_step(self.planned(step)).is_some();
        let next = if created_here && delay == self.limits.poll {
            StepRequest::CheckMachine
        } else {
            request
        };
        self.wait_after_error(step, next, delay, error, context);
    }

    /// Handles the provider's response about an unreachable machine. The step fails only if the machine is off or gone.
    /// If the provider's response is inconclusive, the step tries again.
    pub(super) fn machine_checked(
        &mut self,
        step: u32,
        outcome: CallResult,
        context: &mut EventContext<'_>,
    ) {
        let lost = match outcome {
            Ok(Reply::Exists(resource)) => match resource.state {
                MachineState::Building | MachineState::Running => None,
                MachineState::Stopped | MachineState::Error => Some("stopped"),
            },
            Ok(Reply::Absent) => Some("disappeared"),
            Ok(_) | Err(_) => None,
        };
        let Some(verb) = lost else {
            return self.queue(step, StepRequest::Act, context);
        };
        let last = self.steps[step as usize].last_error.take();
        let last = last.map_or_else(String::new, |last| format!(": {}", last.detail));
        let detail = format!("the machine {verb} before it finished booting{last}");
        self.fail(step, ApiError::new(ErrorClass::Retryable, detail), context);
    }

    /// The step of this plan that creates the machine which `step` prepares.
    pub(super) fn creating_step(&self, step: &Step) -> Option<u32> {
        let is_machine = |dep: &&u32| self.planned(**dep).kind == Kind::Machine;
        step.after.iter().find(is_machine).copied()
    }
}
