//! Progress of a plan: the state of each step, collected from what the driver reports.
//!
//! Knows nothing about terminals. Steps are told apart by their index in the plan: two that wait can
//! have the same title.

mod overdue;

pub use overdue::OverdueStep;

use crate::driver::{RunNews, RunObserver, RunningCall};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, Call};
use quorate_reconcile::plan::{Plan, Step};
use quorate_reconcile::seam::Notice;

/// The state of a step.
#[derive(Debug, Clone, PartialEq)]
pub enum StepProgress {
    /// It waits for the steps with these titles; an empty list: for its turn.
    Waiting(Vec<String>),
    /// It is running.
    Running {
        /// Its start.
        since: Time,
    },
    /// It failed and will be repeated.
    Retrying {
        /// Its first start.
        since: Time,
        /// What went wrong.
        error: ApiError,
        /// The next attempt.
        at: Time,
    },
    /// It is done.
    Done {
        /// How long it took.
        took: Span,
    },
    /// It failed and will not be repeated.
    Failed(ApiError),
    /// It is skipped, because the step with this title failed.
    Skipped(String),
}

/// A step of the plan with its state.
#[derive(Debug, Clone, PartialEq)]
pub struct ProgressRow {
    /// Such as `create shop/cp/1`.
    pub title: String,
    /// Why it is in the plan.
    pub reason: String,
    /// How long it usually takes.
    pub expected: Span,
    /// Its state.
    pub stage: StepProgress,
}

#[derive(Debug, Clone)]
struct TrackedStep {
    step: Step,
    begun: Option<Time>,
    retry: Option<(ApiError, Time)>,
    /// The error of its last failed attempt, also while the next one runs.
    last_error: Option<ApiError>,
    /// What it waits for in the storage.
    data_wait: Option<String>,
    end: Option<Result<Span, ApiError>>,
}

/// The plan of the current run.
#[derive(Debug, Clone, Default)]
pub struct PlanProgress {
    steps: Vec<TrackedStep>,
    /// Running calls, reads included.
    calls: Vec<RunningCall>,
    plans: u32,
}

impl PlanProgress {
    /// The steps in the order of the plan; empty before the engine has made one.
    #[must_use]
    pub fn rows(&self) -> Vec<ProgressRow> {
        let rows = self.steps.iter().zip(self.stages());
        rows.map(|(part, stage)| ProgressRow {
            title: part.step.title(),
            reason: part.step.reason.clone(),
            expected: part.step.expected,
            stage,
        })
        .collect()
    }

    /// Running calls, oldest first.
    #[must_use]
    pub fn calls(&self) -> &[RunningCall] {
        &self.calls
    }

    /// The steps that wait for data or the storage: the title of each, and what it waits for.
    pub fn data_waits(&self) -> impl Iterator<Item = (String, &str)> {
        let open = self.steps.iter().filter(|part| part.end.is_none());
        open.filter_map(|part| Some((part.step.title(), part.data_wait.as_deref()?)))
    }

    /// How many plans were started so far.
    #[must_use]
    pub fn plans(&self) -> u32 {
        self.plans
    }

    /// How long the rest usually takes: the longest chain of unfinished steps, each with what is
    /// left of its usual duration.
    #[must_use]
    pub fn remaining(&self, now: Time) -> Span {
        let mut ends: Vec<Span> = Vec::with_capacity(self.steps.len());
        for (part, stage) in self.steps.iter().zip(self.stages()) {
            let before = part.step.after.iter().chain(&part.step.settled);
            let start = before.map(|nth| ends[*nth as usize]).max();
            let spent = part.begun.map_or(Span::ZERO, |begun| now.since(begun));
            let own = match stage {
                StepProgress::Done { .. } | StepProgress::Failed(_) | StepProgress::Skipped(_) => {
                    Span::ZERO
                }
                StepProgress::Waiting(_)
                | StepProgress::Running { .. }
                | StepProgress::Retrying { .. } => part.step.expected - spent,
            };
            ends.push(start.unwrap_or_default() + own);
        }
        ends.into_iter().max().unwrap_or_default()
    }

    fn stages(&self) -> Vec<StepProgress> {
        let mut stages: Vec<StepProgress> = Vec::with_capacity(self.steps.len());
        for part in &self.steps {
            stages.push(self.stage(part, &stages));
        }
        stages
    }

    fn stage(&self, part: &TrackedStep, before: &[StepProgress]) -> StepProgress {
        match (&part.end, &part.retry, part.begun) {
            (Some(Ok(took)), _, _) => StepProgress::Done { took: *took },
            (Some(Err(error)), _, _) => StepProgress::Failed(error.clone()),
            (None, Some((error, at)), Some(since)) => StepProgress::Retrying {
                since,
                error: error.clone(),
                at: *at,
            },
            (None, None, Some(since)) => StepProgress::Running { since },
            (None, _, None) => self.waits(part, before),
        }
    }

