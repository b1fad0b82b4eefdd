//! How steps finish, what that means for the steps that wait for them, and how the plan finishes.
//!
//! This module does not depend on why a step failed.

use super::stage::StepStage;
use super::{EventContext, Executor, StepTimer};
use crate::journal::JournalEntry;
use crate::plan::WaitCondition;
use crate::seam::Notice;
use quorate_model::call::{AdapterId, ApiError, ErrorClass};
use std::sync::Arc;

/// The remedies for an evacuation that makes no progress.
const EVACUATION_REMEDY: &str = "; no data has moved: make room for the replicas on other worker nodes, lower the volumes' \
     replica count, or add the machine to spec.volumes.mayLose";

impl Executor {
    pub(super) fn succeed(&mut self, step: u32, context: &mut EventContext<'_>) {
        let plan = Arc::clone(&self.plan);
        let planned = &plan.steps[step as usize];
        let started = self.steps[step as usize].started_at;
        context.notify(Notice::Finished {
            step: planned.title(),
            index: step,
            took: context.now.since(started.expect("what succeeds has begun")),
        });
        self.disrupted.record_success(planned, context.now);
        if planned.removes_machine() {
            let machine = planned.resource.machine();
            self.addresses.forget(&machine);
            self.peer_removed(&machine, context);
        }
        self.mark_done(step, context);
        self.refresh_step(step, context);
    }

    /// Marks a step as done, whether or not it had anything to do.
    pub(super) fn mark_done(&mut self, step: u32, context: &mut EventContext<'_>) {
        self.finish_step(step, StepStage::Done);
        self.record_link_step(step);
        self.summary.done += 1;
        if !std::mem::replace(&mut self.steps[step as usize].released, true) {
            self.release(self.steps[step as usize].dependants.clone(), context);
            self.release(self.steps[step as usize].followers.clone(), context);
        }
    }

    /// Resolves one dependency of each of these steps, and starts those that are ready.
    fn release(&mut self, steps: Vec<u32>, context: &mut EventContext<'_>) {
        for next in steps {
            match self.stage(next) {
                StepStage::Blocked(pending) => {
                    self.set_stage(next, StepStage::Blocked(pending - 1));
                    self.start_if_ready(next, context);
                }
                StepStage::Skipped => {}
                other => panic!("a step in stage {other:?} waits for an earlier one"),
            }
        }
    }

    /// Handles a step that has reached its deadline.
    pub(super) fn expire(&mut self, step: u32, context: &mut EventContext<'_>) {
        let wait = self.steps[step as usize].data_wait;
        if wait.is_some_and(|wait| wait.is_progressing()) {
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
            error.detail.push_str(EVACUATION_REMEDY);
        }
        self.fail(step, error, context);
    }

    /// Fails a step permanently. Steps that depend on it are skipped, and all others continue.
    pub(super) fn fail(&mut self, step: u32, error: ApiError, context: &mut EventContext<'_>) {
        let title = self.planned(step).title();
        context.notify(Notice::Failed {
            step: title.clone(),
            index: step,
            error: error.clone(),
        });
        self.finish_step(step, StepStage::Failed);
        self.summary.failed.push((title, error));
        self.skip_dependants(step, context);
    }

    /// Leaves a step and its dependants to the next plan, because it waits for data that may still arrive, or is no
    /// longer needed.
    pub(super) fn postpone(&mut self, step: u32, context: &mut EventContext<'_>) {
        context.notify(Notice::Postponed {
            step: self.planned(step).title(),
            index: step,
        });
        self.finish_step(step, StepStage::Skipped);
        self.summary.skipped += 1;
        self.summary.postponed = true;
        self.skip_dependants(step, context);
    }

    /// Skips the steps that need an unsuccessful step to succeed, and releases those that only need it to finish.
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
        self.finish_step(step, StepStage::Skipped);
        self.summary.skipped += 1;
        if std::mem::replace(&mut self.steps[step as usize].released, true) {
            return;
        }
        self.release(self.steps[step as usize].followers.clone(), context);
    }

    /// Finishes a step that has no call in flight, because the run is cancelled.
    pub(super) fn stop(&mut self, step: u32, context: &mut EventContext<'_>) {
        match self.steps[step as usize].last_error.take() {
            Some(error) => self.fail(step, error, context),
            None => self.skip(step, context),
        }
    }

    pub(super) fn cancel(&mut self, context: &mut EventContext<'_>) {
        if self.cancelled || self.is_finished {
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
                | StepStage::AwaitingSlot
                | StepStage::Queued(_)
                | StepStage::Waiting(_) => self.stop(step, context),
            }
        }
    }

    /// Finishes the plan if every step has finished. Otherwise requests the next wake-up.
    pub(super) fn finish_or_wake(&mut self, context: &mut EventContext<'_>) {
        if self.is_finished {
            return;
        }
        if self.unfinished > 0 {
            self.request_wake(context);
            return;
        }
        self.is_finished = true;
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

    /// Removes the step from every queue, and moves it to its final stage.
    fn finish_step(&mut self, step: u32, stage: StepStage) {
        assert!(stage.is_final(), "{stage:?} is an end");
        let position = self.queue_position(step);
        match self.stage(step) {
            StepStage::Queued(request) => {
                let adapter = self.adapter_index(step, request);
                let removed = self.adapters[adapter].waiting.remove(&position);
                assert!(removed, "a queued step is in its adapter's queue");
            }
            StepStage::AwaitingSlot => {
                let removed = self.slot_queue.remove(&position);
                assert!(removed, "a step that awaits its turn is in that queue");
            }
            StepStage::Blocked(_)
            | StepStage::InFlight(_)
            | StepStage::Waiting(_)
            | StepStage::Done
            | StepStage::Failed
            | StepStage::Skipped => {}
        }
        self.set_stage(step, stage);
        self.release_slot(step);
        let state = &self.steps[step as usize];
        self.timers
            .remove(&(state.deadline, step, StepTimer::Deadline));
        self.timers
            .remove(&(state.resumes_at, step, StepTimer::Resume));
        self.unfinished -= 1;
    }
}
