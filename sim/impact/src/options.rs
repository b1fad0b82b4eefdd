//! What a user asks of a cluster.

use crate::domain::LossKind;
use crate::result::LostNodes;
use quorate_kubernetes::software::Requirements;
use quorate_manifest::manifest::Resilience;
use quorate_manifest::time::Span;
use std::ops::RangeInclusive;

/// What is asked of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LossOptions {
    /// What it has to survive; if empty, a node, and a zone if it has several.
    pub survive: Vec<LossKind>,
    /// How soon everything has to be back.
    pub rto: Span,
    /// The seeds of the scheduler's choices; at least one.
    pub seeds: RangeInclusive<u64>,
    /// Patterns for the namespaces and workloads that may be down.
    pub ignored: Vec<String>,
    /// The names of the losses to try; if empty, all.
    pub only: Vec<String>,
    /// What the user's file says about workloads.
    pub requirements: Requirements,
    /// What becomes of lost Nodes. By default, those of a cloud are deleted.
    pub lost_nodes: Option<LostNodes>,
    /// The percentage of each workload's pods that has to be back.
    pub min_available: Option<u32>,
    /// Each PodDisruptionBudget has to be met after a loss, too.
    pub strict_budgets: bool,
}

impl Default for LossOptions {
    fn default() -> Self {
        Self {
            survive: Vec::new(),
            rto: Resilience::DEFAULT_RTO,
            seeds: 1..=1,
            ignored: Vec::new(),
            only: Vec::new(),
            requirements: Requirements::default(),
            lost_nodes: None,
            min_available: None,
            strict_budgets: false,
        }
    }
}
