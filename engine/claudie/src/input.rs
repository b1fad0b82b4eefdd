//! The types of an `InputManifest`, as Claudie's CustomResourceDefinition declares them.
//!
//! This module has only types; `rules` has the checks of Claudie's webhook. Claudie ignores unknown fields, and Quorate
//! warns about them. An empty list or object is equivalent to a missing one.

mod load_balancers;
mod pools;
mod provider;

pub(super) use load_balancers::{ClaudieLbRole, LbCluster, LbDns, LoadBalancers};
pub(super) use pools::{ClaudieTaint, DynamicPool, NodePools, StaticNode, StaticPool};
pub(super) use provider::{ClaudieProvider, ProviderType, SecretRef};

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;

/// A whole `InputManifest`.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct InputManifest {
    /// Always `claudie.io/v1beta1`.
    pub(super) api_version: String,
    /// Always `InputManifest`.
    pub(super) kind: String,
    /// Name, namespace, labels, and what the API server adds.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<BTreeMap<String, Value>>")]
    pub(super) metadata: BTreeMap<String, Value>,
    /// What is wanted.
    pub(super) spec: ClaudieSpec,
    /// What Claudie has written back.
    pub(super) status: Option<Value>,
}

#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Spec")]
pub(super) struct ClaudieSpec {
    /// Accounts at clouds.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<ClaudieProvider>>")]
    pub(super) providers: Vec<ClaudieProvider>,
    /// Blueprints of groups of machines.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<NodePools>")]
    pub(super) node_pools: NodePools,
    /// Clusters.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<ClaudieKubernetes>")]
    pub(super) kubernetes: ClaudieKubernetes,
    /// Entry points.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<LoadBalancers>")]
    pub(super) load_balancers: LoadBalancers,
}

impl ClaudieSpec {
    /// The type of a provider, if it is defined.
    pub(super) fn provider_type(&self, name: &str) -> Option<ProviderType> {
        let provider = self.providers.iter().find(|it| it.name == name)?;
        Some(provider.provider_type)
    }

    /// Whether any node pool or DNS record in the document uses this provider.
    pub(super) fn uses_provider(&self, name: &str) -> bool {
        let mut pools = self.node_pools.dynamic.iter();
        let mut records = self
            .load_balancers
            .clusters
            .iter()
            .filter_map(|it| it.dns.as_ref());
        pools.any(|it| it.provider_spec.name == name) || records.any(|it| it.provider == name)
    }
}

#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Kubernetes")]
pub(super) struct ClaudieKubernetes {
    /// Clusters.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<ClaudieCluster>>")]
    pub(super) clusters: Vec<ClaudieCluster>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Cluster")]
pub(super) struct ClaudieCluster {
    /// At most 28 characters.
    pub(super) name: String,
    /// `1.35.2`, with or without a leading `v`.
    pub(super) version: String,
    /// Addresses of the nodes in the VPN.
    pub(super) network: String,
    /// Which pools.
    pub(super) pools: ClaudiePools,
    /// A proxy for packages and images.
    pub(super) installation_proxy: Option<Proxy>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Pools")]
pub(super) struct ClaudiePools {
    /// Pools of the control plane.
    pub(super) control: Vec<String>,
    /// Pools of workers.
    pub(super) compute: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Proxy {
    /// When it is used.
    pub(super) mode: ProxyMode,
    /// Its address.
    pub(super) endpoint: Option<String>,
    /// What is reached without it.
    pub(super) no_proxy: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum ProxyMode {
    On,
    Off,
    Default,
}

/// Deserializes `null` as the default value, because the API server treats a null field as missing.
fn or_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Default + Deserialize<'de>,
{
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}
