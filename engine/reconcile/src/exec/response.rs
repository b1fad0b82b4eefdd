//! Handles the response to a call, and moves the call's step to its next stage.
//!
//! This module starts no calls. It only queues the step, lets it wait, or finishes it.

use super::stage::StepRequest::{Act, CheckMachine, Confirm, Elapse, ReadCluster};
use super::stage::Uncertainty::{NameTaken, ResponseLost};
use super::stage::{StepRequest, StepStage};
use super::{EventContext, Executor};
use crate::plan::{Step, WaitCondition};
use quorate_manifest::time::Span;
use quorate_model::call::{
    AdapterId, ApiError, CallResult, ErrorClass, MachineState, ProviderResource, Reply, Verb,
};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use std::collections::BTreeSet;

/// How long a new machine may be reported as stopped, as some providers do before its first start. After that it counts
/// as failed.
const FIRST_START_GRACE_PERIOD: Span = Span::from_secs(30);

/// The grace period after a stopped machine is started. DigitalOcean and Azure may show the start only minutes later.
const START_GRACE_PERIOD: Span = Span::from_secs(300);

enum WaitProgress {
    Reached,
    Pending,
    Failed(ApiError),
}

impl Executor {
    pub(super) fn handle_response(
        &mut self,
        step: u32,
        outcome: CallResult,
        context: &mut EventContext<'_>,
    ) {
        let StepStage::InFlight(request) = self.stage(step) else {
            panic!("an answered step has a call in flight")
        };
        let adapter = self.adapter_index(step, request);
        self.adapters[adapter].finish_call();
        if let Err(error) = &outcome
            && let (ErrorClass::Retryable, Some(after)) = (error.class, error.retry_after)
        {
            self.adapters[adapter].pause_until(context.now + after);
        }
        match (request, outcome) {
            (Act, Ok(reply)) => self.call_succeeded(step, reply, context),
            (Act, Err(error)) if self.waits_for_storage(step) => {
                self.query_failed(step, request, error, context);
            }
            (Act, Err(error)) => self.call_failed(step, error, context),
            (ReadCluster, Ok(Reply::Cluster(view))) => self.consult_guards(step, &view, context),
            (Confirm(uncertainty), Ok(Reply::Exists(resource))) => {
                self.resource_found(step, uncertainty, &resource, context);
            }
            (Confirm(uncertainty), Ok(Reply::Absent)) => {
                self.resource_missing(step, uncertainty, context)
            }
            (Confirm(uncertainty), Err(error)) if error.class == ErrorClass::NotFound => {
                self.resource_missing(step, uncertainty, context);
            }
            // A policy of the cloud account terminated the machine that the earlier call created. The policy may have
            // changed since, so create the machine again.
            (Confirm(ResponseLost), Err(error))
                if error.class == ErrorClass::Policy
                    && self.planned(step).kind == Kind::Machine =>
            {
                self.resource_missing(step, ResponseLost, context);
            }
            (CheckMachine, outcome) => self.machine_checked(step, outcome, context),
            (ReadCluster | Confirm(_), Err(error)) => {
                self.query_failed(step, request, error, context);
            }
            (ReadCluster | Confirm(_), Ok(other)) => {
                panic!("{request:?} is not answered by {other:?}")
            }
            (Elapse, _) => panic!("waiting for a time makes no call"),
        }
        let state = &self.steps[step as usize];
        if !state.stage().is_final() && state.deadline <= context.now {
            self.expire(step, context);
        }
    }

