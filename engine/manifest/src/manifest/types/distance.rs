//! Measured round-trip times in a manifest.

use super::ProviderKind;
use crate::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The round-trip time between two locations, or between two machines in one location.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Distance {
    /// The two locations. For two machines in one location, list that location twice.
    pub between: [Place; 2],
    /// The round-trip time.
    pub rtt: Duration,
    /// The mean deviation of the round-trip time. Defaults to a typical value for the distance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Duration>,
    /// The statistic that `rtt` represents, such as `p50`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub statistic: String,
    /// The date of the measurement, such as `2026-11-22`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub date: String,
    /// The source of the measurement.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub source: String,
}

/// A location, as named in the built-in catalog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Place {
    /// The type of the provider.
    #[serde(rename = "type")]
    pub kind: ProviderKind,
    /// The name of the region in the provider's API. If the provider has no regions, use the region
    /// name that its pools have.
    pub region: String,
}
