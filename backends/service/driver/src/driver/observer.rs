//! The updates that a run reports while it runs, for progress displays and metrics.
//!
//! Every update is durable before it is reported. This module does not display updates.

use super::StopRequest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallId, CallResult};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::plan::{Plan, expected_duration};
use quorate_reconcile::seam::Notice;
use std::sync::Arc;

/// A call that has no response yet.
#[derive(Debug, Clone)]
pub struct RunningCall {
    /// The call's ID.
    pub id: CallId,
    /// The request.
    pub call: Arc<Call>,
    /// When the call started.
    pub since: Time,
    /// When the driver stops waiting for the response.
    pub deadline: Time,
    /// How long such a call usually takes.
    pub expected: Span,
}

impl RunningCall {
    pub(super) fn new(id: CallId, call: Arc<Call>, since: Time, deadline: Time) -> Self {
        Self {
            id,
            since,
            deadline,
            expected: expected_duration(call.verb, call.kind),
            call,
        }
    }

    /// The call's verb and target, such as `create shop/cp/1`.
    #[must_use]
    pub fn title(&self) -> String {
        format!("{} {}", self.call.verb, self.call.target)
    }
}

/// An event in a run, as reported to a [`RunObserver`].
#[derive(Debug, Clone, Copy)]
pub enum RunEvent<'a> {
    /// The run starts to execute this plan.
    Plan(&'a Plan),
    /// The engine reports a decision.
    Notice(&'a Notice),
    /// This journal entry is now durable.
    Recorded(&'a JournalEntry),
    /// The driver is starting this call.
    Called(&'a RunningCall),
    /// A call got its response, or its deadline has passed.
    Responded(&'a RunningCall, &'a CallResult),
    /// All running calls, oldest first. Reported after every event of the engine.
    InFlight(&'a [&'a RunningCall]),
    /// A stop request has arrived: the first cancels the run, and the second stops it immediately.
    Signal {
        /// The kind of request.
        signal: StopRequest,
        /// Whether running calls may still finish. A user's first signal counts as the first request even after a
        /// hangup or a restart.
        first: bool,
    },
}

/// Receives the events of a run. Must not block, because the run waits for the observer.
pub trait RunObserver: Send {
    /// Reports an event. `now` is the engine's time.
    fn notify(&mut self, now: Time, event: RunEvent<'_>);
}

/// An observer that ignores all events.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoopObserver;

impl RunObserver for NoopObserver {
    fn notify(&mut self, _now: Time, _event: RunEvent<'_>) {}
}

impl<F: FnMut(Time, RunEvent<'_>) + Send> RunObserver for F {
    fn notify(&mut self, now: Time, event: RunEvent<'_>) {
        self(now, event);
    }
}
