//! Kubernetes itself: its version, its addresses, where nodes get it from, and upgrades.

use super::{ApiServer, Cni, ControlPlaneComponent, EtcdSettings};
use crate::units::{Cidr, Date};
use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// Kubernetes, its network plugin and its etcd.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Kubernetes {
    /// `1.35.2`, with or without a leading `v`.
    #[schemars(extend("examples" = ["1.35.12"]))]
    pub version: String,
    /// The network plugin.
    #[serde(default)]
    pub cni: Cni,
    /// Addresses of pods.
    #[serde(default = "default_pod_cidr")]
    #[schemars(with = "Cidr")]
    pub pod_cidr: Ipv4Net,
    /// Addresses of services.
    #[serde(default = "default_service_cidr")]
    #[schemars(with = "Cidr")]
    pub service_cidr: Ipv4Net,
    /// etcd: version and timing. By default the version that kubeadm brings, and etcd's own timing.
    #[serde(default)]
    pub etcd: EtcdSettings,
    /// Where nodes get kubeadm, kubelet and images; by default from the Kubernetes project's own
    /// package repository and registry. While the repository's key is expired, they use its release binaries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packages: Option<Packages>,
    /// Another registry than `registry.k8s.io` for Kubernetes' own images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_repository: Option<String>,
    /// Further names and addresses that API servers' certificates are valid for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cert_sans: Vec<String>,
    /// Certificate authorities that were issued before this date are replaced, from the date on: `2027-03-14`
    /// or `2027-03-14T09:30Z`. Without it, they are replaced when a third of their life is left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_issued_after: Option<Date>,
    /// The API servers: audit log, encryption, logins, pod security, arguments.
    #[serde(default, skip_serializing_if = "is_default")]
    pub api_server: ApiServer,
    /// The controller manager.
    #[serde(default, skip_serializing_if = "is_default")]
    pub controller_manager: ControlPlaneComponent,
    /// The scheduler.
    #[serde(default, skip_serializing_if = "is_default")]
    pub scheduler: ControlPlaneComponent,
    /// Further settings of every kubelet, in the words of `KubeletConfiguration`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kubelet: BTreeMap<String, serde_json::Value>,
    /// Further settings of kube-proxy, in the words of `KubeProxyConfiguration`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kube_proxy: BTreeMap<String, serde_json::Value>,
    /// How nodes get another version.
    #[serde(default)]
    pub upgrade: Upgrade,
    /// Checks of `kubeadm`'s preflight that only warn, by its own names; `all` for all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore_preflight_errors: Vec<String>,
}

impl Kubernetes {
    /// The 35 of 1.35.2; none of what is no version of Kubernetes 1.
    #[must_use]
    pub fn minor(&self) -> Option<u32> {
        let (major, minor) = major_minor(&self.version)?;
        (major == 1).then_some(minor)
    }
}

/// Major and minor version, of text with or without a leading `v`.
#[must_use]
pub fn major_minor(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.trim_start_matches('v').split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// How nodes get another version. Control planes always go one after the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Upgrade {
    /// So many workers of the cluster are drained at a time, in upgrades and when they leave; never all.
    pub max_unavailable: u32,
    /// So many nodes more than usual in a pool of workers while its nodes are upgraded: pods that
    /// are led away have room. Existing hosts cannot be more than there are.
    #[serde(skip_serializing_if = "is_zero")]
    pub max_surge: u32,
}

impl Default for Upgrade {
    fn default() -> Self {
        Self {
            max_unavailable: 1,
            max_surge: 0,
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks so")]
fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// Where nodes get Kubernetes from. Exactly one of the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Packages {
    /// The address of a tar archive (`.tar`, `.tar.gz`) with the content of such a directory; with
    /// `url` and `sha256` in its place, the archive must have that checksum.
    Archive(PackageArchive),
    /// The release binaries of the Kubernetes project, which are verified by their checksums and need no signing key.
    Binaries(ReleaseBinaries),
    /// A directory on the machine that Quorate runs on: `bin/` with executables, `images/` with
    /// images as tar files, `cni/` with network plugins. With `debs/` or `rpms/` in it, packages of
    /// their distribution (containerd, HAProxy and others: `docs/guides/packages.md`), machines need no way
    /// to the outside.
    Directory(String),
    /// A directory with the same content on the machines themselves: their image brought it along. What
    /// containerd has already need not be in it again.
    Preinstalled(String),
    /// A mirror of the Kubernetes project's package repository, or that repository with another key.
    Repository(PackageRepository),
}

/// The servers of the release binaries.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReleaseBinaries {
    /// A mirror of `https://dl.k8s.io`, for kubeadm, kubelet and kubectl.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// A mirror of `https://github.com`, for crictl and the CNI plugins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub github_url: Option<String>,
}

/// A signed repository with packages of Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PackageRepository {
    /// The address below which `v1.35/deb/` and `v1.35/rpm/` are; by default that of the project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The fingerprint of its OpenPGP key, as `gpg --show-keys` prints it; by default that of the
    /// project's key. Machines refuse any other key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
}

/// A tar archive with packages: its address alone, or with its checksum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum PackageArchive {
    /// The address. The checksum is that of the file beside it, with `.sha256` at its end.
    Address(String),
    /// The address, and the checksum that counts.
    Pinned(PinnedArchive),
}

/// The address of an archive, and its checksum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PinnedArchive {
    /// Where machines fetch it.
    pub url: String,
    /// Its SHA-256, as `sha256sum` prints it.
    pub sha256: String,
}

impl PackageArchive {
    /// The address.
    #[must_use]
    pub fn url(&self) -> &str {
        match self {
            Self::Address(url) => url,
            Self::Pinned(archive) => &archive.url,
        }
    }

    /// The checksum, if the manifest has it.
    #[must_use]
    pub fn sha256(&self) -> Option<&str> {
        match self {
            Self::Address(_) => None,
            Self::Pinned(archive) => Some(&archive.sha256),
        }
    }
}

fn default_pod_cidr() -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(10, 244, 0, 0), 16)
}

fn default_service_cidr() -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(10, 96, 0, 0), 12)
}
