//! PodDisruptionBudgets.

use super::Workload;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Value;
use std::fmt;

/// A PodDisruptionBudget that selects the pods of a workload. Several workloads can share one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WorkloadBudget {
    /// The budget's namespace and name, such as `shop/web`.
    pub name: String,
    /// The requirement for all selected pods together.
    pub rule: BudgetRule,
    /// Whether the `unhealthyPodEvictionPolicy` is `AlwaysAllow`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub always_evicts_unhealthy: bool,
}

impl WorkloadBudget {
    /// The budget that Quorate generates to keep `min_available` pods of a workload, or `None` if that is 0.
    #[must_use]
    pub fn generated(workload: &str, min_available: u32) -> Option<Self> {
        (min_available > 0).then(|| Self {
            name: format!("default/{workload}"),
            rule: BudgetRule::MinAvailable(PodAmount::Count(min_available)),
            always_evicts_unhealthy: false,
        })
    }
}

impl Workload {
    /// The PodDisruptionBudgets that select the workload's pods.
    #[must_use]
    pub fn budgets(&self) -> Vec<WorkloadBudget> {
        match &self.object {
            Some(object) if !object.budgets.is_empty() => object.budgets.clone(),
            _ => Vec::from_iter(WorkloadBudget::generated(
                &self.name,
                self.disruption_budget(),
            )),
        }
    }
}

/// The requirement of a budget. Displayed as in its spec: `maxUnavailable: 10%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum BudgetRule {
    /// This many pods must be ready.
    MinAvailable(PodAmount),
    /// This many pods may be unavailable.
    MaxUnavailable(PodAmount),
}

/// A number of pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodAmount {
    /// An absolute number.
    Count(u32),
    /// A percentage of all pods, rounded up.
    Percent(u32),
}

impl BudgetRule {
    /// How many pods must be ready out of a total of `pods`.
    #[must_use]
    pub fn desired_healthy(self, pods: usize) -> usize {
        let count = |amount| match amount {
            PodAmount::Count(count) => count as usize,
            PodAmount::Percent(percent) => (pods * percent as usize).div_ceil(100),
        };
        match self {
            Self::MinAvailable(amount) => count(amount),
            Self::MaxUnavailable(amount) => pods.saturating_sub(count(amount)),
        }
    }
}

impl fmt::Display for BudgetRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (field, amount) = match self {
            Self::MinAvailable(amount) => ("minAvailable", amount),
            Self::MaxUnavailable(amount) => ("maxUnavailable", amount),
        };
        match amount {
            PodAmount::Count(count) => write!(f, "{field}: {count}"),
            PodAmount::Percent(percent) => write!(f, "{field}: {percent}%"),
        }
    }
}

impl<'de> Deserialize<'de> for PodAmount {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(input)?;
        let count = value.as_u64().and_then(|count| count.try_into().ok());
        let percent = || value.as_str()?.strip_suffix('%')?.parse().ok();
        let amount = count
            .map(Self::Count)
            .or_else(|| percent().map(Self::Percent));
        amount.ok_or_else(|| de::Error::custom(format!("{value} is not a number or a percentage")))
    }
}

impl Serialize for PodAmount {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Count(count) => output.serialize_u32(*count),
            Self::Percent(percent) => output.serialize_str(&format!("{percent}%")),
        }
    }
}
