//! The ports that are reachable from outside, in the cloud firewalls and in each machine's packet filter.

use crate::units::{Cidr, PortRange};
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The ports that are reachable from outside the mesh: SSH, the Kubernetes API, the ports of load
/// balancers, and the ports listed here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Firewall {
    /// The source ranges that may connect with SSH. Defaults to all addresses. Must include the
    /// address that Quorate itself connects from.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Cidr>")]
    pub ssh: Vec<Ipv4Net>,
    /// The source ranges that may connect to the Kubernetes API. Defaults to all addresses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Cidr>")]
    pub api: Vec<Ipv4Net>,
    /// Additional TCP and UDP ports to open on every machine for all source addresses, such as
    /// `9100`, or `30000-32767` for all node ports.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<PortRange>,
    /// Whether Quorate configures a host firewall on each machine. If `false`, Quorate manages only
    /// the cloud firewalls, and host firewalls are your responsibility. With libvirt, all machines
    /// in a region share one firewall, which opens every port that any of them needs. If libvirt
    /// has no nwfilter support, only the host firewalls apply.
    pub machines: bool,
    /// Allows pods to access the cloud's metadata service, which also exposes secrets of their
    /// machine.
    pub allow_metadata: bool,
}

impl Default for Firewall {
    fn default() -> Self {
        Self {
            ssh: Vec::new(),
            api: Vec::new(),
            ports: Vec::new(),
            machines: true,
            allow_metadata: false,
        }
    }
}
