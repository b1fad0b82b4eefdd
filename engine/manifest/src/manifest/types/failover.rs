//! What the failover agents on the machines do.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An agent on every machine moves traffic away from what is lost, within seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Failover {
    /// The pods of a node leave their Services when a majority of the control planes does not reach it.
    pub endpoints: bool,
    /// Two machines that lose each other send through a third one.
    pub detours: bool,
}

impl Default for Failover {
    fn default() -> Self {
        Self {
            endpoints: true,
            detours: true,
        }
    }
}
