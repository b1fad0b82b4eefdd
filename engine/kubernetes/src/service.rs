//! Services and disruption budgets: objects that select pods.

use crate::error::ReadError;
use crate::metadata::{Name, Object};
use crate::stream::RawObject;
use quorate_placement::{LabelSelector, Labels};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;
use std::fmt;

/// A Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// Where it begins in the input.
    pub line: usize,
    /// Selects its backends; none if something else names them.
    pub selector: Option<LabelSelector>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct ServiceSpec {
    r#type: String,
    selector: Labels,
}

impl Service {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<ServiceSpec> = raw.parse()?;
        let selects = !spec.selector.is_empty() && spec.r#type != "ExternalName";
        let service = Self {
            line: raw.line,
            selector: selects.then(|| LabelSelector::of(spec.selector)),
        };
        Ok((metadata.name(), service))
    }
}

/// A PodDisruptionBudget.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    /// Where it begins in the input.
    pub line: usize,
    /// Selects its pods; none selects no pod.
    pub selector: Option<LabelSelector>,
    /// What it demands.
    pub rule: BudgetRule,
    /// The number of its pods that their controllers want, if Kubernetes has counted them.
    pub expected: Option<u32>,
}

/// What a budget demands. Shown as in its spec: `maxUnavailable: 10%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BudgetRule {
    /// So many pods have to be ready.
    MinAvailable(PodAmount),
    /// So many may be missing.
    MaxUnavailable(PodAmount),
}

/// A number of pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodAmount {
    /// So many.
    Count(u32),
    /// This share of all, rounded up.
    Percent(u32),
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct BudgetSpec {
    selector: Option<LabelSelector>,
    min_available: Option<PodAmount>,
    max_unavailable: Option<PodAmount>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct BudgetStatus {
    expected_pods: u32,
}

impl Budget {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let budget: Object<BudgetSpec, BudgetStatus> = raw.parse()?;
        let rule = match (budget.spec.max_unavailable, budget.spec.min_available) {
            (Some(amount), _) => BudgetRule::MaxUnavailable(amount),
            (None, amount) => BudgetRule::MinAvailable(amount.unwrap_or(PodAmount::Count(0))),
        };
        let read = Self {
            line: raw.line,
            selector: budget.spec.selector,
            rule,
            expected: Some(budget.status.expected_pods).filter(|pods| *pods > 0),
        };
        Ok((budget.metadata.name(), read))
    }
}

impl BudgetRule {
    /// How many of so many pods have to be ready.
    #[must_use]
    pub fn needed_of(self, pods: usize) -> usize {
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
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(from)?;
        let count = value.as_u64().and_then(|count| count.try_into().ok());
        let percent = || value.as_str()?.strip_suffix('%')?.parse().ok();
        let amount = count
            .map(Self::Count)
            .or_else(|| percent().map(Self::Percent));
        amount.ok_or_else(|| de::Error::custom(format!("{value} is not a number or a percentage")))
    }
}
