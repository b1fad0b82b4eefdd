//! WireGuard sessions of the mesh: a handshake may delay a path that reopens.
//!
//! A session lasts 180 s without a handshake (`REJECT_AFTER_TIME`). A path that was cut for less
//! time is usable at once. After a longer cut the first packet starts a handshake, which both sides
//! repeat every 5 s (`REKEY_TIMEOUT`, plus up to a third of a second of jitter); a peer behind NAT
//! can only dial out. Timers: WireGuard paper, section 6.

use quorate_manifest::time::Span;
use quorate_model::random::{Seed, mix};

/// How long a session lasts without a handshake (`REJECT_AFTER_TIME`).
pub(super) const REJECT_AFTER: Span = Span::from_secs(180);

/// The longest time between two handshake attempts: `REKEY_TIMEOUT` plus its jitter.
const REKEY_TIMEOUT: Span = Span::from_ms(5_333);

/// The time until the first handshake after a path has reopened for the `reopening`th time. It is the same in both
/// directions.
pub(super) fn first_handshake(
    seed: Seed,
    (from, to): (usize, usize),
    reopening: u32,
    nat: bool,
) -> Span {
    let pair = (from.min(to) as u64) << 32 | from.max(to) as u64;
    let key = mix(pair) ^ u64::from(reopening);
    let mut rng = seed.stream_of(key, "mesh-handshake");
    let attempts = [rng.below(REKEY_TIMEOUT.0), rng.below(REKEY_TIMEOUT.0)];
    Span(if nat {
        attempts[0]
    } else {
        attempts[0].min(attempts[1])
    })
}
