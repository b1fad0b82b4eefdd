//! The status of a node, as a probe of its machine reports it.

use super::pki::{ca_names, signer};
use super::{REBOOT_REQUIRED, SimNode};
use quorate_model::call::CaRotationStage;
use quorate_model::resource::{Kind, NodeSettings};
use quorate_node::paths;

/// The components that kubeadm sets up, each with its marker file and the file that it needs to work.
const COMPONENTS: [(Kind, &str, &str); 3] = [
    (
        Kind::EtcdMember,
        paths::MEMBER_MARKER,
        "/etc/kubernetes/manifests/etcd.yaml",
    ),
    (
        Kind::ControlPlane,
        paths::CONTROL_PLANE_MARKER,
        "/etc/kubernetes/manifests/kube-apiserver.yaml",
    ),
    (Kind::Worker, paths::WORKER_MARKER, paths::KUBELET_CONF),
];

const CA_FILES: [&str; 6] = [
    "ca.crt",
    "ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
];

/// The Kubernetes CAs on a node, by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeTrust<'a> {
    /// The CAs that the node trusts.
    pub trusted: Vec<&'a str>,
    /// The CA that signed the certificate of its API server, or else of its kubelet.
    pub signer: &'a str,
    /// The CA that is about to replace the trusted CAs.
    pub next: Option<&'a str>,
    /// The stage of the CA rotation.
    pub stage: CaRotationStage,
    /// Whether the node has an API server.
    pub is_control_plane: bool,
}

impl SimNode {
    /// The fingerprint of each component that has a marker file; 0 if the component does not work.
    pub fn fingerprints(&self) -> impl Iterator<Item = (Kind, u64)> {
        COMPONENTS.into_iter().filter_map(|(kind, marker, file)| {
            let marker = self.files().text(marker)?.trim_end();
            let works = !self.processes.is_kubelet_down && self.files().text(file).is_some();
            let fingerprint = u64::from_str_radix(marker, 16).ok().filter(|_| works);
            Some((kind, fingerprint.unwrap_or(0)))
        })
    }

    /// The manifest's settings that have been applied to the node.
    #[must_use]
    pub fn settings(&self) -> NodeSettings {
        NodeSettings::parse(self.files().trimmed_text(paths::SETTINGS).lines())
    }

    /// The kubelet release that the cluster knows for this node; empty before the first kubelet starts.
    #[must_use]
    pub fn reported_release(&self) -> &str {
        &self.processes.release
    }

    /// Whether a renewal of the node's certificates is in progress.
    #[must_use]
    pub fn is_renewing(&self) -> bool {
        self.files().exists(paths::RENEWING)
    }

    /// Whether the API server has a new key, but still its old certificate.
    #[must_use]
    pub fn is_exchanging_certificate(&self) -> bool {
        let has = |name| (self.files()).exists(&format!("{}/{name}", paths::NEW_CERTIFICATE));
        has("apiserver.crt") && !has("apiserver.key")
    }

    /// Whether the node requires a reboot.
    #[must_use]
    pub fn requires_reboot(&self) -> bool {
        self.files().exists(REBOOT_REQUIRED)
    }

    /// Whether the node's maintenance is in progress.
    #[must_use]
    pub fn is_in_maintenance(&self) -> bool {
        self.files().exists(paths::REBOOTING)
    }

    /// Whether the node's current boot has this ID.
    #[must_use]
    pub fn has_boot(&self, boot_id: &str) -> bool {
        boot_id.parse() == Ok(self.boot_count)
    }

    /// The node's CAs, or `None` if the machine is not a Kubernetes node.
    #[must_use]
    pub fn trust(&self) -> Option<NodeTrust<'_>> {
        let trusted: Vec<_> = ca_names(self.files().text(paths::CA)?).collect();
        let server_signer = signer(self.server_certificate());
        let next = self.files().text("/etc/kubernetes/pki/next/ca.crt");
        let next = next.and_then(|pem| ca_names(pem).next());
        let stage = match self.files().text(paths::CA_ROTATION_STAGE).map(str::trim) {
            Some("trusted") => CaRotationStage::Trusted,
            Some("used") => CaRotationStage::Used,
            None if next.is_none() => CaRotationStage::Alone,
            Some(_) | None => CaRotationStage::Known,
        };
        Some(NodeTrust {
            signer: server_signer.or_else(|| signer(self.kubelet_certificate()))?,
            is_control_plane: server_signer.is_some(),
            trusted,
            next,
            stage,
        })
    }

    /// The files of a control plane node's newest CAs, each with only its first certificate. `None` if a file is
    /// missing.
    #[must_use]
    pub fn newest_cas(&self) -> Option<Vec<(&'static str, String)>> {
        let dir = if self.files().exists(paths::NEXT_CAS) {
            paths::NEXT_CAS
        } else {
            paths::PKI
        };
        let file = |name: &'static str| {
            let text = self.files().text(&format!("{dir}/{name}"))?;
            Some((name, text.split_inclusive('\n').take(3).collect()))
        };
        CA_FILES.into_iter().map(file).collect()
    }
}
