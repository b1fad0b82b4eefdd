//! The networks of a cluster: the mesh between nodes, and the network plugin for pods.

use crate::units::{Cidr, Duration};
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::Ipv4Addr;

/// The network plugin and its MTU.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Cni {
    /// The name of the network plugin.
    pub name: CniName,
    /// The MTU of the pod network. `auto` calculates it from the MTU of the mesh.
    pub mtu: Mtu,
    /// The path of the plugin's installation manifest. Defaults to the upstream manifest of a
    /// release that is known to work. Cilium publishes none, so generate it with `helm template`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifest: Option<String>,
}

/// Network plugins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CniName {
    /// Cilium.
    #[default]
    Cilium,
    /// Calico.
    Calico,
    /// Flannel.
    Flannel,
    /// A bridge on each node, with pod traffic routed through the mesh. It needs no installation
    /// and no encapsulation.
    Bridge,
}

impl CniName {
    /// Whether the plugin itself enforces NetworkPolicies.
    #[must_use]
    pub fn enforces_policies(self) -> bool {
        matches!(self, Self::Cilium | Self::Calico)
    }
}

/// Formats the name as in a manifest.
impl fmt::Display for CniName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A maximum transmission unit (MTU), either calculated or given in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Mtu {
    /// Calculated from the smallest MTU of the underlying networks, minus the encapsulation
    /// overhead.
    #[default]
    Auto,
    /// Fixed, in bytes.
    #[serde(untagged)]
    Fixed(u16),
}

/// The WireGuard network that connects all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Mesh {
    /// The address range for nodes. A node keeps its address for its whole lifetime.
    #[schemars(with = "Cidr")]
    pub cidr: Ipv4Net,
    /// The UDP port of WireGuard.
    pub port: u16,
    /// The MTU of the mesh. `auto` calculates it from the underlying networks.
    pub mtu: Mtu,
    /// The interval between keepalive packets to peers behind NAT.
    pub keepalive: Duration,
}

impl Default for Mesh {
    fn default() -> Self {
        Self {
            cidr: Ipv4Net::new_assert(Ipv4Addr::new(10, 88, 0, 0), 16),
            port: 51_820,
            mtu: Mtu::Auto,
            keepalive: Duration(crate::time::Span::from_secs(25)),
        }
    }
}
