//! What the outside may reach: the ports that firewalls and machines open, and who may log in.
//!
//! Does not know how a provider or a machine filters packets.

use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Protocol, Role};
use quorate_manifest::units::PortRange;
use serde::{Deserialize, Serialize};

/// The port of ssh, unless the manifest names another one.
const SSH_PORT: u16 = 22;

/// A port that is open to the outside.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OpenPort {
    /// The port.
    pub port: u16,
    /// TCP or UDP.
    #[serde(default, skip_serializing_if = "Protocol::is_tcp")]
    pub protocol: Protocol,
    /// The addresses to which it is open; none: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<Ipv4Net>,
}

impl OpenPort {
    /// Ssh as it is unless the manifest says something else: on port 22, open to all.
    #[must_use]
    pub fn ssh() -> Self {
        Self {
            port: SSH_PORT,
            protocol: Protocol::Tcp,
            from: Vec::new(),
        }
    }

    /// Whether it is that.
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

/// Ports that the cluster itself opens on a machine, and that only its own machines need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterPorts {
    /// What answers there, such as `kubelet`.
    pub of: String,
    /// TCP or UDP.
    pub protocol: Protocol,
    /// The ports.
    pub ports: PortRange,
}

/// What the packet filter of a machine closes to the outside.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostFirewall {
    /// Everything that the machine does not open.
    #[default]
    Closed,
    /// Only these ports.
    Only(Vec<ClusterPorts>),
    /// Nothing: the user filters its packets.
    Off,
    /// Nothing yet. The machine comes from a release without packet filters, and gets its first one by
    /// a plan that a person reads.
    Later,
}

impl HostFirewall {
    fn is_closed(&self) -> bool {
        *self == Self::Closed
    }
}

/// What a machine lets in besides the mesh, and who may log in. The default: ssh for everybody, and no
/// keys of ours.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MachineAccess {
    /// From where it can be logged into; none: from everywhere. Only the machine knows the port.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh: Vec<Ipv4Net>,
    /// The ports of what stands on it, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<OpenPort>,
    /// Further ports, TCP and UDP, that are open to all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public_ports: Vec<PortRange>,
    /// Its pods may ask the cloud's metadata service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub metadata: bool,
    /// What it closes.
    #[serde(default, skip_serializing_if = "HostFirewall::is_closed")]
    pub filter: HostFirewall,
    /// The keys that may log in, as lines of `authorized_keys`; none: they are not ours to manage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<Vec<String>>,
}

impl MachineAccess {
    /// Whether the manifest asks for nothing special.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
