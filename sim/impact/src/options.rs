//! The user's options for the assessment of a cluster.

use crate::domain::LossKind;
use crate::result::LostNodes;
use quorate_kubernetes::software::Requirements;
use quorate_manifest::manifest::Resilience;
use quorate_manifest::time::Span;
use std::ops::RangeInclusive;

/// The requirements for a cluster, and the losses to evaluate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LossOptions {
    /// The kinds of loss that the cluster must survive. If empty: a node, and a zone if the cluster has several.
    pub survive: Vec<LossKind>,
    /// The recovery time objective.
    pub rto: Span,
    /// The seeds of the scheduler's choices; at least one.
    pub seeds: RangeInclusive<u64>,
    /// Patterns for the namespaces and workloads that may be down.
    pub ignored: Vec<String>,
    /// The names of the losses to evaluate. If empty, all are evaluated.
    pub only: Vec<String>,
    /// The requirements for workloads from the user's file.
    pub requirements: Requirements,
    /// Whether lost Node objects are kept or deleted. By default, the Nodes of a cloud are deleted.
    pub lost_nodes: Option<LostNodes>,
    /// The percentage of each workload's pods that must recover.
    pub min_available: Option<u32>,
    /// Whether each PodDisruptionBudget must also be met after a loss.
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