    fn call_succeeded(&mut self, step: u32, reply: Reply, context: &mut EventContext<'_>) {
        if let Reply::Exists(resource) = &reply {
            self.addresses.learn(resource);
        }
        let planned = self.planned(step);
        if planned.verb.mutates() {
            let is_expected = match &reply {
                Reply::Done | Reply::Exists(_) => true,
                Reply::Absent => planned.verb != Verb::Create,
                Reply::Machine(report) => planned.kind == Kind::Peer || !report.notes.is_empty(),
                Reply::List(_) | Reply::Cluster(_) | Reply::Handshakes(_) => false,
            };
            assert!(
                is_expected,
                "{} is not answered by {reply:?}",
                planned.title()
            );
            self.record_result(step, Ok(()), context);
            self.peer_updated(step, &reply, context);
            self.succeed(step, context);
            return;
        }
        if let (Reply::Cluster(view), Some(_)) = (&reply, planned.until) {
            return self.check_data_wait(step, view, context);
        }
        let started = self.steps[step as usize].started_at.unwrap_or(context.now);
        let mut deps = planned.after.iter();
        let grace_period = if deps.any(|deps| self.planned(*deps).verb == Verb::Start) {
            START_GRACE_PERIOD
        } else {
            FIRST_START_GRACE_PERIOD
        };
        match wait_progress(planned, &reply, context.now.since(started) >= grace_period) {
            WaitProgress::Reached => {
                self.replies.insert(step, reply);
                self.succeed(step, context);
            }
            WaitProgress::Pending => {
                self.steps[step as usize].failures = 0;
                let poll = self.adapter_of(step).limit.poll;
                self.wait(step, Act, poll.unwrap_or(self.limits.poll), context);
            }
            WaitProgress::Failed(error) => self.fail(step, error, context),
        }
    }

    fn call_failed(&mut self, step: u32, error: ApiError, context: &mut EventContext<'_>) {
        let planned = self.planned(step);
        let mutates = planned.verb.mutates();
        let creates =
            planned.verb == Verb::Create && matches!(planned.adapter, AdapterId::Provider(_));
        let removes = matches!(planned.verb, Verb::Delete | Verb::RemoveMember)
            || matches!(
                planned.until,
                Some(WaitCondition::Absent | WaitCondition::Off)
            );
        if removes && error.class == ErrorClass::NotFound {
            if mutates {
                self.record_result(step, Ok(()), context);
            } else {
                self.replies.insert(step, Reply::Absent);
            }
            return self.succeed(step, context);
        }
        // The existing resource may belong to this cluster. The journal gets no result until that is confirmed.
        let unconfirmed = creates && error.class == ErrorClass::Exists;
        if mutates && !unconfirmed {
            self.record_result(step, Err(error.clone()), context);
        }
        if self.links_a_removed_machine(step, context) {
            return self.mark_done(step, context);
        }
        if self.planned(step).kind == Kind::Addon {
            return self.addon_failed(step, error, context);
        }
        if error.class == ErrorClass::Busy
            && let Some(cause) = self.failure_in_region(step)
        {
            return self.fail(step, cause, context);
        }
        self.handle_error(step, creates, error, context);
    }

    /// Sets the machines whose creation fails at once if their provider is out of capacity, because the autoscaler can
    /// order other machines instead.
    pub fn set_optional_machines(&mut self, machines: BTreeSet<ResourceId>) {
        self.optional_machines = machines;
    }

    /// Retries, waits or fails, depending on the class of the error.
    fn handle_error(
        &mut self,
        step: u32,
        creates: bool,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        let planned = self.planned(step);
        let awaits_start = planned.until == Some(WaitCondition::Running);
        let next_request = if self.is_guarded(planned) {
            ReadCluster
        } else {
            Act
        };
        let settle = self.adapter_of(step).limit.settle;
        match error.class {
            ErrorClass::Busy if self.copy_yields(step, &error, context.now) => {
                self.postpone(step, context)
            }
            // A transfer may take any time, as long as it makes progress.
            ErrorClass::Busy if error.made_progress => {
                self.steps[step as usize].failures = 0;
                self.restart_clock(step, context.now);
                self.report_wait(step, error, context);
                self.wait(step, next_request, self.limits.backoff_base, context);
            }
            ErrorClass::Retryable => match self.booting_for(step, context.now) {
                Some(since) => self.retry_boot(step, next_request, since, error, context),
                None => self.retry(step, next_request, error, context),
            },
            ErrorClass::Unknown if creates => {
                if let Some(error) = self.count_failure(step, error, context) {
                    self.wait_after_error(step, Confirm(ResponseLost), settle, error, context);
                }
            }
            ErrorClass::Unknown => self.retry(step, next_request, error, context),
            ErrorClass::Exists if creates => {
                self.wait_after_error(step, Confirm(NameTaken), settle, error, context);
            }
            ErrorClass::Exists if planned.change.is_some() => {
                self.poll(step, next_request, error, context)
            }
            ErrorClass::Busy | ErrorClass::Refused => self.poll(step, next_request, error, context),
            ErrorClass::NotFound if awaits_start => self.poll(step, next_request, error, context),
            ErrorClass::Capacity if self.optional_machines.contains(&planned.resource) => {
                self.fail(step, error, context);
            }
            ErrorClass::Capacity => {
                let max = self.limits.capacity_backoff;
                let delay = self.random_delay(step, Span(max.0 / 2), max);
                self.wait_after_error(step, next_request, delay, error, context);
            }
            ErrorClass::Exists
            | ErrorClass::NotFound
            | ErrorClass::Quota
            | ErrorClass::Auth
            | ErrorClass::Policy
            | ErrorClass::Invalid => self.fail(step, error, context),
        }
    }

