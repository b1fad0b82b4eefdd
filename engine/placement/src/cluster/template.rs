//! A template in the numbers of the catalog.

use crate::pod::PodTemplate;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Template {
    pub(super) source: Arc<PodTemplate>,
    /// Of its namespace and labels.
    pub(super) hash: u64,
    pub(super) rules: usize,
    pub(super) tolerates_unreachable: bool,
    /// Resources with their amounts, none of them 0. Each pod takes one of the node's pods.
    pub(super) requests: Vec<(usize, u64)>,
    /// The requests of CPU and memory.
    pub(super) main_requests: [u64; 2],
    pub(super) scored: [u64; 2],
    pub(super) strict_spread: Vec<Spread>,
    pub(super) preferred_spread: Vec<Spread>,
    /// All terms have one counter: only pods count that every term selects.
    pub(super) affinity: Vec<Term>,
    pub(super) anti_affinity: Vec<Term>,
    pub(super) preferences: Vec<(Term, i64)>,
}

/// Pods by the domains of a topology key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Term {
    pub(super) counter: usize,
    pub(super) key: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Spread {
    /// The number of the template that has this constraint.
    pub(super) template: usize,
    pub(super) is_strict: bool,
    pub(super) term: Term,
    pub(super) max_skew: u32,
    pub(super) min_domains: u32,
    pub(super) selects_itself: bool,
    pub(super) honors_affinity: bool,
    pub(super) honors_taints: bool,
}
