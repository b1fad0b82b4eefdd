//! A pod template, compiled to the indexes of the catalog.

use crate::pod::PodTemplate;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Template {
    pub(super) source: Arc<PodTemplate>,
    /// The hash of the namespace and labels.
    pub(super) hash: u64,
    /// The index of the pod's node selector, node affinity and tolerations in the catalog.
    pub(super) rules: usize,
    pub(super) tolerates_unreachable: bool,
    /// Resource indexes with their non-zero amounts. Each pod also takes one slot of the node's pod limit.
    pub(super) requests: Vec<(usize, u64)>,
    /// The CPU and memory requests.
    pub(super) cpu_and_memory: [u64; 2],
    /// The CPU and memory requests, with kube-scheduler's scoring defaults in place of zeros.
    pub(super) scoring_requests: [u64; 2],
    /// The spread constraints with `DoNotSchedule`.
    pub(super) strict_spread: Vec<Spread>,
    /// The spread constraints with `ScheduleAnyway`.
    pub(super) preferred_spread: Vec<Spread>,
    /// The required pod affinity. All terms share one counter, because a pod counts only if every term selects it.
    pub(super) affinity: Vec<Term>,
    pub(super) anti_affinity: Vec<Term>,
    /// The preferred terms of pod affinity and anti-affinity, with their weights. Anti-affinity has negative weights.
    pub(super) preferences: Vec<(Term, i64)>,
}

/// A compiled affinity term: the index of the set of pods that it counts, and the index of its topology key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Term {
    pub(super) counter: usize,
    pub(super) key: usize,
}

/// A compiled topology spread constraint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Spread {
    /// The index of the template that has this constraint.
    pub(super) template: usize,
    /// Whether `whenUnsatisfiable` is `DoNotSchedule`.
    pub(super) is_strict: bool,
    pub(super) term: Term,
    pub(super) max_skew: u32,
    pub(super) min_domains: u32,
    pub(super) selects_itself: bool,
    /// Whether `nodeAffinityPolicy` is `Honor`.
    pub(super) honors_affinity: bool,
    /// Whether `nodeTaintsPolicy` is `Honor`.
    pub(super) honors_taints: bool,
}
