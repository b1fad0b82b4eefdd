//! What a run reports while it runs, for progress displays and metrics.
//!
//! Everything is durable before it is reported. Does not know how it is displayed.

use super::StopRequest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallId, CallResult};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::plan::{Plan, expected_duration};
use quorate_reconcile::seam::Notice;
use std::sync::Arc;

/// A call that has no answer yet.
#[derive(Debug, Clone)]
pub struct RunningCall {
    /// Its number.
    pub id: CallId,
    /// What it asks for.
    pub call: Arc<Call>,
    /// When it was made.
    pub since: Time,
    /// When the driver stops waiting for it.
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

    /// `create shop/cp/1`.
    #[must_use]
    pub fn title(&self) -> String {
        format!("{} {}", self.call.verb, self.call.target)
    }
}

/// What happened.
#[derive(Debug, Clone, Copy)]
pub enum RunNews<'a> {
    /// The run starts to carry out this plan.
    Plan(&'a Plan),
    /// The engine decided something.
    Notice(&'a Notice),
    /// This entry is durable now.
    Recorded(&'a JournalEntry),
    /// The driver makes this call now.
    Called(&'a RunningCall),
    /// A call was answered, or its deadline has passed.
    Answered(&'a RunningCall, &'a CallResult),
    /// All running calls, oldest first; after every event.
    InFlight(&'a [&'a RunningCall]),
    /// A signal asks the run to stop: the first one cancels, the second one stops at once.
    Signal {
        /// Which one.
        signal: StopRequest,
        /// Whether it is the first one.
        first: bool,
    },
}

/// Is told what a run does. Must not block, because the run waits for it.
pub trait RunObserver: Send {
    /// `now` is the engine's time.
    fn notify(&mut self, now: Time, news: RunNews<'_>);
}

/// Ignores everything.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoopObserver;

impl RunObserver for NoopObserver {
    fn notify(&mut self, _now: Time, _news: RunNews<'_>) {}
}

impl<F: FnMut(Time, RunNews<'_>) + Send> RunObserver for F {
    fn notify(&mut self, now: Time, news: RunNews<'_>) {
        self(now, news);
    }
}
