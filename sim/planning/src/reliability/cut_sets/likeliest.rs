//! Finds the likeliest of all minimal cut sets without listing the others.

use super::CutSetDiagram;
use crate::reliability::FailureEventId;
use crate::reliability::arena::{DiagramRef, ONE};
use std::collections::BinaryHeap;

impl CutSetDiagram {
    /// Returns the `limit` likeliest sets with their probabilities, in descending order. Sets that never occur are left
    /// out.
    pub(in crate::reliability) fn likeliest(
        &self,
        order: &[FailureEventId],
        p_failed: &[f64],
        limit: usize,
    ) -> Vec<(Vec<FailureEventId>, f64)> {
        let weights: Vec<f64> = order.iter().map(|event| p_failed[event.0]).collect();
        // For each node, the probability of its likeliest set.
        let mut best = vec![0.0; self.arena.len()];
        best[ONE as usize] = 1.0;
        for at in 2..best.len() {
            let node = self.arena.node(at as DiagramRef);
            let with_event: f64 = weights[node.level as usize] * best[node.high as usize];
            best[at] = with_event.max(best[node.low as usize]);
        }
        let mut found = Vec::new();
        let mut chosen: Vec<(u32, usize)> = Vec::new();
        let mut open = BinaryHeap::new();
        let mut sequence = 0;
        open.push(PartialCutSet::new(
            best[self.root as usize],
            sequence,
            1.0,
            self.root,
            0,
        ));
        while let Some(next) = open.pop() {
            if next.bound == 0.0 || found.len() == limit {
                break;
            }
            if next.at == ONE {
                found.push((unwind(&chosen, next.last, order), next.product));
                continue;
            }
            let node = self.arena.node(next.at);
            let with_event = next.product * weights[node.level as usize];
            chosen.push((node.level, next.last));
            let branches = [
                (with_event, node.high, chosen.len()),
                (next.product, node.low, next.last),
            ];
            for (so_far, at, last) in branches {
                sequence += 1;
                let bound = so_far * best[at as usize];
                open.push(PartialCutSet::new(bound, sequence, so_far, at, last));
            }
        }
        found.sort_by(|a, b| b.1.total_cmp(&a.1));
        found
    }
}

/// A set that is being built in the best-first search. `bound` is the highest probability that it can reach.
#[derive(Debug, Clone, Copy)]
struct PartialCutSet {
    bound: f64,
    /// Increases with each new partial set, and breaks ties.
    sequence: u64,
    /// The probability that all events chosen so far have failed.
    product: f64,
    at: DiagramRef,
    /// The 1-based position of the set's last event in the list of chosen events, or 0 if the set is empty.
    last: usize,
}

impl PartialCutSet {
    fn new(bound: f64, sequence: u64, product: f64, at: DiagramRef, last: usize) -> Self {
        Self {
            bound,
            sequence,
            product,
            at,
            last,
        }
    }
}

impl Ord for PartialCutSet {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        // For equal bounds the newest set goes first; otherwise the search would expand all of them.
        let rounded = |bound: f64| (libm::log(bound) * 1e9) as i64;
        let bound = rounded(self.bound).cmp(&rounded(other.bound));
        bound.then(self.sequence.cmp(&other.sequence))
    }
}

impl PartialOrd for PartialCutSet {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for PartialCutSet {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for PartialCutSet {}

/// Returns the events of a set, by following the links in `chosen` back from the set's last event.
fn unwind(
    chosen: &[(u32, usize)],
    mut last: usize,
    order: &[FailureEventId],
) -> Vec<FailureEventId> {
    let mut events = Vec::new();
    while last > 0 {
        let (level, previous) = chosen[last - 1];
        events.push(order[level as usize]);
        last = previous;
    }
    events.reverse();
    events
}
