//! Tolerations of a workload's pods.

use super::TaintEffect;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Allows pods to run on nodes with a matching taint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Toleration {
    /// The key of the taint.
    pub key: String,
    /// How the value of the taint is matched.
    #[serde(default)]
    pub operator: TolerationOperator,
    /// The value of the taint, for `Equal`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// The effect of the taint; by default any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<TaintEffect>,
}

/// How a toleration compares the value of a taint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum TolerationOperator {
    /// The value of the taint must equal `value`.
    #[default]
    Equal,
    /// The taint may have any value.
    Exists,
}
