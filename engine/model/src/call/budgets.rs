//! PodDisruptionBudgets that allow no eviction, and so block a drain.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A PodDisruptionBudget that allows no eviction of its pods on a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlockingBudget {
    /// Its namespace and name, such as `default/db`.
    pub name: String,
    /// Why it allows no eviction.
    pub cause: BudgetCause,
}

/// Why a disruption budget allows no eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BudgetCause {
    /// The budget requires all of the expected pods to be healthy.
    Never,
    /// Too few of the budget's pods are currently healthy.
    Unhealthy,
    /// Another budget selects the same pod, and Kubernetes does not evict a pod with two budgets.
    Overlap,
    /// The budget selects only the primary of a database.
    Primary,
}

impl fmt::Display for BlockingBudget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match self.cause {
            BudgetCause::Never => "never allows an eviction",
            BudgetCause::Unhealthy => "allows no eviction until more of its pods are healthy",
            BudgetCause::Overlap => {
                "shares a pod with another PodDisruptionBudget, so that pod cannot be evicted"
            }
            BudgetCause::Primary => "allows the eviction of its pod only after a switchover",
        };
        write!(f, "PodDisruptionBudget {} {why}", self.name)
    }
}
