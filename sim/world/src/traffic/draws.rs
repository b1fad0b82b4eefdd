//! The random values (*draws*) that determine when a request starts and how its client behaves.

use super::connect::ClientOs;
use quorate_model::random::{SeededRng, below, mix};

/// The random generators that determine future requests.
#[derive(Debug, Clone)]
pub(crate) struct ArrivalDraws {
    pub(super) gaps: SeededRng,
    pub(super) request_seeds: SeededRng,
}

pub(crate) struct RequestDraw {
    pub(crate) seed: u64,
    pub(crate) os: ClientOs,
    pub(crate) resolver: u16,
    /// The index of the keep-alive connection that the request uses, if any.
    pub(crate) connection: Option<u16>,
}

/// The `n`-th random bits of the request with this seed.
#[inline(always)]
pub(crate) fn bits(seed: u64, n: u64) -> u64 {
    mix(seed.wrapping_add(n.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
}

/// The `n`-th draw below `limit` of the request with this seed.
pub(crate) fn draw(seed: u64, n: u64, limit: u64) -> u64 {
    below(bits(seed, n), limit)
}

/// The index of the draw that chooses a request's pod. The request's operating system and resolver need no draw: they
/// come from the two halves of its seed.
pub(crate) const POD: u64 = 0;

/// This draw and the next one determine a request's times on the fast path.
pub(crate) const TIMES: u64 = 1;

pub(super) const KEEP_ALIVE: u64 = 3;

pub(super) const CONNECTION: u64 = 4;

/// The draws from this index on shuffle the addresses of a DNS answer, with one draw for each position.
pub(crate) const ORDER: u64 = 5;
