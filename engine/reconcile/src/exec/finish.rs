//! How steps end, what their end means for the steps after them, and how the plan ends.
//!
//! Does not know why a step failed.

use super::stage::StepStage;
use super::{EventContext, Executor, StepTimer};
use crate::journal::JournalEntry;
use crate::plan::WaitCondition;
use crate::seam::Notice;
use quorate_model::call::{AdapterId, ApiError, ErrorClass};
use std::sync::Arc;

/// The ways out of an evacuation that makes no progress.
const NO_ROOM: &str = "; no data has moved: make room for the replicas on other worker nodes, lower the volumes' \
     replica count, or add the machine to spec.volumes.mayLose";

impl Executor {
    pub(super) fn succeed(&mut self, step: u32, context: &mut EventContext<'_>) {
        let plan = Arc::clone(&self.plan);
        let planned = &plan.steps[step as usize];
        let begun = self.steps[step as usize].begun;
        context.notify(Notice::Finished {
            step: planned.title(),
            index: step,
            took: context.now.since(begun.expect("what succeeds has begun")),
        });
        self.disrupted.succeeded(planned, context.now);
        if planned.removes_machine() {
            let machine = planned.resource.machine();
            self.addresses.forget(&machine);
            self.peer_removed(&machine, context);
        }
        self.done(step, context);
        self.refresh_step(step, context);
    }

    /// Ends a step as done, whether or not it had anything to do.
    pub(super) fn done(&mut self, step: u32, context: &mut EventContext<'_>) {
        self.end_step(step, StepStage::Done);
        self.links_done(step);
        self.summary.done += 1;
        if !std::mem::replace(&mut self.steps[step as usize].released, true) {
            self.release(self.steps[step as usize].dependants.clone(), context);
            self.release(self.steps[step as usize].followers.clone(), context);
        }
    }

    /// These steps wait for one step less.
    fn release(&mut self, steps: Vec<u32>, context: &mut EventContext<'_>) {
        for next in steps {
            match self.stage(next) {
                StepStage::Blocked(missing) => {
                    self.set_stage(next, StepStage::Blocked(missing - 1));
                    self.start_if_ready(next, context);
                }
                StepStage::Skipped => {}
                other => panic!("a step in stage {other:?} waits for an earlier one"),
            }
        }
    }

    /// The step has used up its time.
    pub(super) fn expire(&mut self, step: u32, context: &mut EventContext<'_>) {
        let wait = self.steps[step as usize].data_wait;
        if wait.is_some_and(|wait| wait.may_end()) {
            return self.postpone(step, context);
        }
        if self.planned(step).adapter == AdapterId::Cluster {
            self.stale_since.get_or_insert(context.now);
        }
        let limit = self.planned(step).deadline;
        let mut error = match self.steps[step as usize].last_error.take() {
            Some(last) => ApiError::new(
                last.class,
                format!("timed out after {limit}: {}", last.detail),
            ),
            None => ApiError::new(ErrorClass::Busy, format!("timed out after {limit}")),
        };
        if self.planned(step).until == Some(WaitCondition::Evacuated) {
            error.detail.push_str(NO_ROOM);
        }
        self.fail(step, error, context);
    }

    /// Fails a step for good. Steps that depend on it are skipped, and all others continue.
    pub(super) fn fail(&mut self, step: u32, error: ApiError, context: &mut EventContext<'_>) {
        let title = self.planned(step).title();
        context.notify(Notice::Failed {
            step: title.clone(),
            index: step,
            error: error.clone(),
        });
        self.end_step(step, StepStage::Failed);
        self.summary.failed.push((title, error));
        self.skip_dependants(step, context);
    }

    /// Leaves a step and those that depend on it to the next plan: it waits for data that may still come, or its
    /// reason is gone.
    pub(super) fn postpone(&mut self, step: u32, context: &mut EventContext<'_>) {
        context.notify(Notice::Postponed {
            step: self.planned(step).title(),
            index: step,
        });
        self.end_step(step, StepStage::Skipped);
        self.summary.skipped += 1;
        self.summary.postponed = true;
        self.skip_dependants(step, context);
    }

