//! The interface between the engine and a world, simulated or real. It consists of plain data types, and has no trait.
//!
//! # The contract
//!
//! A driver is a short loop around `handle(now, event) -> effects`. Both sides may rely on these
//! rules, and every driver asserts them with [`crate::contract::Contract`]:
//!
//! 1. Effects are executed in order, and an [`Effect::Call`] starts only when every [`Effect::Record`] before it is
//!    durable.
//! 2. Every call gets exactly one [`Event::Response`]. If there is none by its deadline, the response is
//!    `ErrorClass::Unknown`. A repeated call carries the same `IdempotencyKey`, and its work is done once.
//! 3. Time and randomness are passed in as arguments. `now` never goes back, and an [`Effect::WakeAt`] is never in the
//!    past.
//! 4. The engine has a budget of events. When it is used up, the driver ends the run and reports that, so an engine
//!    that always asks to be woken immediately cannot hang a run.
//! 5. Only the journal survives a crash, and a new engine continues from it.

use crate::journal::JournalEntry;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, Call, CallId, CallResult};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An input from the driver to the engine.
#[derive(Debug, Clone)]
#[expect(clippy::large_enum_variant, reason = "most values are responses")]
pub enum Event {
    /// Start, or start again after a crash.
    Start,
    /// A call has returned.
    Response {
        /// The id of the call.
        call: CallId,
        /// The result of the call.
        outcome: CallResult,
    },
    /// The time of an [`Effect::WakeAt`] has come. Spurious wake-ups are harmless.
    Wake,
    /// Start no more calls, and wait for those in flight.
    Cancel,
}

/// A request from the engine to the driver.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Write this to the journal, durably.
    Record(JournalEntry),
    /// Make this call, once every entry recorded before it is durable.
    Call {
        /// The response carries the same id.
        id: CallId,
        /// The request.
        call: Arc<Call>,
        /// The latest time for a response.
        deadline: Time,
    },
    /// Send [`Event::Wake`] at this time.
    WakeAt(Time),
    /// Report a decision of the engine to the user and to the trace.
    Notify(Notice),
    /// The engine has nothing more to do.
    Done(EngineExit),
}

/// A decision of the engine and its reason, for users and for the trace.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Notice {
    /// The engine has observed everything and made a plan.
    Planned {
        /// The number of steps.
        steps: u32,
        /// The blocked resources, with the reasons.
        #[serde(rename = "held")]
        blocked: Vec<String>,
    },
    /// A step has started.
    Started {
        /// The step's title, such as `create shop/htz-cp/1`.
        step: String,
        /// The step's index in the plan, because titles can repeat. Not stored in traces.
        #[serde(skip)]
        index: u32,
    },
    /// A step has succeeded.
    Finished {
        /// The step's title.
        step: String,
        /// The step's index in the plan.
        #[serde(skip)]
        index: u32,
        /// The time since the step started.
        took: Span,
    },
    /// A step will be retried.
    Retrying {
        /// The step's title.
        step: String,
        /// The step's index in the plan.
        #[serde(skip)]
        index: u32,
        /// The cause.
        #[serde(rename = "fault")]
        error: ApiError,
        /// The delay before the retry.
        after: Span,
    },
    /// A step is waiting for volume replicas to move or be rebuilt, or for the storage system to become usable.
    Waiting {
        /// The step's title.
        step: String,
        /// The step's index in the plan.
        #[serde(skip)]
        index: u32,
        /// What the step waits for, and how much is left.
        reason: String,
    },
    /// A step is left to the next plan, which continues from a new observation. This is not a failure: the step timed
    /// out while data was moving, a machine is broken, an etcd member has returned, or an add-on is not ready yet.
    Postponed {
        /// The step's title.
        step: String,
        /// The step's index in the plan.
        #[serde(skip)]
        index: u32,
    },
    /// A step proceeds only because the user overrode a guard: the quorum policy, or the data guard in `spec.volumes`.
    Forced {
        /// The step's title.
        step: String,
        /// The refusal that was overridden, or the data loss or interruption that the manifest allows.
        refusal: String,
    },
    /// A step has failed permanently.
    Failed {
        /// The step's title.
        step: String,
        /// The step's index in the plan.
        #[serde(skip)]
        index: u32,
        /// The cause.
        #[serde(rename = "fault")]
        error: ApiError,
    },
    /// Everything is as desired.
    Converged,
    /// An autoscaled pool is resized.
    Scaled {
        /// The pool's name.
        pool: String,
        /// The new number of nodes.
        size: u32,
        /// The cause.
        reason: String,
    },
    /// Pods are pending, and no autoscaled pool can provide nodes for them.
    NotScaled {
        /// Which pods, and the cause for each pool.
        why: String,
    },
    /// The plan check found problems, so the plan is not executed.
    Refused {
        /// The problems.
        problems: Vec<String>,
    },
    /// The engine has observed everything, but is not allowed to change anything in this round.
    #[serde(rename = "Withheld")]
    AwaitingApproval {
        /// What the engine is waiting for.
        cause: WaitReason,
        /// The cause as a message for users, with a remedy.
        why: String,
    },
}

/// Why an engine changes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WaitReason {
    /// The machines are managed from a different Quorate state.
    OtherState,
    /// The manifest says `paused`.
    Pause,
    /// The plan removes protected machines, and no user has confirmed it.
    Confirmation,
    /// The plan removes machines, and starts only after this notice period.
    Notice(Span),
}

/// How an engine exited.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum EngineExit {
    /// Everything is as desired, or an observe-only engine has completed its observation.
    Converged,
    /// Some steps failed permanently, and the others are done. Contains the failed steps' titles and errors.
    Incomplete(Vec<(String, ApiError)>),
    /// Cancelled on request.
    Cancelled,
    /// The plan that the user approved is outdated, so nothing was done.
    Stale {
        /// Fingerprint of the plan that was shown.
        shown: u64,
        /// Fingerprint of the plan that is needed now.
        found: u64,
    },
}
