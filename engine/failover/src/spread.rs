//! Whether a workload has lost its spread over providers, and which evictions restore it after an outage.
//!
//! The functions take the number of the workload's pods at each provider.

use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Pods are rebalanced only after all machines have been healthy for this number of seconds.
pub const RESPREAD_CALM_SECONDS: u64 = 60;

/// The backoff after each eviction that did not improve the spread. One more such eviction ends the attempts.
const BACKOFF_SECONDS: [u64; 2] = [600, 3_600];

/// Returns the providers that have at least two more pods than one of `targets`, the fullest first.
#[must_use]
pub fn crowded_providers<P: Copy + Ord>(pods: &BTreeMap<P, usize>, targets: &[P]) -> Vec<P> {
    let fewest = targets.iter().map(|it| pods.get(it).unwrap_or(&0)).min();
    let is_crowded = |it: &P| fewest.is_some_and(|fewest| pods[it] >= fewest + 2);
    let mut crowded: Vec<_> = pods.keys().copied().filter(is_crowded).collect();
    crowded.sort_by_key(|it| Reverse(pods[it]));
    crowded
}

/// Whether one of the providers that the workload can use has none of its pods, while another has several.
#[must_use]
pub fn has_lost_spread<P: Copy + Ord>(pods: &BTreeMap<P, usize>, usable: &[P]) -> bool {
    let is_empty = |it: &P| pods.get(it).is_none_or(|count| *count == 0);
    let empty: Vec<_> = usable.iter().copied().filter(is_empty).collect();
    !crowded_providers(pods, &empty).is_empty()
}

/// Returns how concentrated the pods are: the sum of the squared pod counts. It decreases exactly when a pod moves to a
/// provider that had at least two fewer pods.
#[must_use]
pub fn concentration<P>(pods: &BTreeMap<P, usize>) -> usize {
    pods.values().map(|it| it * it).sum()
}

/// Limits the evictions of one workload after an outage. Agents store this value, so new fields need defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RespreadBudget {
    /// How many pods the outage displaced that have not moved back.
    pub displaced: usize,
    /// How many evictions did not improve the spread.
    pub failures: usize,
}

impl RespreadBudget {
    /// Records an eviction's result. Returns the seconds until the next eviction, or `None` if no more are allowed.
    pub fn record(&mut self, has_improved: bool) -> Option<u64> {
        if has_improved {
            self.displaced = self.displaced.saturating_sub(1);
            (self.displaced > 0).then_some(0)
        } else {
            self.failures += 1;
            BACKOFF_SECONDS.get(self.failures - 1).copied()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_moves_only_if_that_evens_out_the_providers() {
        for (counts, crowded, is_lost) in [
            (&[2, 1][..], "a", true),
            (&[2, 4, 0], "ba", true),
            (&[3, 2, 1], "a", false),
            (&[1, 1], "", false),
            (&[0, 2, 1], "", false),
        ] {
            let pods = ('a'..).zip(counts.iter().copied()).collect();
            assert_eq!(String::from_iter(crowded_providers(&pods, &['c'])), crowded);
            assert_eq!(has_lost_spread(&pods, &['c']), is_lost, "{counts:?}");
        }
    }
}
