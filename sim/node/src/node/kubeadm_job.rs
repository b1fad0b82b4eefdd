//! One run of kubeadm, and the phases that it can have.

use quorate_node::{Component, KubeadmRun};
use serde_json::Value;

/// One run of kubeadm.
#[derive(Debug)]
pub(crate) struct KubeadmJob {
    pub(super) run: KubeadmRun,
    pub(super) documents: Vec<Value>,
}

impl KubeadmJob {
    /// The document of a kind in its configuration.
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
    /// All of a command that does not change the node.
    Print,
    /// Refuses a machine with what is left of an earlier run.
    Preflight,
    /// Makes the authorities, or takes those of the cluster.
    Authorities,
    Certificates,
    WritePod(Component),
    /// Writes the pod of the new release, and renews what it reads.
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