    fn waits_for_storage(&self, step: u32) -> bool {
        let until = self.planned(step).until;
        matches!(
            until,
            Some(
                WaitCondition::Evacuated | WaitCondition::Replicated | WaitCondition::StorageUsable
            )
        )
    }

    /// Handles the error of a query that precedes the step's own call.
    fn query_failed(
        &mut self,
        step: u32,
        request: StepRequest,
        error: ApiError,
        context: &mut EventContext<'_>,
    ) {
        match error.class {
            ErrorClass::Retryable
            | ErrorClass::Busy
            | ErrorClass::Unknown
            | ErrorClass::NotFound
            | ErrorClass::Refused
            | ErrorClass::Capacity => self.poll(step, request, error, context),
            ErrorClass::Exists
            | ErrorClass::Quota
            | ErrorClass::Auth
            | ErrorClass::Policy
            | ErrorClass::Invalid => {
                self.fail(step, error, context);
            }
        }
    }
}

/// Evaluates the wait condition of a read-only step against this reply.
fn wait_progress(step: &Step, reply: &Reply, is_overdue: bool) -> WaitProgress {
    match (step.until, reply) {
        (None, _) | (Some(WaitCondition::Absent | WaitCondition::Off), Reply::Absent) => {
            WaitProgress::Reached
        }
        (Some(WaitCondition::Off), Reply::Exists(machine)) => {
            if machine.powered_off {
                WaitProgress::Reached
            } else {
                WaitProgress::Failed(ApiError::new(
                    ErrorClass::Refused,
                    "the machine is no longer powered off",
                ))
            }
        }
        (Some(WaitCondition::Absent), Reply::Exists(_))
        | (Some(WaitCondition::Running), Reply::Absent) => WaitProgress::Pending,
        (Some(WaitCondition::Running), Reply::Exists(resource)) => {
            start_progress(step, resource, is_overdue)
        }
        (Some(WaitCondition::Elapsed(_) | WaitCondition::MeshChanged), _) => {
            panic!("this wait makes no call")
        }
        (Some(_), other) => panic!("{} is not answered by {other:?}", step.title()),
    }
}

fn start_progress(step: &Step, resource: &ProviderResource, is_overdue: bool) -> WaitProgress {
    let id = &resource.provider_id;
    match resource.state {
        MachineState::Running if has_address(step, resource) => WaitProgress::Reached,
        MachineState::Stopped if is_overdue => {
            let detail = format!("{id} is powered off, although it was created or started");
            WaitProgress::Failed(ApiError::new(ErrorClass::Retryable, detail))
        }
        MachineState::Running | MachineState::Building | MachineState::Stopped => {
            WaitProgress::Pending
        }
        MachineState::Error => {
            let detail = format!("{id} is in state error and will not come up");
            WaitProgress::Failed(ApiError::new(ErrorClass::Invalid, detail))
        }
    }
}

/// Returns whether the provider shows the address at which Quorate reaches a machine. A static host has its address in
/// the manifest.
fn has_address(step: &Step, listed: &ProviderResource) -> bool {
    match step.desired.as_ref().map(|desired| &desired.spec) {
        Some(ResourceSpec::Machine {
            existing: None,
            creation,
            ..
        }) => {
            if creation.private {
                listed.private.is_some()
            } else {
                listed.address.is_some()
            }
        }
        // A machine that is no longer in the manifest is started to save its data, and may be private.
        None if step.kind == Kind::Machine => listed.address.or(listed.private).is_some(),
        _ => true,
    }
}
