//! Providers: where machines and DNS records come from.

use crate::units::Cidr;
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};

/// A provider instance: an account at a cloud, a libvirt host, a set of machines, a DNS service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Provider {
    /// How the rest of the manifest refers to it; a DNS label of at most 15 characters.
    pub name: String,
    /// The name with which it was first used, if it was renamed. Networks, labels and storage classes keep that one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_name: Option<String>,
    /// What it is.
    #[serde(rename = "type")]
    pub kind: ProviderKind,
    /// Where its credentials are to be found; they are never written here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// Addresses of the private networks made there: a /24 for each region, and more for one that
    /// may have over 251 nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Cidr>")]
    pub network_cidr: Option<Ipv4Net>,
    /// API or connection address, where it is not the vendor's own (`qemu:///system`, a private cloud).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// Of type `builtin`: the name servers that all keep the same zones, in place of `endpoint`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub name_servers: Vec<NameServer>,
    /// Nodes here have a private address behind 1:1 NAT instead of a public one on the interface.
    #[serde(default)]
    pub nat: bool,
    /// Shared causes: groups (an account, a backbone, a building) that fail together.
    #[serde(default)]
    pub failure_groups: Vec<String>,
    /// Users' traffic stays away from its load balancers, nodes and pods, as far as others can take it. Nothing
    /// there is stopped. `quorate traffic` writes this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub avoid: bool,
}

/// One of the name servers of a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NameServer {
    /// Its whole name, to which the parent zone delegates: `ns1.example.com`.
    pub name: String,
    /// The directory of the file it serves: `/etc/quorate/dns`, or
    /// `ssh://root@ns1.example.com/etc/quorate/dns`.
    pub endpoint: String,
    /// Where it is asked. Needed where its own name is in a zone that is kept here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub address: Option<Ipv4Addr>,
    /// Its `--status`, as `ADDRESS:PORT`: there the others hear which addresses it finds alive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub status: Option<SocketAddr>,
}

/// What a provider is.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum ProviderKind {
    /// Hetzner Cloud.
    Hetzner,
    /// Amazon Web Services.
    Aws,
    /// Google Cloud.
    Gcp,
    /// Microsoft Azure.
    Azure,
    /// DigitalOcean.
    Digitalocean,
    /// An OpenStack cloud.
    Openstack,
    /// A libvirt host.
    Libvirt,
    /// Machines that exist already, reached by ssh.
    Static,
    /// Oracle Cloud Infrastructure.
    Oci,
    /// Exoscale.
    Exoscale,
    /// OVHcloud's Public Cloud, through its OpenStack API.
    Ovh,
    /// CloudRift.
    Cloudrift,
    /// Verda.
    Verda,
    /// Cloudflare: DNS only.
    Cloudflare,
    /// A name server that takes RFC 2136 updates: DNS only.
    Rfc2136,
    /// Quorate's own authoritative name servers: DNS only.
    Builtin,
}

impl ProviderKind {
    /// All types, in the order of their definition.
    pub const ALL: [Self; 16] = [
        Self::Hetzner,
        Self::Aws,
        Self::Gcp,
        Self::Azure,
        Self::Digitalocean,
        Self::Openstack,
        Self::Libvirt,
        Self::Static,
        Self::Oci,
        Self::Exoscale,
        Self::Ovh,
        Self::Cloudrift,
        Self::Verda,
        Self::Cloudflare,
        Self::Rfc2136,
        Self::Builtin,
    ];

    /// Types of which this version can create, prepare and change something. All others can only be
    /// planned and simulated.
    pub const WITH_ADAPTER: [Self; 12] = [
        Self::Hetzner,
        Self::Aws,
        Self::Gcp,
        Self::Azure,
        Self::Digitalocean,
        Self::Openstack,
        Self::Libvirt,
        Self::Static,
        Self::Ovh,
        Self::Cloudflare,
        Self::Rfc2136,
        Self::Builtin,
    ];

    /// Whether new machines there get the `disks` of their pool.
    #[must_use]
    pub fn adds_disks(self) -> bool {
        matches!(
            self,
            Self::Aws | Self::Gcp | Self::Azure | Self::Openstack | Self::Ovh
        )
    }

    /// Whether machines can be had there.
    #[must_use]
    pub fn has_machines(self) -> bool {
        !matches!(self, Self::Cloudflare | Self::Rfc2136 | Self::Builtin)
    }

    /// Whether records can be kept there.
    #[must_use]
    pub fn has_dns(self) -> bool {
        match self {
            Self::Hetzner | Self::Aws | Self::Gcp | Self::Azure | Self::Digitalocean => true,
            Self::Oci | Self::Exoscale | Self::Ovh | Self::Openstack => true,
            Self::Cloudflare | Self::Rfc2136 | Self::Builtin => true,
            Self::Libvirt | Self::Static | Self::Cloudrift | Self::Verda => false,
        }
    }
}

/// As manifests write it.
impl fmt::Display for ProviderKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Where credentials are to be found. Exactly one of the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Credentials {
    /// The name of an environment variable.
    Env(String),
    /// The path of a file.
    File(String),
    /// A Kubernetes Secret, as `namespace/name`.
    Secret(String),
}
