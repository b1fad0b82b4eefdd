//! When a step starts, waits and resumes.
//!
//! This module depends neither on the content of calls nor on the meaning of errors.

use super::adapter_queue::QueuePosition;
use super::stage::{StepRequest, StepStage, Uncertainty};
use super::{EventContext, Executor, StepTimer};
use crate::journal::JournalEntry;
use crate::plan::{Step, WaitCondition};
use crate::seam::Notice;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, Verb};
use std::cmp::Reverse;

impl Executor {
    pub(super) fn start(&mut self, context: &mut EventContext<'_>) {
        assert!(!self.started, "a plan begins once");
        self.started = true;
        let waits = |step: u32| self.waits_for_mesh_change(step);
        self.initial_mesh = (0..self.steps.len() as u32)
            .any(waits)
            .then(|| context.journal.peers.fingerprint());
        if self.cancelled {
            return;
        }
        // A read-only plan is not recorded.
        if self.plan.steps.iter().any(|step| step.verb.mutates()) {
            self.recorded = true;
            context.record(JournalEntry::RunStarted {
                run: self.run,
                plan: self.plan.fingerprint(),
                steps: self.steps.len() as u32,
            });
        }
        for step in 0..self.steps.len() as u32 {
            self.start_if_ready(step, context);
        }
    }

    /// Starts a step if no earlier step blocks it.
    pub(super) fn start_if_ready(&mut self, step: u32, context: &mut EventContext<'_>) {
        if self.stage(step) != StepStage::Blocked(0) {
            return;
        }
        if let Some(denial) = self.denied.remove(&step) {
            return self.fail(step, denial, context);
        }
        let planned = self.planned(step);
        let may_exist = may_exist(planned, context);
        let until = planned.until;
        if until == Some(WaitCondition::MeshChanged) {
            // The mesh may have changed while the step was blocked.
            self.steps[step as usize].sent_mesh = self.initial_mesh;
            self.mark_done(step, context);
            self.refresh_step(step, context);
        } else if let Some(WaitCondition::Elapsed(span)) = until {
            self.start_clock(step, context);
            self.wait(step, StepRequest::Elapse, span, context);
        } else if may_exist {
            self.start_clock(step, context);
            let settle = self.adapter_of(step).limit.settle;
            let confirm = StepRequest::Confirm(Uncertainty::ResponseLost);
            self.wait(step, confirm, settle, context);
        } else if self.is_guarded(planned) {
            self.queue_guard_read(step, context);
        } else {
            self.queue(step, StepRequest::Act, context);
        }
    }

    /// Starts the step's clock unless it is already running. The deadline counts from now.
    pub(super) fn start_clock(&mut self, step: u32, context: &mut EventContext<'_>) {
        let state = &mut self.steps[step as usize];
        if state.started_at.is_some() {
            return;
        }
        let planned = &self.plan.steps[step as usize];
        state.started_at = Some(context.now);
        state.deadline = context.now + planned.deadline;
        self.timers
            .insert((state.deadline, step, StepTimer::Deadline));
        context.notify(Notice::Started {
            step: planned.title(),
            index: step,
        });
    }

    /// Resets the deadline of a step that has already started, so that it counts from now.
    pub(super) fn restart_clock(&mut self, step: u32, now: Time) {
        let deadline = now + self.planned(step).deadline;
        let old = std::mem::replace(&mut self.steps[step as usize].deadline, deadline);
        self.timers.remove(&(old, step, StepTimer::Deadline));
        self.timers.insert((deadline, step, StepTimer::Deadline));
    }

    /// Puts the step into its adapter's queue, or stops it if the run is cancelled.
    pub(super) fn queue(
        &mut self,
        step: u32,
        request: StepRequest,
        context: &mut EventContext<'_>,
    ) {
        if self.cancelled {
            self.stop(step, context);
            return;
        }
        self.set_stage(step, StepStage::Queued(request));
        let position = self.queue_position(step);
        let adapter = self.adapter_index(step, request);
        self.adapters[adapter].waiting.insert(position);
    }

    /// Lets the step continue with `request` after `delay`, or stops it if the run is cancelled.
    pub(super) fn wait(
        &mut self,
        step: u32,
        request: StepRequest,
        delay: Span,
        context: &mut EventContext<'_>,
    ) {
        if request == StepRequest::ReadCluster {
            self.release_slot(step);
        }
        if self.cancelled {
            self.stop(step, context);
            return;
        }
        self.set_stage(step, StepStage::Waiting(request));
        let resumes = context.now + delay;
        self.steps[step as usize].resumes_at = resumes;
        self.timers.insert((resumes, step, StepTimer::Resume));
    }

    pub(super) fn fire_timers(&mut self, context: &mut EventContext<'_>) {
        while let Some((due, step, timer)) = self.timers.first().copied() {
            if due > context.now {
                break;
            }
            self.timers.pop_first();
            match (timer, self.stage(step)) {
                (StepTimer::Resume, StepStage::Waiting(request)) => match request {
                    StepRequest::ReadCluster => self.queue_guard_read(step, context),
                    StepRequest::Elapse => self.succeed(step, context),
                    StepRequest::Act | StepRequest::Confirm(_) | StepRequest::CheckMachine => {
                        self.queue(step, request, context);
                    }
                },
                // The call's deadline is no later than the step's, so its response arrives at once.
                (StepTimer::Deadline, StepStage::InFlight(_)) => {}
                (StepTimer::Deadline, _) => self.expire(step, context),
                (StepTimer::Resume, stage) => {
                    panic!("only a waiting step resumes, not one in stage {stage:?}")
                }
            }
        }
    }

    /// Reads the cluster for the guards. A membership change first waits for the membership slot.
    fn queue_guard_read(&mut self, step: u32, context: &mut EventContext<'_>) {
        if self.planned(step).change.is_none() {
            return self.queue(step, StepRequest::ReadCluster, context);
        }
        self.set_stage(step, StepStage::AwaitingSlot);
        self.slot_queue.insert(self.queue_position(step));
    }

    pub(super) fn release_slot(&mut self, step: u32) {
        if self.slot_holder == Some(step) {
            self.slot_holder = None;
        }
    }

    pub(super) fn queue_position(&self, step: u32) -> QueuePosition {
        (Reverse(self.steps[step as usize].remaining), step)
    }
}

/// Whether the resource that the step creates may already exist: an earlier run created it, or made the call and never
/// got the response. The observation may lag, so the provider is queried first.
fn may_exist(planned: &Step, context: &EventContext<'_>) -> bool {
    let journal = &context.journal;
    planned.verb == Verb::Create
        && matches!(planned.adapter, AdapterId::Provider(_))
        && (journal.in_flight.get(&planned.resource) == Some(&Verb::Create)
            || journal.created.contains(&planned.resource))
}
