//! Planned changes in a scenario.

use super::clients::is_false;
use quorate_manifest::units::Duration;
use quorate_world::world::EtcdRestore;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;

/// A planned change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Change")]
pub struct ScenarioChange {
    /// The time of the change, from the start of the phase.
    #[serde(default)]
    pub at: Duration,
    /// Applies this manifest. The path is relative to the scenario file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub apply: Option<String>,
    /// Scales a workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scale: Option<WorkloadScale>,
    /// Upgrades Kubernetes to this version, such as `1.35.3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<String>,
    /// Changes the number of nodes in a node pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resize: Option<PoolSize>,
    /// Sets a newer image for these node pools, which replaces all their machines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replace: Vec<String>,
    /// Moves all node pools of this provider to a second account at the same vendor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leave: Option<String>,
    /// Restores from backups any volumes that have lost their last replica.
    #[serde(default, skip_serializing_if = "is_false")]
    pub restore_volumes: bool,
    /// Runs `quorate etcd restore` after a permanent loss of the quorum: one control plane node starts a
    /// new etcd cluster from this data, and the others join it. Unreachable control plane nodes are
    /// destroyed first. If etcd still has a quorum, the run is invalid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<EtcdRestore>,
}

impl ScenarioChange {
    /// Returns the name of the field that specifies the change.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.specified_fields().next().unwrap_or("change")
    }

    /// Returns the names of the change fields that are set. A valid change sets exactly one.
    pub fn specified_fields(&self) -> impl Iterator<Item = &'static str> {
        let fields = [
            ("apply", self.apply.is_some()),
            ("scale", self.scale.is_some()),
            ("upgrade", self.upgrade.is_some()),
            ("resize", self.resize.is_some()),
            ("replace", !self.replace.is_empty()),
            ("leave", self.leave.is_some()),
            ("restore", self.restore.is_some()),
            ("restoreVolumes", self.restore_volumes),
        ];
        let given = fields.into_iter().filter(|(_, given)| *given);
        given.map(|(name, _)| name)
    }
}

/// The new size of a node pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PoolSize {
    /// The name of the node pool.
    pub pool: String,
    /// The number of nodes. For a node pool with `autoscale`, this is the minimum.
    pub nodes: NonZeroU32,
}

/// The new size of a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Scale")]
pub struct WorkloadScale {
    /// The workload's name.
    pub workload: String,
    /// The number of pods.
    pub replicas: u32,
}
