//! Providers: where machines and DNS records come from.

use crate::units::Cidr;
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};

/// A cloud account, a libvirt host, a group of existing hosts, or a DNS provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Provider {
    /// The name that the rest of the manifest uses for this provider. It must be a DNS label of at
    /// most 15 characters.
    pub name: String,
    /// The original name of the provider, if it was renamed. Networks, labels and StorageClasses
    /// keep the original name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_name: Option<String>,
    /// The type of the provider.
    #[serde(rename = "type")]
    pub kind: ProviderKind,
    /// The environment variable (`env`), file (`file`) or Kubernetes Secret (`secret`) that contains
    /// the credentials. The manifest never contains the credentials themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// For type `aws`, the profile in the AWS configuration files to log in with, instead of
    /// `credentials` or `AWS_PROFILE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// Tags for the machines, disks, networks and firewalls that Quorate creates at this provider.
    /// Changing them replaces nothing, and tags from other programs stay.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, String>,
    /// Existing subnets and disk encryption keys at AWS, Azure and Google Cloud, by region name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub regions: BTreeMap<String, RegionSettings>,
    /// For type `gcp`, does not disable OS Login on new machines. Set it if an organization policy
    /// requires OS Login.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub os_login: bool,
    /// The address range for the private networks at this provider. Each region gets a /24, or a
    /// larger network if it can have more than 251 nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Cidr>")]
    pub network_cidr: Option<Ipv4Net>,
    /// The API endpoint or connection URI, if it is not the vendor's default. Examples are
    /// `qemu:///system` and the URL of a private cloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// For type `builtin`, the name servers that all serve the same zones. Use it instead of
    /// `endpoint`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub name_servers: Vec<NameServer>,
    /// Nodes here have a private address behind 1:1 NAT instead of a public one on the interface.
    #[serde(default)]
    pub nat: bool,
    /// The names of dependencies that this provider shares with others, such as an account, a
    /// backbone or a building. Providers in the same group can fail together.
    #[serde(default)]
    pub failure_groups: Vec<String>,
    /// Keeps user traffic away from the load balancers, nodes and pods of this provider, as far as
    /// other providers can serve it. Nothing is stopped. `quorate traffic` sets this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub avoid: bool,
    /// The name of the Longhorn StorageClass that keeps all replicas at this provider. Defaults to
    /// `longhorn-` followed by the provider's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_class: Option<String>,
}

impl Provider {
    /// Returns whether machines in this region use existing subnets, so that Quorate has no network there.
    #[must_use]
    pub fn uses_existing_subnets(&self, region: &str) -> bool {
        let settings = self.regions.get(region);
        settings.is_some_and(|it| it.all_subnets().next().is_some())
    }
}

/// The existing resources that a provider uses in one region. Quorate never changes, tags or deletes them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RegionSettings {
    /// The IDs of existing subnets for new machines, all in one network. At AWS, list one subnet for
    /// each zone. At Azure and Google Cloud, list one subnet. By default, Quorate creates a network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subnets: Vec<String>,
    /// The IDs of existing subnets in the same network for new machines that have a public address.
    /// Defaults to `subnets`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public_subnets: Vec<String>,
    /// Your own key for the disks of new machines: the ARN of an AWS KMS key, the resource ID of an
    /// Azure disk encryption set, or the resource name of a Cloud KMS key. Defaults to the provider's key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_encryption_key: Option<String>,
}

impl RegionSettings {
    /// Returns the IDs of all existing subnets.
    pub fn all_subnets(&self) -> impl Iterator<Item = &String> {
        self.subnets.iter().chain(&self.public_subnets)
    }

    /// Returns the IDs of the existing subnets for a machine.
    #[must_use]
    pub fn subnets_for(&self, has_public_address: bool) -> &[String] {
        if has_public_address && !self.public_subnets.is_empty() {
            &self.public_subnets
        } else {
            &self.subnets
        }
    }
}

/// One of the name servers of a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NameServer {
    /// The fully qualified hostname to which the parent zone delegates. Write it like
    /// `ns1.example.com`.
    pub name: String,
    /// The directory of the file that the name server serves. Write it like `/etc/quorate/dns` or
    /// `ssh://root@ns1.example.com/etc/quorate/dns`.
    pub endpoint: String,
    /// The address at which the name server receives queries. Required if its hostname is in a zone
    /// that this provider hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub address: Option<Ipv4Addr>,
    /// The `--status` address of the name server, as `ADDRESS:PORT`. The other name servers read
    /// its health check results there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub status: Option<SocketAddr>,
}

/// The type of a provider.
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
    /// Bare metal or other existing hosts, reached over SSH.
    Static,
    /// Oracle Cloud Infrastructure.
    Oci,
    /// Exoscale.
    Exoscale,
    /// OVHcloud's Public Cloud, through its OpenStack API.
    Ovh,
    /// CloudRift (experimental).
    Cloudrift,
    /// Verda.
    Verda,
    /// Cloudflare: DNS only.
    Cloudflare,
    /// A name server that accepts RFC 2136 updates: DNS only.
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

    /// Whether new machines at this provider get the `disks` of their pool.
    #[must_use]
    pub fn adds_disks(self) -> bool {
        matches!(
            self,
            Self::Aws
                | Self::Gcp
                | Self::Azure
                | Self::Hetzner
                | Self::Openstack
                | Self::Ovh
                | Self::Oci
                | Self::Exoscale
                | Self::Verda
        )
    }

    /// Whether machines at this provider can use existing subnets, disk encryption keys and Secure Boot.
    #[must_use]
    pub fn has_region_settings(self) -> bool {
        matches!(self, Self::Aws | Self::Gcp | Self::Azure)
    }

    /// Whether Quorate can set `tags` at this provider.
    #[must_use]
    pub fn has_tags(self) -> bool {
        matches!(
            self,
            Self::Aws
                | Self::Gcp
                | Self::Azure
                | Self::Hetzner
                | Self::Exoscale
                | Self::Oci
                | Self::Openstack
                | Self::Ovh
        )
    }

    /// Whether Quorate can create spot machines at this provider.
    #[must_use]
    pub fn has_spot(self) -> bool {
        matches!(
            self,
            Self::Aws | Self::Gcp | Self::Azure | Self::Oci | Self::Verda
        )
    }

    /// Whether this provider offers machines.
    #[must_use]
    pub fn has_machines(self) -> bool {
        !matches!(self, Self::Cloudflare | Self::Rfc2136 | Self::Builtin)
    }

    /// Whether this provider can host DNS records.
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

/// Formats the type as in a manifest.
impl fmt::Display for ProviderKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A reference to credentials. Set one of `env`, `file` and `secret`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Credentials {
    /// The name of an environment variable.
    Env(String),
    /// The path of a file.
    File(String),
    /// The `namespace/name` of a Kubernetes Secret, for providers and SSH keys. It is read from the
    /// manifest's directory or from a cluster; see `docs/reference/claudie.md`.
    Secret(String),
}
