//! The stages of a step, and the allowed transitions between them.
//!
//! The executor decides when a stage changes. This module only asserts that each transition is allowed.

use quorate_manifest::time::{Span, Time};
use quorate_model::call::ApiError;
use quorate_model::random::SeededRng;

/// The request that a step sends to an adapter, or the delay that it waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepRequest {
    /// The step's own call.
    Act,
    /// Read the cluster for the guards, before a membership change or a step that takes down volume replicas.
    ReadCluster,
    /// Check whether a resource exists that a lost or refused call may have created.
    Confirm(Uncertainty),
    /// Query the provider for whether a new, unreachable machine is still running.
    CheckMachine,
    /// Wait for a fixed time. No call is made.
    Elapse,
}

/// Why it is unknown whether a resource was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Uncertainty {
    /// The call got no response.
    ResponseLost,
    /// A resource with the same name exists.
    NameTaken,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepStage {
    /// Waits for this number of earlier steps.
    Blocked(u32),
    /// Waits for the membership slot, which lets one step at a time change etcd's membership.
    AwaitingSlot,
    /// Waits until its adapter may make another call.
    Queued(StepRequest),
    /// Waits for a response.
    InFlight(StepRequest),
    /// Waits for a timer.
    Waiting(StepRequest),
    Done,
    Failed,
    Skipped,
}

impl StepStage {
    pub(super) fn is_final(self) -> bool {
        match self {
            Self::Done | Self::Failed | Self::Skipped => true,
            Self::Blocked(_)
            | Self::AwaitingSlot
            | Self::Queued(_)
            | Self::InFlight(_)
            | Self::Waiting(_) => false,
        }
    }

    fn may_become(self, next: Self) -> bool {
        use StepRequest::{Act, CheckMachine, Confirm, Elapse, ReadCluster};
        use StepStage::{AwaitingSlot, Blocked, Done, Failed, InFlight, Queued, Skipped, Waiting};
        match self {
            Blocked(0) => match next {
                AwaitingSlot | Queued(Act | ReadCluster) | Done | Failed | Skipped => true,
                Waiting(request) => {
                    matches!(request, Confirm(Uncertainty::ResponseLost) | Elapse)
                }
                Blocked(_) | Queued(_) | InFlight(_) => false,
            },
            Blocked(missing) => next == Blocked(missing - 1) || next == Skipped,
            AwaitingSlot => matches!(next, Queued(ReadCluster) | Failed | Skipped),
            Queued(request) => {
                let rechecks = request == Act && next == Queued(ReadCluster);
                next == InFlight(request) || rechecks || matches!(next, Done | Failed | Skipped)
            }
            InFlight(Act) => matches!(next, Waiting(_) | Done | Failed | Skipped),
            InFlight(ReadCluster) => match next {
                Queued(Act) | Waiting(ReadCluster) | Done | Failed | Skipped => true,
                Blocked(_) | AwaitingSlot | Queued(_) | InFlight(_) | Waiting(_) => false,
            },
            InFlight(Confirm(uncertainty)) => match next {
                Queued(Act) => uncertainty == Uncertainty::ResponseLost,
                Waiting(Confirm(same)) => same == uncertainty,
                Done | Failed | Skipped => true,
                Blocked(_) | AwaitingSlot | Queued(_) | InFlight(_) | Waiting(_) => false,
            },
            InFlight(CheckMachine) => matches!(next, Queued(Act) | Done | Failed | Skipped),
            InFlight(Elapse) => false,
            Waiting(Elapse) => matches!(next, Done | Failed | Skipped),
            Waiting(request) => {
                let awaits_slot = request == ReadCluster && next == AwaitingSlot;
                awaits_slot || next == Queued(request) || matches!(next, Done | Failed | Skipped)
            }
            // Links are configured again if the mesh has changed since.
            Done => next == Waiting(Act),
            Failed | Skipped => false,
        }
    }
}

/// The state of one step while the plan runs.
#[derive(Debug, Clone)]
pub(super) struct StepState {
    stage: StepStage,
    /// The steps that need this step to succeed.
    pub(super) dependants: Vec<u32>,
    /// The steps that wait for this step to finish, whether it succeeds or fails.
    pub(super) followers: Vec<u32>,
    /// The longest expected time from this step's start to the end of the plan.
    pub(super) remaining: Span,
    /// The index of the step's adapter.
    pub(super) adapter: u32,
    pub(super) started_at: Option<Time>,
    /// When the step must have finished. Set when it starts.
    pub(super) deadline: Time,
    /// When the step resumes, if it is waiting.
    pub(super) resumes_at: Time,
    /// How many times the step has made its own call.
    pub(super) attempts: u32,
    /// Failures that count towards the limit of attempts.
    pub(super) failures: u32,
    pub(super) last_error: Option<ApiError>,
    /// When the step last queried the cluster for the guards.
    pub(super) queried_at: Time,
    /// The observed progress, once the step has started to wait for data.
    pub(super) data_wait: Option<DataWait>,
    /// When the guards last allowed the step.
    pub(super) allowed_at: Time,
    /// For a step that configures links, the fingerprint of the mesh that its last call carried.
    pub(super) sent_mesh: Option<u64>,
    /// Whether the `dependants` and `followers` have already been unblocked or skipped.
    pub(super) released: bool,
    /// The random stream for retry delays, created on first use.
    pub(super) jitter: Option<SeededRng>,
}

impl StepState {
    pub(super) fn new(dep_count: u32, adapter: u32) -> Self {
        Self {
            stage: StepStage::Blocked(dep_count),
            dependants: Vec::new(),
            followers: Vec::new(),
            remaining: Span::ZERO,
            adapter,
            started_at: None,
            deadline: Time(u64::MAX),
            resumes_at: Time::ZERO,
            attempts: 0,
            failures: 0,
            last_error: None,
            queried_at: Time::ZERO,
            data_wait: None,
            allowed_at: Time::ZERO,
            sent_mesh: None,
            released: false,
            jitter: None,
        }
    }

    pub(super) fn stage(&self) -> StepStage {
        self.stage
    }

    /// The only place where a stage changes.
    pub(super) fn set_stage(&mut self, next: StepStage) {
        let current = self.stage;
        assert!(
            current.may_become(next),
            "a step in stage {current:?} must not become {next:?}"
        );
        self.stage = next;
    }
}

/// The progress that a step has observed while it waits for data.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DataWait {
    /// The largest number of bytes that were left to copy.
    pub(super) max_bytes: u64,
    /// Whether a later poll showed fewer than `max_bytes` left to copy.
    pub(super) has_progressed: bool,
    /// Whether a database on the step's machine had a replica catching up at the last poll. Such a replica counts as
    /// progress, because a database may not report how many bytes are left.
    pub(super) is_catching_up: bool,
}

impl DataWait {
    /// Whether data is moving, so that the next plan should continue to wait.
    pub(super) fn is_progressing(self) -> bool {
        self.has_progressed || self.is_catching_up
    }
}