    /// A step has ended without success.
    fn skip_dependants(&mut self, step: u32, context: &mut EventContext<'_>) {
        if std::mem::replace(&mut self.steps[step as usize].released, true) {
            return;
        }
        self.release(self.steps[step as usize].followers.clone(), context);
        let mut dependants = self.steps[step as usize].dependants.clone();
        while let Some(next) = dependants.pop() {
            match self.stage(next) {
                StepStage::Skipped => {}
                StepStage::Blocked(_) => {
                    self.skip(next, context);
                    dependants.extend_from_slice(&self.steps[next as usize].dependants);
                }
                other => panic!("a step in stage {other:?} waits for an earlier one"),
            }
        }
    }

    fn skip(&mut self, step: u32, context: &mut EventContext<'_>) {
        self.end_step(step, StepStage::Skipped);
        self.summary.skipped += 1;
        if std::mem::replace(&mut self.steps[step as usize].released, true) {
            return;
        }
        self.release(self.steps[step as usize].followers.clone(), context);
    }

    /// Ends a step that has no call in flight, because the run is cancelled.
    pub(super) fn stop(&mut self, step: u32, context: &mut EventContext<'_>) {
        match self.steps[step as usize].last_error.take() {
            Some(error) => self.fail(step, error, context),
            None => self.skip(step, context),
        }
    }

    pub(super) fn cancel(&mut self, context: &mut EventContext<'_>) {
        if self.cancelled || self.ended {
            return;
        }
        self.cancelled = true;
        self.summary.cancelled = true;
        for step in 0..self.steps.len() as u32 {
            match self.stage(step) {
                StepStage::InFlight(_)
                | StepStage::Done
                | StepStage::Failed
                | StepStage::Skipped => {}
                StepStage::Blocked(_)
                | StepStage::AwaitingTurn
                | StepStage::Queued(_)
                | StepStage::Waiting(_) => self.stop(step, context),
            }
        }
    }

    /// Ends the plan if every step has ended, else asks for the next wake-up.
    pub(super) fn end_plan(&mut self, context: &mut EventContext<'_>) {
        if self.ended {
            return;
        }
        if self.open > 0 {
            self.ask_for_wake(context);
            return;
        }
        self.ended = true;
        assert!(
            self.in_flight.is_empty(),
            "a plan ends with its last answer"
        );
        self.summary.replies = std::mem::take(&mut self.replies).into_iter().collect();
        if self.recorded {
            context.record(JournalEntry::RunEnded {
                run: self.run,
                done: self.summary.done,
                failed: self.summary.failed.len() as u32,
                skipped: self.summary.skipped,
            });
        }
    }

    /// Takes the step out of every queue, and ends it.
    fn end_step(&mut self, step: u32, end: StepStage) {
        assert!(end.ended(), "{end:?} is an end");
        let position = self.queue_position(step);
        match self.stage(step) {
            StepStage::Queued(request) => {
                let adapter = self.adapter_index(step, request);
                let waited = self.adapters[adapter].waiting.remove(&position);
                assert!(waited, "a queued step is in its adapter's queue");
            }
            StepStage::AwaitingTurn => {
                let waited = self.turn_queue.remove(&position);
                assert!(waited, "a step that awaits its turn is in that queue");
            }
            StepStage::Blocked(_)
            | StepStage::InFlight(_)
            | StepStage::Waiting(_)
            | StepStage::Done
            | StepStage::Failed
            | StepStage::Skipped => {}
        }
        self.set_stage(step, end);
        self.end_turn(step);
        let state = &self.steps[step as usize];
        self.timers
            .remove(&(state.deadline, step, StepTimer::Deadline));
        self.timers
            .remove(&(state.resumes, step, StepTimer::Resume));
        self.open -= 1;
    }
}
