//! The properties with which a node registers.

use quorate_placement::{Node, TaintEffect};

/// The properties of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubeNodeSpec {
    /// The node as the scheduler sees it.
    pub node: Node,
    /// The provider's name in the manifest.
    pub provider: String,
    /// The node's region.
    pub region: String,
    /// The node's zone. As in Kubernetes, the node lifecycle controller treats nodes with the same region and zone as
    /// one zone, whatever their provider.
    pub zone: String,
    /// Whether the node runs an API server, kube-controller-manager and kube-scheduler.
    pub control_plane: bool,
}

impl KubeNodeSpec {
    /// Whether the node accepts pods that tolerate no taints.
    #[must_use]
    pub fn takes_pods(&self) -> bool {
        let mut taints = self.node.taints.iter();
        taints.all(|taint| taint.effect == TaintEffect::PreferNoSchedule)
    }
}
