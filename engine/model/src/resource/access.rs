//! Access from outside the cluster: the ports that firewalls and machines open, and who may log in.
//!
//! This module does not know how a provider or a machine filters packets.

use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Protocol, Role};
use quorate_manifest::units::PortRange;
use serde::{Deserialize, Serialize};

const SSH_PORT: u16 = 22;

/// A port that is open to the outside.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OpenPort {
    /// The port.
    pub port: u16,
    /// TCP or UDP.
    #[serde(default, skip_serializing_if = "Protocol::is_tcp")]
    pub protocol: Protocol,
    /// The source addresses to which the port is open; empty means all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<Ipv4Net>,
}

impl OpenPort {
    /// Returns the default SSH access: port 22, open to all.
    #[must_use]
    pub fn ssh() -> Self {
        Self {
            port: SSH_PORT,
            protocol: Protocol::Tcp,
            from: Vec::new(),
        }
    }

    /// Whether this is the default SSH access.
    #[must_use]
    pub fn is_plain_ssh(&self) -> bool {
        *self == Self::ssh()
    }
}

/// The ports that only machines with one role have open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolePorts {
    /// The role.
    pub role: Role,
    /// The pools of these machines, in the manifest's order.
    pub pools: Vec<String>,
    /// The ports, in order.
    pub ports: Vec<OpenPort>,
}

/// Ports on which a cluster component listens, and that only the cluster's own machines need to reach.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterPorts {
    /// The component that listens on the ports, such as `kubelet`.
    #[serde(rename = "of")]
    pub component: String,
    /// TCP or UDP.
    pub protocol: Protocol,
    /// The ports.
    pub ports: PortRange,
}

/// Which ports a machine's packet filter closes to the outside.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostFirewall {
    /// All ports that are not explicitly opened.
    #[default]
    Closed,
    /// Only these ports.
    Only(Vec<ClusterPorts>),
    /// No ports: the user manages the packet filter.
    Off,
    /// No ports yet. The machine was set up by a release of Quorate without packet filters, and gets its first filter
    /// only through a plan that a user reviews.
    Later,
}

impl HostFirewall {
    fn is_closed(&self) -> bool {
        *self == Self::Closed
    }
}

/// The traffic that a machine accepts outside the mesh, and who may log in. By default, SSH is open to all and Quorate
/// manages no keys.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MachineAccess {
    /// The addresses from which SSH is accepted; empty means all. The port is not part of the spec: the machine
    /// supplies it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh: Vec<Ipv4Net>,
    /// The ports of the components that run on the machine, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<OpenPort>,
    /// Additional ports, TCP and UDP, that are open to all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public_ports: Vec<PortRange>,
    /// Whether the machine's pods may query the cloud's metadata service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub metadata: bool,
    /// Which ports the packet filter closes.
    #[serde(default, skip_serializing_if = "HostFirewall::is_closed")]
    pub filter: HostFirewall,
    /// The keys that may log in, as lines of `authorized_keys`. `None` if Quorate does not manage them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<Vec<String>>,
}

impl MachineAccess {
    /// Whether all settings have their defaults.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
