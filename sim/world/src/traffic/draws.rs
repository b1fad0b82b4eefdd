//! The random draws that decide when a request begins and how its client behaves.

use super::connect::ClientOs;
use quorate_model::random::{SeededRng, below, mix};

/// What decides about the requests that are still to come.
#[derive(Debug, Clone)]
pub(crate) struct ArrivalDraws {
    pub(super) gaps: SeededRng,
    pub(super) request_seeds: SeededRng,
}

/// The random draws of a request.
pub(crate) struct RequestDraw {
    pub(crate) seed: u64,
    pub(crate) os: ClientOs,
    pub(crate) resolver: u16,
    pub(crate) connection: Option<u16>,
}

/// The `n`-th random bits of the request with this seed.
#[inline(always)]
pub(crate) fn bits(seed: u64, n: u64) -> u64 {
    mix(seed.wrapping_add(n.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
}

/// Its `n`-th draw below `limit`.
pub(crate) fn draw(seed: u64, n: u64, limit: u64) -> u64 {
    below(bits(seed, n), limit)
}

/// The draws of a request by purpose. The halves of its seed choose its system and its resolver.
pub(crate) const POD: u64 = 0;

/// This and the next one give its times on a clear way.
pub(crate) const TIMES: u64 = 1;

pub(super) const KEEP_ALIVE: u64 = 3;

pub(super) const CONNECTION: u64 = 4;

/// Further draws order the addresses: one for each position.
pub(crate) const ORDER: u64 = 5;
