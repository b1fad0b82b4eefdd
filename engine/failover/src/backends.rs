//! Which backends a load balancer bypasses while machines are avoided, and how they return.

/// How long a machine takes to get its full share of connections again, in milliseconds.
pub const BACKEND_RETURN_MS: u64 = 30_000;

/// Returns whether the load balancer on the machine `own` uses `backend` only if no other backend is healthy.
///
/// A load balancer at the avoided provider keeps using that provider's machines, because it is the links to the other
/// providers that are degraded.
pub fn bypasses_backend<M: Copy>(
    own: M,
    backend: M,
    is_avoided: impl Fn(M) -> bool,
    is_at_avoided_provider: impl Fn(M) -> bool,
) -> bool {
    if is_at_avoided_provider(own) {
        !is_at_avoided_provider(backend)
    } else {
        is_avoided(backend)
    }
}

/// Returns the weight of a backend in percent, given the milliseconds since it was last bypassed.
#[must_use]
pub fn returning_weight(elapsed_ms: u64) -> u64 {
    100 * elapsed_ms.min(BACKEND_RETURN_MS) / BACKEND_RETURN_MS
}
