//! The settings of Kubernetes itself: its version, address ranges, package sources and upgrades.

use super::builtin::{Builtin, BuiltinSettings};
use super::{ApiServer, Cni, ControlPlaneComponent, EtcdSettings, ImageRegistry};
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
    /// The Kubernetes version. Write it like `1.35.2`, with or without a leading `v`.
    #[schemars(extend("examples" = ["1.35.12"]))]
    pub version: String,
    /// The network plugin.
    #[serde(default)]
    pub cni: Cni,
    /// If set, even to `{}`, kube-router enforces NetworkPolicies. Calico and Cilium enforce them
    /// without this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_policy: Option<BuiltinSettings>,
    /// If set, even to `{}`, the StorageClass `local-path` provides volumes on the system disks of
    /// nodes. It is the default StorageClass, unless `storage` is set or the cluster has another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local_storage: Option<BuiltinSettings>,
    /// If set, even to `{}`, metrics-server provides the metrics for `kubectl top` and for
    /// HorizontalPodAutoscalers, and kubelets get serving certificates from the cluster's CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics_server: Option<BuiltinSettings>,
    /// The address range for pods.
    #[serde(default = "default_pod_cidr")]
    #[schemars(with = "Cidr")]
    pub pod_cidr: Ipv4Net,
    /// The address range for Services.
    #[serde(default = "default_service_cidr")]
    #[schemars(with = "Cidr")]
    pub service_cidr: Ipv4Net,
    /// The etcd settings. Defaults to the version that kubeadm installs, and to etcd's own timing.
    #[serde(default)]
    pub etcd: EtcdSettings,
    /// The source of kubeadm, the kubelet and images. Defaults to the package repository and
    /// registry of the Kubernetes project. If the repository's signing key has expired, nodes use
    /// the project's release binaries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packages: Option<Packages>,
    /// The registry to use instead of `registry.k8s.io` for the images of Kubernetes components.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_repository: Option<String>,
    /// Mirrors and credentials for image registries, which containerd uses on all nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub registries: Vec<ImageRegistry>,
    /// Additional hostnames and addresses (Subject Alternative Names) for the API server
    /// certificates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cert_sans: Vec<String>,
    /// Rotates the CAs that were issued before this date, once the date is reached. Write it like
    /// `2027-03-14` or `2027-03-14T09:30Z`. If omitted, CAs are rotated when a third of their
    /// lifetime remains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_issued_after: Option<Date>,
    /// Settings of the API servers: audit log, encryption, authentication, pod security and
    /// arguments.
    #[serde(default, skip_serializing_if = "is_default")]
    pub api_server: ApiServer,
    /// Settings of the controller manager.
    #[serde(default, skip_serializing_if = "is_default")]
    pub controller_manager: ControlPlaneComponent,
    /// Settings of the scheduler.
    #[serde(default, skip_serializing_if = "is_default")]
    pub scheduler: ControlPlaneComponent,
    /// Additional settings for every kubelet, as fields of `KubeletConfiguration`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kubelet: BTreeMap<String, serde_json::Value>,
    /// Additional settings for kube-proxy, as fields of `KubeProxyConfiguration`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kube_proxy: BTreeMap<String, serde_json::Value>,
    /// The strategy for rolling upgrades of nodes.
    #[serde(default)]
    pub upgrade: Upgrade,
    /// The names of `kubeadm` preflight checks whose errors are treated as warnings. `all` matches
    /// every check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore_preflight_errors: Vec<String>,
}

impl Kubernetes {
    /// The settings of a built-in add-on, if it is turned on.
    #[must_use]
    pub fn builtin(&self, builtin: Builtin) -> Option<&BuiltinSettings> {
        match builtin {
            Builtin::NetworkPolicy => self.network_policy.as_ref(),
            Builtin::LocalStorage => self.local_storage.as_ref(),
            Builtin::MetricsServer => self.metrics_server.as_ref(),
        }
    }

    /// The minor version, such as 35 for 1.35.2, or `None` if `version` is not a version of Kubernetes 1.
    #[must_use]
    pub fn minor(&self) -> Option<u32> {
        let (major, minor) = major_minor(&self.version)?;
        (major == 1).then_some(minor)
    }
}

/// Parses the major and minor version from text with or without a leading `v`.
#[must_use]
pub fn major_minor(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.trim_start_matches('v').split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// The strategy for rolling upgrades of nodes. Control plane nodes are always upgraded one at a
/// time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Upgrade {
    /// The maximum number of worker nodes in the cluster that are drained at a time, for upgrades
    /// or removal. Quorate never drains all of them at once.
    pub max_unavailable: u32,
    /// The number of extra nodes that a worker pool gets during an upgrade, to make room for
    /// evicted pods. Pools of existing hosts get no extra nodes.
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

/// The source from which nodes install Kubernetes. Set exactly one of the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Packages {
    /// The URL of a tar archive (`.tar`, `.tar.gz`) with the layout that is described for
    /// `directory`. To require a specific checksum, set `url` and `sha256` instead of a plain URL.
    Archive(PackageArchive),
    /// The release binaries of the Kubernetes project, which are verified by their checksums and need no signing key.
    Binaries(ReleaseBinaries),
    /// A directory on the machine that runs Quorate, with binaries in `bin/`, images as tar files
    /// in `images/`, and network plugins in `cni/`. If it also has distribution packages in `debs/`
    /// or `rpms/` (containerd, HAProxy and others; see `docs/guides/packages.md`), machines need no
    /// Internet access.
    Directory(String),
    /// A directory that is already part of the machine image, with the layout that is described for
    /// `directory`. It can omit container images that containerd already has.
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

/// A signed repository of Kubernetes packages.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PackageRepository {
    /// The base URL that contains `v1.35/deb/` and `v1.35/rpm/`. Defaults to the repository of the
    /// Kubernetes project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The fingerprint of the repository's OpenPGP key, as `gpg --show-keys` prints it. Defaults to
    /// the key of the Kubernetes project. Machines reject any other key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
}

/// A tar archive of packages, given as a URL or as a URL with a checksum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum PackageArchive {
    /// The URL of the archive. The checksum is read from the same URL with `.sha256` appended.
    Address(String),
    /// The URL of the archive and its required checksum.
    Pinned(PinnedArchive),
}

/// The URL of an archive and its checksum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PinnedArchive {
    /// The URL from which machines download the archive.
    pub url: String,
    /// The SHA-256 checksum of the archive, as `sha256sum` prints it.
    pub sha256: String,
}

impl PackageArchive {
    /// The URL of the archive.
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
