//! Which evictions PodDisruptionBudgets allow.
//!
//! Follows the API server's `pkg/registry/core/pod/storage/eviction.go`.

use quorate_manifest::manifest::{BudgetRule, Workload, WorkloadBudget};
use std::collections::BTreeMap;

/// The status of a PodDisruptionBudget.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BudgetStatus {
    /// The number of pods that the budget selects (`expectedPods`).
    pub expected: usize,
    /// The number of healthy pods (`currentHealthy`).
    pub healthy: usize,
    /// The minimum number of healthy pods (`desiredHealthy`).
    pub needed: usize,
    /// The number of evictions that are allowed now (`disruptionsAllowed`).
    pub allowed: usize,
    /// Whether the `unhealthyPodEvictionPolicy` is `AlwaysAllow`.
    pub always_evicts_unhealthy: bool,
}

impl BudgetStatus {
    /// The status that the disruption controller writes.
    #[must_use]
    pub fn of(rule: BudgetRule, expected: usize, healthy: usize) -> Self {
        let needed = rule.desired_healthy(expected);
        Self {
            expected,
            healthy,
            needed,
            allowed: healthy.saturating_sub(needed),
            always_evicts_unhealthy: false,
        }
    }

    /// Whether the budget allows no disruption even if all its pods are healthy.
    #[must_use]
    pub fn never_allows(&self) -> bool {
        self.needed > 0 && self.needed >= self.expected
    }
}

/// The state of a pod that is to be evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodHealth {
    /// The pod is pending, finished or terminating, so no budget protects it.
    NotRunning,
    /// The pod is running, but not ready.
    NotReady,
    /// The pod is ready.
    Ready,
}

/// Why the API server refuses an eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EvictionRefusal {
    /// The budget requires all its pods to be healthy, so it never allows an eviction.
    Never,
    /// Too few of the budget's pods are healthy now.
    Unhealthy,
    /// More than one budget selects the pod.
    Overlap,
}

/// Why a pod that these budgets select cannot be evicted now, or `None` if it can.
#[must_use]
pub fn eviction_refusal(pod: PodHealth, budgets: &[BudgetStatus]) -> Option<EvictionRefusal> {
    let budget = match (pod, budgets) {
        (PodHealth::NotRunning, _) | (_, []) => return None,
        (_, [only]) => only,
        _ => return Some(EvictionRefusal::Overlap),
    };
    let is_met = budget.needed > 0 && budget.healthy >= budget.needed;
    let is_exempt = pod == PodHealth::NotReady && (is_met || budget.always_evicts_unhealthy);
    if is_exempt || budget.allowed > 0 {
        None
    } else if budget.never_allows() {
        Some(EvictionRefusal::Never)
    } else {
        Some(EvictionRefusal::Unhealthy)
    }
}

/// A PodDisruptionBudget of a manifest, with all the workloads that it selects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesignBudget {
    /// The budget.
    pub budget: WorkloadBudget,
    /// The indexes of the selected workloads in the manifest.
    pub workloads: Vec<usize>,
    /// The total number of replicas of those workloads.
    pub expected: usize,
}

impl DesignBudget {
    /// Returns the budget's status when `healthy` of its pods are ready.
    #[must_use]
    pub fn status(&self, healthy: usize) -> BudgetStatus {
        BudgetStatus {
            always_evicts_unhealthy: self.budget.always_evicts_unhealthy,
            ..BudgetStatus::of(self.budget.rule, self.expected, healthy)
        }
    }
}

/// Returns the distinct budgets of these workloads, sorted by name.
#[must_use]
pub fn design_budgets(workloads: &[Workload]) -> Vec<DesignBudget> {
    let mut by_name = BTreeMap::new();
    for (index, workload) in workloads.iter().enumerate() {
        for budget in workload.budgets() {
            let shared = by_name.entry(budget.name.clone()).or_insert(DesignBudget {
                budget,
                workloads: Vec::new(),
                expected: 0,
            });
            shared.workloads.push(index);
            shared.expected += workload.replicas as usize;
        }
    }
    by_name.into_values().collect()
}
