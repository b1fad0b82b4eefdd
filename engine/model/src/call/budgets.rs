//! PodDisruptionBudgets that let no pod go, and so hold up a drain.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A PodDisruptionBudget that lets no pod of a node go.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlockingBudget {
    /// Its namespace and name, such as `default/db`.
    pub name: String,
    /// Why it lets none go.
    pub cause: BudgetCause,
}

/// Why a disruption budget lets no pod go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BudgetCause {
    /// It asks for as many healthy pods as there should be at all.
    Never,
    /// Too few of its pods are healthy now.
    Unhealthy,
    /// Another budget has the same pod, and Kubernetes evicts no pod that has two.
    Overlap,
    /// It selects only the primary of a database.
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
