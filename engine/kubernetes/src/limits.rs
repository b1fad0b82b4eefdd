//! LimitRanges and ResourceQuotas: the defaults that a namespace adds to a new pod, and when it refuses a pod.

use crate::error::ReadError;
use crate::metadata::{Name, Object};
use crate::pod_spec::{PodResources, Resources};
use crate::quantity::Quantities;
use crate::stream::RawObject;
use quorate_placement::ResourceList;
use serde::Deserialize;
use serde::de::IgnoredAny;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Default)]
#[serde(default)]
pub(crate) struct LimitRange {
    limits: Vec<Limit>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Limit {
    r#type: String,
    min: Quantities,
    max: Quantities,
    default: Quantities,
    default_request: Quantities,
    max_limit_request_ratio: Quantities,
}

impl LimitRange {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let range: Object<Self> = raw.parse()?;
        Ok((range.metadata.name(), range.spec))
    }

    /// Fills in each container's missing limits and requests, trying the range's fields in the API server's order.
    pub(crate) fn set_defaults(&self, pod: &mut PodResources) {
        for limit in self.limits.iter().filter(|it| it.r#type == "Container") {
            for (_, container) in &mut pod.containers {
                for source in [&limit.default, &limit.max] {
                    container.limits.fill_from(source);
                }
                for source in [
                    &limit.default_request,
                    &limit.default,
                    &limit.max,
                    &limit.min,
                ] {
                    container.requests.fill_from(source);
                }
            }
        }
    }

    /// Whether the range admits a pod whose defaults have been set.
    pub(crate) fn admits(&self, pod: &PodResources) -> bool {
        self.limits.iter().all(|limit| match limit.r#type.as_str() {
            "Container" => pod.containers.iter().all(|(_, it)| {
                let mut defaults = limit.default.iter().chain(limit.max.iter());
                limit.admits(it)
                    && defaults.all(|(name, _)| it.requests.get(name) <= it.limits.get(name))
            }),
            "Pod" => limit.admits(&pod.total()),
            _ => true,
        })
    }
}

impl Limit {
    fn admits(&self, Resources { requests, limits }: &Resources) -> bool {
        let is_within_ratio = |(name, ratio): (&str, u128)| {
            let both = requests.get(name).zip(limits.get(name));
            both.is_some_and(|(request, limit)| {
                limit.saturating_mul(1_000) <= request.saturating_mul(ratio)
            })
        };
        let meets_min = |(name, min): (&str, u128)| requests.get(name) >= Some(min);
        let meets_max = |(name, max): (&str, u128)| limits.get(name).is_some_and(|it| it <= max);
        self.min.iter().all(meets_min)
            && self.max.iter().all(meets_max)
            && self.max_limit_request_ratio.iter().all(is_within_ratio)
    }
}

/// A ResourceQuota.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quota {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The maximum total requests of its pods, and their maximum number under the key `pods`.
    pub hard: ResourceList,
    /// The current total requests of its pods.
    pub used: ResourceList,
    /// Whether it applies only to some pods of its namespace.
    pub is_scoped: bool,
    /// The quota's `limits.*` entries: the maximum total of its pods' resource limits.
    hard_limits: ResourceList,
    /// The current total of its pods' resource limits.
    used_limits: ResourceList,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct QuotaSpec {
    hard: Quantities,
    scopes: Vec<IgnoredAny>,
    scope_selector: Option<IgnoredAny>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct QuotaStatus {
    used: Quantities,
}

fn request_name(key: &str) -> Option<&str> {
    match key {
        "cpu" | "memory" | "ephemeral-storage" | "pods" => Some(key),
        "count/pods" => Some(ResourceList::PODS),
        _ => key.strip_prefix("requests."),
    }
}

fn limit_name(key: &str) -> Option<&str> {
    key.strip_prefix("limits.")
}

impl Quota {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object {
            metadata,
            spec,
            status,
        }: Object<QuotaSpec, QuotaStatus> = raw.parse()?;
        let quota = Self {
            line: raw.line,
            hard: spec.hard.renamed(request_name).into_list(),
            used: status.used.renamed(request_name).into_list(),
            is_scoped: !spec.scopes.is_empty() || spec.scope_selector.is_some(),
            hard_limits: spec.hard.renamed(limit_name).into_list(),
            used_limits: status.used.renamed(limit_name).into_list(),
        };
        Ok((metadata.name(), quota))
    }

    /// Whether the quota admits one more such pod. A quota for CPU or memory refuses a pod that does not specify that
    /// resource. Scopes are not evaluated: a scoped quota is assumed to apply to each resource for which it shows any
    /// usage.
    pub(crate) fn admits(&self, pod: &PodResources) -> bool {
        let fits = |pod: ResourceList, used: &ResourceList, hard: &ResourceList| {
            hard.0.iter().all(|(name, hard)| match pod.0.get(name) {
                None => self.is_scoped || !matches!(name.as_str(), "cpu" | "memory"),
                Some(_) if self.is_scoped && used.get(name) == 0 => true,
                Some(amount) => used.get(name).saturating_add(*amount) <= *hard,
            })
        };
        let Resources { requests, limits } = pod.total();
        let requests = requests.into_list().with(ResourceList::PODS, 1);
        fits(requests, &self.used, &self.hard)
            && fits(limits.into_list(), &self.used_limits, &self.hard_limits)
    }
}
