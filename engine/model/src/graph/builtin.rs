//! Built-in add-ons: their upstream releases and their settings.
//!
//! kube-router has a pod on every node, and metrics-server on every control plane node. The single pod of
//! local-path-provisioner has no resource requests and can run on any node. This module does not know their Kubernetes
//! objects.

use super::cluster_ports::node_ports;
use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Builtin, CniName, Manifest, PREFER_SAME_NODE_MINOR};
use quorate_manifest::time::Span;
use quorate_manifest::units::PortRange;
use serde::Serialize;

/// The oldest minor release of Kubernetes that the default release of metrics-server supports.
pub const METRICS_SERVER_MINOR: u32 = 34;
/// local-path-provisioner has no leader election, so its only pod is evicted from a lost node after this time.
pub const PROVISIONER_TOLERATION: Span = Span::from_secs(30);

/// The manifest values on which the objects of a built-in add-on depend.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum BuiltinConfig {
    /// For kube-router.
    NetworkPolicy {
        /// The addresses of Services.
        services: Ipv4Net,
        /// The range of node ports.
        node_ports: PortRange,
        /// Whether pods are on the built-in bridge.
        is_bridged: bool,
    },
    /// For local-path-provisioner.
    LocalStorage {
        /// Whether its StorageClass is meant to be the default.
        is_default: bool,
    },
    /// For metrics-server.
    MetricsServer {
        /// The registry that replaces `registry.k8s.io`.
        repository: Option<String>,
        /// Whether each API server queries the pod on its own node.
        prefers_same_node: bool,
    },
}

impl BuiltinConfig {
    /// Returns the add-on's configuration, or `None` if the manifest has no Kubernetes.
    #[must_use]
    pub fn of(manifest: &Manifest, builtin: Builtin) -> Option<Self> {
        let kubernetes = manifest.spec.kubernetes.as_ref()?;
        Some(match builtin {
            Builtin::NetworkPolicy => Self::NetworkPolicy {
                services: kubernetes.service_cidr,
                node_ports: node_ports(kubernetes),
                is_bridged: kubernetes.cni.name == CniName::Bridge,
            },
            Builtin::LocalStorage => Self::LocalStorage {
                is_default: manifest.spec.storage.is_none(),
            },
            Builtin::MetricsServer => Self::MetricsServer {
                repository: kubernetes.image_repository.clone(),
                prefers_same_node: kubernetes.minor() >= Some(PREFER_SAME_NODE_MINOR),
            },
        })
    }
}

/// The name of the upstream project.
#[must_use]
pub fn project(builtin: Builtin) -> &'static str {
    match builtin {
        Builtin::NetworkPolicy => "kube-router",
        Builtin::LocalStorage => "local-path-provisioner",
        Builtin::MetricsServer => "metrics-server",
    }
}

/// The version that Quorate installs by default.
#[must_use]
pub fn version(builtin: Builtin) -> &'static str {
    match builtin {
        Builtin::NetworkPolicy => "2.10.0",
        Builtin::LocalStorage => "0.0.37",
        Builtin::MetricsServer => "0.9.0",
    }
}

/// The user's file that replaces the default release.
#[must_use]
pub fn release_file(manifest: &Manifest, builtin: Builtin) -> Option<&str> {
    let settings = manifest.spec.kubernetes.as_ref()?.builtin(builtin)?;
    settings.manifest.as_deref()
}

/// Describes the installed release, such as `kube-router 2.10.0`.
#[must_use]
pub fn release(manifest: &Manifest, builtin: Builtin) -> String {
    match release_file(manifest, builtin) {
        Some(file) => format!("{} from {file}", project(builtin)),
        None => format!("{} {}", project(builtin), version(builtin)),
    }
}

/// Returns a text that changes whenever the add-on's release or settings change.
#[must_use]
pub fn inputs(manifest: &Manifest, builtin: Builtin) -> String {
    let config = serde_json::json!(BuiltinConfig::of(manifest, builtin));
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let digest = kubernetes.and_then(|it| it.builtin(builtin)?.digest.as_deref());
    let digest = digest.unwrap_or_default();
    format!("{} {config}{digest}", release(manifest, builtin))
}