    /// The state of a step that has not started: what it waits for, or why it is skipped.
    fn waits(&self, part: &TrackedStep, before: &[StepProgress]) -> StepProgress {
        for nth in &part.step.after {
            match &before[*nth as usize] {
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
        let open = |nth: &&u32| {
            let stage = &before[**nth as usize];
            !matches!(
                stage,
                StepProgress::Done { .. } | StepProgress::Failed(_) | StepProgress::Skipped(_)
            )
        };
        let all = part.step.after.iter().chain(&part.step.settled);
        let titles = all
            .filter(open)
            .map(|nth| self.steps[*nth as usize].step.title());
        StepProgress::Waiting(titles.collect())
    }

    fn begin(&mut self, plan: &Plan) {
        let part = |step: &Step| TrackedStep {
            step: step.clone(),
            begun: None,
            retry: None,
            last_error: None,
            data_wait: None,
            end: None,
        };
        self.steps = plan.steps.iter().map(part).collect();
        self.plans += 1;
    }

    /// The step of the plan that a notice is about. None while the engine observes, which has steps of
    /// its own.
    fn part(&mut self, index: u32, title: &str) -> Option<&mut TrackedStep> {
        let part = self.steps.get_mut(index as usize)?;
        (part.step.title() == title).then_some(part)
    }

    /// The step whose call is repeated now. Steps that only let time pass make no calls, and no two
    /// others have the same title.
    fn retried(&mut self, call: &Call) -> Option<&mut TrackedStep> {
        let mut retrying = self.steps.iter_mut().filter(|part| part.retry.is_some());
        retrying.find(|part| part.step.verb == call.verb && part.step.resource == call.target)
    }

    fn notice(&mut self, now: Time, notice: &Notice) {
        match notice {
            Notice::Started { step, index } => {
                if let Some(part) = self.part(*index, step) {
                    // The engine repeats mesh links when the mesh has changed.
                    (part.begun, part.retry, part.end) = (Some(now), None, None);
                }
            }
            Notice::Finished { step, index, took } => {
                if let Some(part) = self.part(*index, step) {
                    (part.retry, part.end) = (None, Some(Ok(*took)));
                }
            }
            Notice::Retrying {
                step,
                index,
                error,
                after,
            } => {
                if let Some(part) = self.part(*index, step) {
                    part.begun = part.begun.or(Some(now));
                    part.last_error = Some(error.clone());
                    part.retry = Some((error.clone(), now + *after));
                }
            }
            Notice::Failed { step, index, error } => {
                if let Some(part) = self.part(*index, step) {
                    (part.retry, part.end) = (None, Some(Err(error.clone())));
                }
            }
            Notice::Waiting {
                step,
                index,
                reason,
            } => {
                if let Some(part) = self.part(*index, step) {
                    part.data_wait = Some(reason.clone());
                }
            }
            Notice::Postponed { step, index } => {
                if let Some(part) = self.part(*index, step) {
                    part.data_wait = None;
                }
            }
            Notice::Forced { .. }
            | Notice::Planned { .. }
            | Notice::Converged
            | Notice::Scaled { .. }
            | Notice::NotScaled { .. }
            | Notice::Withheld { .. }
            | Notice::Refused { .. } => {}
        }
    }
}

impl RunObserver for PlanProgress {
    fn notify(&mut self, now: Time, news: RunNews<'_>) {
        match news {
            RunNews::Plan(plan) => self.begin(plan),
            RunNews::Notice(notice) => self.notice(now, notice),
            RunNews::Called(running) => {
                // The guard has let a step go on.
                let call = &running.call;
                let own = |part: &&mut TrackedStep| {
                    call.verb.mutates()
                        && (part.step.verb, &part.step.resource) == (call.verb, &call.target)
                };
                let waiting = self
                    .steps
                    .iter_mut()
                    .filter(|part| part.data_wait.is_some());
                waiting.filter(own).for_each(|part| part.data_wait = None);
                if let Some(part) = self.retried(&running.call) {
                    part.retry = None;
                }
            }
            RunNews::InFlight(calls) => {
                self.calls = calls.iter().map(|&call| call.clone()).collect()
            }
            RunNews::Recorded(_) | RunNews::Answered(..) | RunNews::Signal { .. } => {}
        }
    }
}

/// Whether a step only reads, judged by its title.
pub fn is_read_step(step: &str) -> bool {
    let reads = ["list ", "probe ", "read ", "await "];
    reads.iter().any(|verb| step.starts_with(verb))
}
