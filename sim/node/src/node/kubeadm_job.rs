//! One run of kubeadm, and the phases that it can have.

use quorate_node::{Component, KubeadmRun};
use serde_json::Value;

/// One run of kubeadm, with the parsed documents of its configuration file.
#[derive(Debug)]
pub(crate) struct KubeadmJob {
    pub(super) run: KubeadmRun,
    pub(super) documents: Vec<Value>,
}

impl KubeadmJob {
    /// The configuration document of this kind.
    pub(super) fn document(&self, kind: &str) -> &Value {
        let found = self.documents.iter().find(|it| it["kind"] == kind);
        found.unwrap_or(&Value::Null)
    }

    pub(super) fn joins_control_plane(&self) -> bool {
        !self.document("JoinConfiguration")["controlPlane"].is_null()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KubeadmPhase {
    /// The only phase of a command that does not change the node.
    Print,
    /// Rejects a machine with leftovers from an earlier run.
    Preflight,
    /// Creates the CAs, or copies those of the cluster.
    Cas,
    Certificates,
    WritePod(Component),
    /// Writes the pod of the new release, and renews its certificates and kubeconfigs.
    UpgradePod(Component),
    KubeletConfig,
    StartKubelet,
    UploadConfig,
    UploadKubeletConfig,
    ClusterInfo,
    Addons,
    KubeProxy,
    RenderPods,
    MakeCertificate(&'static str),
    RenewServerCertificate,
    RenewKubeconfigs,
    Reset,
}
