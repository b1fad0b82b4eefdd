//! What a probe of the machine finds.

use super::pki::{authority_names, signer};
use super::{REBOOT_REQUIRED, SimNode};
use quorate_model::call::CaRotationStage;
use quorate_model::resource::{Kind, NodeSettings};
use quorate_node::paths;

/// The parts that kubeadm sets up, each with its mark and the file without which it does not work.
const PARTS: [(Kind, &str, &str); 3] = [
    (
        Kind::EtcdMember,
        paths::MEMBER_MARK,
        "/etc/kubernetes/manifests/etcd.yaml",
    ),
    (
        Kind::ControlPlane,
        paths::CONTROL_PLANE_MARK,
        "/etc/kubernetes/manifests/kube-apiserver.yaml",
    ),
    (Kind::Worker, paths::WORKER_MARK, paths::KUBELET_CONF),
];

const AUTHORITY_FILES: [&str; 6] = [
    "ca.crt",
    "ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
];

/// The certificate authorities of Kubernetes on a node, by their names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeTrust<'a> {
    /// Those that it trusts.
    pub trusted: Vec<&'a str>,
    /// The one that has signed the certificate of its API server, or else of its kubelet.
    pub signer: &'a str,
    /// One that is about to replace them.
    pub next: Option<&'a str>,
    /// How far that is.
    pub stage: CaRotationStage,
    /// Whether it has an API server.
    pub is_control_plane: bool,
}

impl SimNode {
    /// The fingerprint of each part that has a mark; 0 for one that does not work.
    pub fn fingerprints(&self) -> impl Iterator<Item = (Kind, u64)> {
        PARTS.into_iter().filter_map(|(kind, mark, file)| {
            let mark = self.files().text(mark)?.trim_end();
            let works = !self.processes.is_kubelet_down && self.files().text(file).is_some();
            let found = u64::from_str_radix(mark, 16).ok().filter(|_| works);
            Some((kind, found.unwrap_or(0)))
        })
    }

    /// The manifest's settings that it has.
    #[must_use]
    pub fn settings(&self) -> NodeSettings {
        NodeSettings::parse(self.files().mark(paths::SETTINGS).lines())
    }

    /// The release that the cluster knows of its kubelet; empty before the first one.
    #[must_use]
    pub fn reported_release(&self) -> &str {
        &self.processes.release
    }

    /// Whether a renewal of its certificates has begun, and not ended.
    #[must_use]
    pub fn is_renewing(&self) -> bool {
        self.files().exists(paths::RENEWING)
    }

    /// Whether its API server has a new key, and still its old certificate.
    #[must_use]
    pub fn is_exchanging_certificate(&self) -> bool {
        let has = |name| (self.files()).exists(&format!("{}/{name}", paths::NEW_CERTIFICATE));
        has("apiserver.crt") && !has("apiserver.key")
    }

    /// Whether it asks for a reboot.
    #[must_use]
    pub fn asks_for_reboot(&self) -> bool {
        self.files().exists(REBOOT_REQUIRED)
    }

    /// Whether its maintenance has begun, and not ended.
    #[must_use]
    pub fn is_in_maintenance(&self) -> bool {
        self.files().exists(paths::REBOOTING)
    }

    /// Whether it is in the boot with this id.
    #[must_use]
    pub fn has_boot(&self, boot_id: &str) -> bool {
        boot_id.parse() == Ok(self.boots)
    }

    /// None if it is no node.
    #[must_use]
    pub fn trust(&self) -> Option<NodeTrust<'_>> {
        let trusted: Vec<_> = authority_names(self.files().text(paths::CA)?).collect();
        let own = signer(self.server_certificate());
        let next = self.files().text("/etc/kubernetes/pki/next/ca.crt");
        let next = next.and_then(|pem| authority_names(pem).next());
        let stage = match self.files().text(paths::CA_ROTATION_STAGE).map(str::trim) {
            Some("trusted") => CaRotationStage::Trusted,
            Some("used") => CaRotationStage::Used,
            None if next.is_none() => CaRotationStage::Alone,
            Some(_) | None => CaRotationStage::Known,
        };
        Some(NodeTrust {
            signer: own.or_else(|| signer(self.kubelet_certificate()))?,
            is_control_plane: own.is_some(),
            trusted,
            next,
            stage,
        })
    }

    /// The files of the newest authorities of a control plane, each with its first certificate only. None if one is
    /// missing.
    #[must_use]
    pub fn newest_cas(&self) -> Option<Vec<(&'static str, String)>> {
        let folder = if self.files().exists(paths::NEXT_CAS) {
            paths::NEXT_CAS
        } else {
            paths::PKI
        };
        let file = |name: &'static str| {
            let text = self.files().text(&format!("{folder}/{name}"))?;
            Some((name, text.split_inclusive('\n').take(3).collect()))
        };
        AUTHORITY_FILES.into_iter().map(file).collect()
    }
}
