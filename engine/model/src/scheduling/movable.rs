//! Which pods the autoscaler may evict from a node, and which pods need not be rescheduled.
//!
//! The adapter for real clusters and the simulated cluster both apply these rules to their pods.

use quorate_placement::{Labels, PodTemplate};

/// Cluster Autoscaler's annotations, which charts and operators set.
const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";
const SAFE_VOLUMES: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

/// The namespaces into which Longhorn and Rook are installed.
pub const STORAGE_NAMESPACES: [&str; 2] = ["longhorn-system", "rook-ceph"];

/// A pod of Longhorn or Rook. The data guard, not the autoscaler, decides whether its data blocks a node's removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoragePod {
    /// The pod runs on every storage node, without a DaemonSet: an instance manager or an OSD.
    OnEachNode,
    /// The pod serves data from its node's disk, and runs only on some nodes: a Ceph monitor.
    OnSomeNodes,
    /// The pod can run on any node, and keeps only sockets and logs there: an operator or a CSI controller.
    Movable,
}

impl StoragePod {
    /// Classifies a pod, or returns `None` if it is not part of the storage system.
    #[must_use]
    pub fn of(pod: &PodTemplate) -> Option<Self> {
        let label = |key: &str| pod.labels.get(key).map(String::as_str);
        let ceph_daemon = label("app").and_then(|app| app.strip_prefix("rook-ceph-"));
        match (label("longhorn.io/component"), ceph_daemon) {
            (Some("instance-manager"), _) | (_, Some("osd" | "crashcollector" | "exporter")) => {
                Some(Self::OnEachNode)
            }
            (Some("backing-image-manager"), _) | (_, Some("mon" | "osd-prepare")) => {
                Some(Self::OnSomeNodes)
            }
            _ => STORAGE_NAMESPACES
                .contains(&pod.namespace.as_str())
                .then_some(Self::Movable),
        }
    }

    /// Whether the pod can run only on its current node.
    #[must_use]
    pub fn is_tied_to_node(self) -> bool {
        self != Self::Movable
    }
}

/// Whether a pod is not rescheduled when its node is removed: it belongs to a DaemonSet or to that node's storage.
#[must_use]
pub fn is_node_bound(pod: &PodTemplate) -> bool {
    pod.is_daemon || StoragePod::of(pod).is_some_and(StoragePod::is_tied_to_node)
}

/// Whether a pod's annotations declare that its eviction loses nothing.
#[must_use]
pub fn is_safe_to_evict(annotations: &Labels) -> bool {
    annotations
        .get(SAFE_TO_EVICT)
        .is_some_and(|it| it == "true")
}

/// Whether a pod's annotations declare that it does not need the data of this volume.
#[must_use]
pub fn is_disposable_volume(annotations: &Labels, volume: &str) -> bool {
    let listed = annotations.get(SAFE_VOLUMES);
    listed.is_some_and(|names| names.split(',').any(|it| it.trim() == volume))
}

/// The properties of a pod that determine whether the autoscaler may evict it.
#[derive(Debug, Clone, Copy)]
pub struct PodFacts<'a> {
    /// The pod as the scheduler sees it.
    pub template: &'a PodTemplate,
    /// Whether a controller would recreate the pod.
    pub has_controller: bool,
    /// Its annotations.
    pub annotations: &'a Labels,
    /// The names of its `hostPath` volumes, and of its `emptyDir` volumes on disk.
    pub node_volumes: &'a [&'a str],
}

impl PodFacts<'_> {
    /// Returns why the pod prevents the removal of its node, if it does.
    #[must_use]
    pub fn reason_not_to_evict(&self) -> Option<String> {
        if is_node_bound(self.template) || is_safe_to_evict(self.annotations) {
            return None;
        }
        match self.annotations.get(SAFE_TO_EVICT).map(String::as_str) {
            Some("false") => return Some("it has the annotation safe-to-evict: false".to_owned()),
            _ if !self.has_controller => return Some("it has no controller".to_owned()),
            _ if StoragePod::of(self.template).is_some() => return None,
            _ => {}
        }
        let has_data = |name: &&&str| !is_disposable_volume(self.annotations, name);
        let volume = self.node_volumes.iter().find(has_data)?;
        Some(format!("its volume {volume} is on the node"))
    }
}
