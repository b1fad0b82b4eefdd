//! The pods of a cluster as the scheduler sees them. The autoscaler and the check of new taints use this view.

use crate::resource::ResourceId;
use quorate_placement::{Node, PodTemplate};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// All nodes with their pods, and the pending pods.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PodsView {
    /// The distinct pod templates.
    pub templates: Vec<Arc<PodTemplate>>,
    /// All nodes, including those that Quorate does not manage.
    pub nodes: Vec<NodePods>,
    /// Pods that the scheduler could not place.
    pub pending: Vec<PodGroup>,
    /// The indices in `templates` of the DaemonSets' templates.
    pub daemons: Vec<usize>,
}

impl PodsView {
    /// A read of the cluster includes this view if the call's target is `CLUSTER/pods`.
    pub const TARGET: &str = "pods";
}

/// A node with its pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePods {
    /// Its machine, if Quorate manages it.
    pub machine: Option<ResourceId>,
    /// The node as the scheduler sees it.
    pub node: Arc<Node>,
    /// Whether its `Ready` condition is true.
    pub ready: bool,
    /// Whether an annotation forbids the autoscaler to remove the node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays: bool,
    /// The pods that use its capacity.
    pub pods: Vec<PodGroup>,
}

/// Identical pods of one workload.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PodGroup {
    /// The workload, such as `shop/web`.
    pub workload: String,
    /// The index of their template in [`PodsView::templates`].
    pub template: usize,
    /// The number of pods.
    pub count: u32,
    /// Whether the pods are being deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub terminating: bool,
    /// Whether the pods use a PersistentVolumeClaim.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_claims: bool,
    /// Why the autoscaler must not evict the pods, such as "it has no controller".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stays: Option<String>,
    /// A scheduling constraint that Quorate's scheduler does not support, as in "it has resource claims".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_rule: Option<String>,
}
