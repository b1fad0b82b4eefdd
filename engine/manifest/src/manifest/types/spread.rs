//! Kinds of failure domains, and how pods are spread across them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A failure domain. Providers contain regions, regions contain zones, and zones contain nodes.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Domain {
    /// One machine.
    Node,
    /// One zone.
    Zone,
    /// One region.
    Region,
    /// One provider.
    #[default]
    Provider,
}

/// A topology spread constraint for the pods of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Spread {
    /// The kind of failure domain across which the pods are spread.
    pub across: Domain,
    /// The maximum difference in the number of pods between any two failure domains.
    #[serde(default = "default_max_skew")]
    pub max_skew: u32,
    /// How to handle a pod that would violate the constraint.
    #[serde(default)]
    pub when_unsatisfiable: WhenUnsatisfiable,
}

/// How Kubernetes handles a pod that would violate a topology spread constraint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum WhenUnsatisfiable {
    /// The pod stays pending.
    #[default]
    DoNotSchedule,
    /// The pod is scheduled where it causes the least skew.
    ScheduleAnyway,
}

fn default_max_skew() -> u32 {
    1
}
