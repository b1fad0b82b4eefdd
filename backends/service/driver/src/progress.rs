//! The progress of a plan: the state of each step, collected from the events that the driver reports.
//!
//! This module does not display anything. Steps are identified by their index in the plan, because two steps that wait
//! can have the same title.

mod overdue;

pub use overdue::OverdueStep;

use crate::driver::{RunEvent, RunObserver, RunningCall};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, Call};
use quorate_reconcile::plan::{Plan, Step};
use quorate_reconcile::seam::Notice;

/// The state of a step.
#[derive(Debug, Clone, PartialEq)]
pub enum StepProgress {
    /// The step waits for the steps with these titles or, if the list is empty, for the concurrency limit.
    Waiting(Vec<String>),
    /// The step is running.
    Running {
        /// When the step started.
        since: Time,
    },
    /// The step failed and will be retried.
    Retrying {
        /// When the first attempt started.
        since: Time,
        /// The error of the last attempt.
        error: ApiError,
        /// When the next attempt starts.
        at: Time,
    },
    /// The step has succeeded.
    Done {
        /// The step's duration.
        took: Span,
    },
    /// The step failed and will not be retried.
    Failed(ApiError),
    /// The step is skipped, because the step with this title failed.
    Skipped(String),
}

/// A step of the plan with its state.
#[derive(Debug, Clone, PartialEq)]
pub struct ProgressRow {
    /// The step's title, such as `create shop/cp/1`.
    pub title: String,
    /// Why the step is in the plan.
    pub reason: String,
    /// The step's typical duration.
    pub expected: Span,
    /// The step's state.
    pub stage: StepProgress,
}

#[derive(Debug, Clone)]
struct TrackedStep {
    step: Step,
    started: Option<Time>,
    /// While the step waits for a retry: the last error, and when the next attempt starts.
    retry: Option<(ApiError, Time)>,
    /// The error of the last failed attempt, which is kept while the next attempt runs.
    last_error: Option<ApiError>,
    /// What the step is waiting for in the storage system or the database.
    data_wait: Option<String>,
    /// Once the step has finished: its duration, or its error.
    result: Option<Result<Span, ApiError>>,
}

/// The plan of the current run.
#[derive(Debug, Clone, Default)]
pub struct PlanProgress {
    steps: Vec<TrackedStep>,
    /// The running calls, including reads.
    calls: Vec<RunningCall>,
    /// The number of plans that have been started.
    plans: u32,
}

impl PlanProgress {
    /// The steps in plan order. Empty until the engine has made a plan.
    #[must_use]
    pub fn rows(&self) -> Vec<ProgressRow> {
        let rows = self.steps.iter().zip(self.stages());
        rows.map(|(tracked, stage)| ProgressRow {
            title: tracked.step.title(),
            reason: tracked.step.reason.clone(),
            expected: tracked.step.expected,
            stage,
        })
        .collect()
    }

    /// Running calls, oldest first.
    #[must_use]
    pub fn calls(&self) -> &[RunningCall] {
        &self.calls
    }

    /// The steps that wait for data or for the storage system, each as its title and the reason.
    pub fn data_waits(&self) -> impl Iterator<Item = (String, &str)> {
        let unfinished = self.steps.iter().filter(|tracked| tracked.result.is_none());
        unfinished.filter_map(|tracked| Some((tracked.step.title(), tracked.data_wait.as_deref()?)))
    }

    /// The number of plans that have been started.
    #[must_use]
    pub fn plans(&self) -> u32 {
        self.plans
    }

    /// The estimated remaining time: the longest chain of unfinished steps, counting the rest of each step's typical
    /// duration.
    #[must_use]
    pub fn remaining(&self, now: Time) -> Span {
        let mut end_times: Vec<Span> = Vec::with_capacity(self.steps.len());
        for (tracked, stage) in self.steps.iter().zip(self.stages()) {
            let dependencies = tracked.step.after.iter().chain(&tracked.step.settled);
            let start = dependencies.map(|nth| end_times[*nth as usize]).max();
            let spent = tracked
                .started
                .map_or(Span::ZERO, |started| now.since(started));
            let time_left = match stage {
                StepProgress::Done { .. } | StepProgress::Failed(_) | StepProgress::Skipped(_) => {
                    Span::ZERO
                }
                StepProgress::Waiting(_)
                | StepProgress::Running { .. }
                | StepProgress::Retrying { .. } => tracked.step.expected - spent,
            };
            end_times.push(start.unwrap_or_default() + time_left);
        }
        end_times.into_iter().max().unwrap_or_default()
    }

    fn stages(&self) -> Vec<StepProgress> {
        let mut stages: Vec<StepProgress> = Vec::with_capacity(self.steps.len());
        for tracked in &self.steps {
            stages.push(self.stage(tracked, &stages));
        }
        stages
    }

    fn stage(&self, tracked: &TrackedStep, earlier_stages: &[StepProgress]) -> StepProgress {
        match (&tracked.result, &tracked.retry, tracked.started) {
            (Some(Ok(took)), _, _) => StepProgress::Done { took: *took },
            (Some(Err(error)), _, _) => StepProgress::Failed(error.clone()),
            (None, Some((error, at)), Some(since)) => StepProgress::Retrying {
                since,
                error: error.clone(),
                at: *at,
            },
            (None, None, Some(since)) => StepProgress::Running { since },
            (None, _, None) => self.pending_stage(tracked, earlier_stages),
        }
    }

