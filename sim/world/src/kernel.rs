//! The foundation of the simulated world: virtual time, fast random draws, and the hash chain of a run.
//!
//! This module does not depend on what the events mean.

pub(crate) mod draws;
mod queue;

pub use queue::SimQueue;

use quorate_model::random::mix;

/// The hash chain of a run, which yields its trace hash. Two chains are equal only if the same events happened in the
/// same order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HashChain {
    state: u64,
    event_count: u64,
}

impl Default for HashChain {
    fn default() -> Self {
        Self {
            state: 0x5155_4F52_4154_4521,
            event_count: 0,
        }
    }
}

impl HashChain {
    /// Adds an event and its time.
    #[inline]
    pub fn add(&mut self, event: u64, time: u64) {
        let word = event.wrapping_mul(0xD6E8_FEB8_6659_FD93) ^ time.rotate_left(32);
        // This step is a bijection, so different words give different states. `hash` mixes the bits fully.
        let product = (self.state ^ word).wrapping_mul(0x94D0_49BB_1331_11EB);
        self.state = product ^ product >> 32;
        self.event_count += 1;
    }

    /// The hash of all events so far, in order.
    #[must_use]
    pub fn hash(&self) -> u64 {
        mix(self.state ^ self.event_count)
    }

    /// The number of events so far.
    #[must_use]
    pub fn event_count(&self) -> u64 {
        self.event_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chain_hash_depends_on_order() {
        let (mut a, mut b) = (HashChain::default(), HashChain::default());
        a.add(1, 10);
        a.add(2, 10);
        b.add(2, 10);
        b.add(1, 10);
        assert_ne!(a.hash(), b.hash());
    }
}
