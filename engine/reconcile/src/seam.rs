//! The seam between the engine and a world, simulated or real: plain data, no trait.
//!
//! # The contract
//!
//! A driver is a short loop around `handle(now, event) -> effects`. Both sides may rely on these
//! rules, and every driver asserts them with [`crate::contract::Contract`]:
//!
//! 1. Effects are carried out in order, and an [`Effect::Call`] starts only when every
//!    [`Effect::Record`] before it is durable.
//! 2. Every call gets exactly one [`Event::Answer`], at the latest at its deadline, then with
//!    `ErrorClass::Unknown`. A repeated call carries the same `IdempotencyKey`, and its work is
//!    done once.
//! 3. Time and randomness come in as arguments. `now` never goes back, and an [`Effect::WakeAt`] is
//!    never in the past.
//! 4. The engine has a budget of events. When it is used up the driver ends the run and says so: an
//!    engine that always asks to be woken at once never hangs a run.
//! 5. After a crash the journal is all there is: a new engine made from it goes on.

use crate::journal::JournalEntry;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, Call, CallId, CallResult};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// What the driver tells the engine.
#[derive(Debug, Clone)]
#[expect(clippy::large_enum_variant, reason = "most values are responses")]
pub enum Event {
    /// Start, or start again after a crash.
    Start,
    /// A call was answered.
    Answer {
        /// The answered call.
        call: CallId,
        /// The answer.
        outcome: CallResult,
    },
    /// The time of an [`Effect::WakeAt`] has come. Additional wake-ups do no harm.
    Wake,
    /// Start no more calls; wait for those that run.
    Cancel,
}

/// What the engine asks the driver to do.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Write this to the journal, durably.
    Record(JournalEntry),
    /// Make this call, once every entry recorded before it is durable.
    Call {
        /// The answer carries the same id.
        id: CallId,
        /// The request.
        call: Arc<Call>,
        /// The latest time for an answer.
        deadline: Time,
    },
    /// Send [`Event::Wake`] at this time.
    WakeAt(Time),
    /// Tell people and the trace what the engine decided.
    Notify(Notice),
    /// The engine has nothing more to do.
    Done(EngineExit),
}

/// What the engine decided and why, for people and the trace.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Notice {
    /// The engine has observed everything and made a plan.
    Planned {
        /// The number of steps.
        steps: u32,
        /// Resources that the plan leaves alone, and why.
        held: Vec<String>,
    },
    /// A step has begun.
    Started {
        /// Its title, such as `create shop/htz-cp/1`.
        step: String,
        /// Its index in the plan. Titles can repeat. Traces do not have it.
        #[serde(skip)]
        index: u32,
    },
    /// A step has succeeded.
    Finished {
        /// Its title.
        step: String,
        /// Its index in the plan.
        #[serde(skip)]
        index: u32,
        /// The time since it began.
        took: Span,
    },
    /// A step will be retried.
    Retrying {
        /// Its title.
        step: String,
        /// Its index in the plan.
        #[serde(skip)]
        index: u32,
        /// The cause.
        #[serde(rename = "fault")]
        error: ApiError,
        /// The time until then.
        after: Span,
    },
    /// A step waits for data: for copies that move or are rebuilt, or for the storage to work.
    Waiting {
        /// Its title.
        step: String,
        /// Its index in the plan.
        #[serde(skip)]
        index: u32,
        /// What it waits for, and how much is left.
        reason: String,
    },
    /// A step has used up its time while data were moving, a machine is broken, a member of etcd has returned, or an
    /// add-on is not ready yet. That is no failure: the next plan goes on from what it observes.
    Postponed {
        /// Its title.
        step: String,
        /// Its index in the plan.
        #[serde(skip)]
        index: u32,
    },
    /// A membership change goes against our policy, because the user forced it.
    Forced {
        /// Its title.
        step: String,
        /// The quorum guard's reason against it.
        refusal: String,
    },
    /// A step has failed for good.
    Failed {
        /// Its title.
        step: String,
        /// Its index in the plan.
        #[serde(skip)]
        index: u32,
        /// The cause.
        #[serde(rename = "fault")]
        error: ApiError,
    },
    /// Everything is as desired.
    Converged,
    /// An autoscaled pool gets another size.
    Scaled {
        /// Its name.
        pool: String,
        /// The new number of nodes.
        size: u32,
        /// The cause.
        reason: String,
    },
    /// Pods wait, and no autoscaled pool can help them.
    NotScaled {
        /// Which pods, and the cause for each pool.
        why: String,
    },
    /// The independent check found problems, so the plan is not carried out.
    Refused {
        /// The problems.
        problems: Vec<String>,
    },
    /// The engine has observed everything, and changes nothing in this round.
    Withheld {
        /// What it waits for.
        cause: WaitReason,
        /// The same for people, with what they can do.
        why: String,
    },
}

/// Why an engine changes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WaitReason {
    /// Machines know a state that is not this one.
    OtherState,
    /// The manifest says `paused`.
    Pause,
    /// The plan removes protected machines, and no person has confirmed it.
    Confirmation,
    /// The plan removes machines, and begins after this time.
    Notice(Span),
}

/// How an engine ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum EngineExit {
    /// Everything is as desired; or the engine was only to observe, and has.
    Converged,
    /// Some steps failed for good, and the others are done. Titles with their errors.
    Incomplete(Vec<(String, ApiError)>),
    /// Cancelled on request.
    Cancelled,
    /// The plan that the user agreed to is outdated, so nothing was done.
    Stale {
        /// Fingerprint of the plan that was shown.
        shown: u64,
        /// Fingerprint of the plan that is needed now.
        found: u64,
    },
}
