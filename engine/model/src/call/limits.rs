//! How many calls an adapter accepts, and how long they may take.

use quorate_manifest::time::Span;

/// The timeout of a node drain.
pub const DRAIN_TIMEOUT: Span = Span::from_secs(900);

/// Limits of one adapter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdapterLimits {
    /// The maximum number of concurrent calls; at least 1.
    pub in_flight: u32,
    /// The number of calls that may start together after an idle period; at least 1.
    pub burst: u32,
    /// The token bucket's refill interval, after which one more call may start. Zero means no rate limit.
    pub refill: Span,
    /// How long a new resource may be missing from responses (eventual consistency). The executor waits this long
    /// before it checks the effect of a call that got no response.
    pub settle: Span,
    /// The polling interval. `None` uses the run's interval.
    pub poll: Option<Span>,
}
