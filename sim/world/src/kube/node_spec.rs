//! The properties with which a node registers.

use quorate_placement::{Node, TaintEffect};

/// The properties of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubeNodeSpec {
    /// What the scheduler knows of it.
    pub node: Node,
    /// The provider's name in the manifest.
    pub provider: String,
    /// Its region.
    pub region: String,
    /// Its zone. Nodes of equal region and zone, whatever their
    /// provider, are one zone for the node-lifecycle controller, as in Kubernetes.
    pub zone: String,
    /// Runs an API server, kube-controller-manager and kube-scheduler.
    pub control_plane: bool,
}

impl KubeNodeSpec {
    /// Whether it runs pods that tolerate no taint.
    #[must_use]
    pub fn takes_pods(&self) -> bool {
        let mut taints = self.node.taints.iter();
        taints.all(|taint| taint.effect == TaintEffect::PreferNoSchedule)
    }
}