    /// The state of a step that has not started: waiting for other steps, or skipped because one of them failed.
    fn pending_stage(
        &self,
        tracked: &TrackedStep,
        earlier_stages: &[StepProgress],
    ) -> StepProgress {
        for nth in &tracked.step.after {
            match &earlier_stages[*nth as usize] {
                StepProgress::Failed(_) => {
                    return StepProgress::Skipped(self.steps[*nth as usize].step.title());
                }
                StepProgress::Skipped(because) => return StepProgress::Skipped(because.clone()),
                StepProgress::Waiting(_)
                | StepProgress::Running { .. }
                | StepProgress::Retrying { .. }
                | StepProgress::Done { .. } => {}
            }
        }
        let is_unfinished = |nth: &&u32| {
            let stage = &earlier_stages[**nth as usize];
            !matches!(
                stage,
                StepProgress::Done { .. } | StepProgress::Failed(_) | StepProgress::Skipped(_)
            )
        };
        let dependencies = tracked.step.after.iter().chain(&tracked.step.settled);
        let titles = dependencies
            .filter(is_unfinished)
            .map(|nth| self.steps[*nth as usize].step.title());
        StepProgress::Waiting(titles.collect())
    }

    fn start_plan(&mut self, plan: &Plan) {
        let tracked = |step: &Step| TrackedStep {
            step: step.clone(),
            started: None,
            retry: None,
            last_error: None,
            data_wait: None,
            result: None,
        };
        self.steps = plan.steps.iter().map(tracked).collect();
        self.plans += 1;
    }

    /// The plan's step that a notice refers to. `None` for the steps of an observation, which has a plan of its own.
    fn find_step(&mut self, index: u32, title: &str) -> Option<&mut TrackedStep> {
        let tracked = self.steps.get_mut(index as usize)?;
        (tracked.step.title() == title).then_some(tracked)
    }

    /// The step that `call` retries. Steps that only wait for time to pass make no calls, and all other steps have
    /// unique titles.
    fn retried_step(&mut self, call: &Call) -> Option<&mut TrackedStep> {
        let mut retrying = self
            .steps
            .iter_mut()
            .filter(|tracked| tracked.retry.is_some());
        retrying
            .find(|tracked| tracked.step.verb == call.verb && tracked.step.resource == call.target)
    }

    fn handle_notice(&mut self, now: Time, notice: &Notice) {
        match notice {
            Notice::Started { step, index } => {
                if let Some(tracked) = self.find_step(*index, step) {
                    // The engine runs the steps for mesh links again when the mesh has changed.
                    (tracked.started, tracked.retry, tracked.result) = (Some(now), None, None);
                }
            }
            Notice::Finished { step, index, took } => {
                if let Some(tracked) = self.find_step(*index, step) {
                    (tracked.retry, tracked.result) = (None, Some(Ok(*took)));
                }
            }
            Notice::Retrying {
                step,
                index,
                error,
                after,
            } => {
                if let Some(tracked) = self.find_step(*index, step) {
                    tracked.started = tracked.started.or(Some(now));
                    tracked.last_error = Some(error.clone());
                    tracked.retry = Some((error.clone(), now + *after));
                }
            }
            Notice::Failed { step, index, error } => {
                if let Some(tracked) = self.find_step(*index, step) {
                    (tracked.retry, tracked.result) = (None, Some(Err(error.clone())));
                }
            }
            Notice::Waiting {
                step,
                index,
                reason,
            } => {
                if let Some(tracked) = self.find_step(*index, step) {
                    tracked.data_wait = Some(reason.clone());
                }
            }
            Notice::Postponed { step, index } => {
                if let Some(tracked) = self.find_step(*index, step) {
                    tracked.data_wait = None;
                }
            }
            Notice::Forced { .. }
            | Notice::Planned { .. }
            | Notice::Converged
            | Notice::Scaled { .. }
            | Notice::NotScaled { .. }
            | Notice::AwaitingApproval { .. }
            | Notice::Refused { .. } => {}
        }
    }
}

impl RunObserver for PlanProgress {
    fn notify(&mut self, now: Time, event: RunEvent<'_>) {
        match event {
            RunEvent::Plan(plan) => self.start_plan(plan),
            RunEvent::Notice(notice) => self.handle_notice(now, notice),
            RunEvent::Called(running) => {
                // A mutating call shows that the data guard no longer blocks its step.
                let call = &running.call;
                let is_called = |tracked: &&mut TrackedStep| {
                    call.verb.mutates()
                        && (tracked.step.verb, &tracked.step.resource) == (call.verb, &call.target)
                };
                let waiting = self
                    .steps
                    .iter_mut()
                    .filter(|tracked| tracked.data_wait.is_some());
                waiting
                    .filter(is_called)
                    .for_each(|tracked| tracked.data_wait = None);
                if let Some(tracked) = self.retried_step(&running.call) {
                    tracked.retry = None;
                }
            }
            RunEvent::InFlight(calls) => {
                self.calls = calls.iter().map(|&call| call.clone()).collect()
            }
            RunEvent::Recorded(_) | RunEvent::Responded(..) | RunEvent::Signal { .. } => {}
        }
    }
}

/// Whether the step with this title only reads.
pub fn is_read_step(title: &str) -> bool {
    let reads = ["list ", "probe ", "read ", "await "];
    reads.iter().any(|verb| title.starts_with(verb))
}
