//! A pod template, compiled to the indexes of the catalog.

use crate::pod::PodTemplate;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Template {
    pub(super) source: Arc<PodTemplate>,
    /// The hash of the namespace and labels.
    pub(super) hash: u64,
    pub(super) rules: usize,
    pub(super) tolerates_unreachable: bool,
    /// Resource indexes with their non-zero amounts. Each pod also takes one slot of the node's pod limit.
    pub(super) requests: Vec<(usize, u64)>,
    /// The CPU and memory requests. `scored` has the same values, with defaults in place of zeros.
    pub(super) main_requests: [u64; 2],
    pub(super) scored: [u64; 2],
    pub(super) strict_spread: Vec<Spread>,
    pub(super) preferred_spread: Vec<Spread>,
    /// All terms share one counter, because a pod counts only if every term selects it.
    pub(super) affinity: Vec<Term>,
    pub(super) anti_affinity: Vec<Term>,
    pub(super) preferences: Vec<(Term, i64)>,
}

/// A compiled affinity term: the index of the set of pods that it counts, and the index of its topology key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Term {
    pub(super) counter: usize,
    pub(super) key: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Spread {
    /// The index of the template that has this constraint.
    pub(super) template: usize,
    pub(super) is_strict: bool,
    pub(super) term: Term,
    pub(super) max_skew: u32,
    pub(super) min_domains: u32,
    pub(super) selects_itself: bool,
    pub(super) honors_affinity: bool,
    pub(super) honors_taints: bool,
}
