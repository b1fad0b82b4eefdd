//! The settings of the failover agents that run on the machines.

use super::{Cluster, LbRole, StorageEngine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An agent on every machine moves traffic away from failed nodes and network paths within seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Failover {
    /// Removes the pods of a node from their Services when a majority of the control plane nodes
    /// cannot reach that node.
    pub endpoints: bool,
    /// Relays traffic through a third machine when two machines cannot reach each other.
    #[schemars(extend("x-alias" = "relays"))]
    #[serde(rename = "detours")]
    pub relays: bool,
    /// Moves traffic away from a node, provider or network path that loses or delays packets, or
    /// that fails repeatedly. If `false`, the agents only report it. Requires `endpoints`.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub degraded: bool,
    /// Evicts the pods of Deployments without volumes from a lost node as soon as it is NotReady,
    /// instead of five minutes later. Requires `endpoints`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pods: bool,
    /// Moves pods with volumes off a machine as soon as its provider confirms that it is powered
    /// off. They never move without fencing, which ensures that the old pods have stopped writing.
    /// Requires `quorate run`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub volumes: bool,
}

impl Default for Failover {
    fn default() -> Self {
        Self {
            endpoints: true,
            relays: true,
            degraded: true,
            pods: false,
            volumes: false,
        }
    }
}

/// Where load balancers and Services prefer to send traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ClusterTrafficDistribution {
    /// To the provider of the caller.
    PreferSameProvider,
}

impl Cluster {
    /// Whether load balancers and Services prefer the provider of the caller.
    #[must_use]
    pub fn prefers_same_provider(&self) -> bool {
        self.traffic_distribution == Some(ClusterTrafficDistribution::PreferSameProvider)
    }

    /// Whether the agents move traffic away from degraded nodes, providers and paths.
    #[must_use]
    pub fn avoids_degraded(&self) -> bool {
        self.failover.is_some_and(|it| it.endpoints && it.degraded)
    }

    /// Whether `failover.volumes` is set: volumes then move off a lost node only after fencing, which proves that the
    /// pods there have stopped writing.
    #[must_use]
    pub fn moves_volumes_with_fencing(&self) -> bool {
        self.failover.is_some_and(|it| it.volumes)
    }

    /// Whether Longhorn reassigns the volumes of a lost node after a few minutes, without fencing.
    #[must_use]
    pub fn moves_volumes_by_force(&self) -> bool {
        let engine = self.storage.as_ref().map(|it| it.engine);
        engine == Some(StorageEngine::Longhorn) && !self.moves_volumes_with_fencing()
    }

    /// Whether failover agents evict the stateless pods of lost nodes.
    #[must_use]
    pub fn evicts_early(&self) -> bool {
        self.failover.is_some_and(|it| it.endpoints && it.pods)
    }

    /// Whether any machine may have a failover agent.
    #[must_use]
    pub fn has_agents(&self) -> bool {
        let mut listeners = self.load_balancers.iter().flat_map(|it| &it.listeners);
        self.failover.is_some()
            || self.prefers_same_provider()
            || listeners.any(LbRole::needs_agent)
    }

    /// Whether traffic should be kept away from this provider.
    #[must_use]
    pub fn avoids(&self, provider: &str) -> bool {
        self.providers
            .iter()
            .any(|it| it.avoid && it.name == provider)
    }
}
