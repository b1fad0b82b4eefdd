//! Claudie's load balancers: the ports that they forward, their machines, and their DNS records.

use super::or_default;
use quorate_manifest::manifest::Protocol;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LoadBalancers {
    /// Ports that are forwarded.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<ClaudieLbRole>>")]
    pub(crate) roles: Vec<ClaudieLbRole>,
    /// Groups of machines that forward them.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<LbCluster>>")]
    pub(crate) clusters: Vec<LbCluster>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "LbRole")]
pub(crate) struct ClaudieLbRole {
    /// Unique.
    pub(crate) name: String,
    /// Transport.
    pub(crate) protocol: Protocol,
    /// Where clients connect.
    pub(crate) port: i32,
    /// Where nodes listen; 6443 is the API server.
    pub(crate) target_port: i32,
    /// Pools whose nodes are the backends.
    pub(crate) target_pools: Vec<String>,
    /// By default the PROXY protocol and no stickiness.
    pub(crate) settings: Option<LbSettings>,
}

impl ClaudieLbRole {
    /// Whether Quorate creates a listener for this role. It does so for every role except a UDP role for the API
    /// servers.
    pub(crate) fn is_forwarded(&self) -> bool {
        self.protocol.is_tcp() || !self.is_api()
    }

    /// Whether the role forwards to the API servers.
    pub(crate) fn is_api(&self) -> bool {
        self.target_port == crate::API_PORT
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LbSettings {
    /// Tells backends the client's address.
    pub(crate) proxy_protocol: bool,
    /// One client, one backend.
    #[serde(default)]
    pub(crate) sticky_sessions: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LbCluster {
    /// At most 28 characters.
    pub(crate) name: String,
    /// Names of roles.
    pub(crate) roles: Vec<String>,
    /// Its name in DNS.
    pub(crate) dns: Option<LbDns>,
    /// The cluster behind it.
    pub(crate) targeted_k8s: String,
    /// Pools of its machines.
    pub(crate) pools: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LbDns {
    /// Zone.
    pub(crate) dns_zone: String,
    /// The provider that keeps the zone.
    pub(crate) provider: String,
    /// The name in the zone; by default random.
    pub(crate) hostname: Option<String>,
    /// Further names in the zone.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<String>>")]
    pub(crate) alternative_names: Vec<String>,
}
