//! How many calls an adapter accepts, and how long they may take.

use quorate_manifest::time::Span;

/// A drain that takes longer fails.
pub const DRAIN_TIMEOUT: Span = Span::from_secs(900);

/// Limits of one adapter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdapterLimits {
    /// Calls in flight at the same time; at least 1.
    pub in_flight: u32,
    /// Calls that may start at once after a pause; at least 1.
    pub burst: u32,
    /// The time after which one more call may start; zero means no rate limit.
    pub refill: Span,
    /// How long a new resource may be missing from answers (eventual consistency). So long the
    /// executor waits before it checks what an unanswered call has done.
    pub settle: Span,
    /// The time between two polls. None: that of the run.
    pub poll: Option<Span>,
}
