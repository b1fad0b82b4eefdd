//! One hop of requests, from a set of nodes to their targets.

use std::collections::BTreeMap;

/// Requests per second, by node index.
pub(crate) type NodeRates = BTreeMap<usize, f64>;

/// Requests that some nodes spread evenly over the same targets.
pub(crate) struct RequestHop {
    pub(crate) senders: NodeRates,
    /// The node of each target. If this is empty, the requests fail.
    pub(crate) targets: Vec<usize>,
}

impl RequestHop {
    /// The requests per second of all senders.
    pub(crate) fn rate(&self) -> f64 {
        self.senders.values().sum()
    }

    /// Adds the requests that each target receives.
    pub(crate) fn deliver(&self, received: &mut NodeRates) {
        let rate_per_target = self.rate() / self.targets.len() as f64;
        for target in &self.targets {
            *received.entry(*target).or_default() += rate_per_target;
        }
    }
}
