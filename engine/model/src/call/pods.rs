//! The pods of a cluster as the scheduler sees them: what the autoscaler and the rule for new taints decide by.

use crate::resource::ResourceId;
use quorate_placement::{Node, PodTemplate};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// All nodes with their pods, and the pods that wait for one.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PodsView {
    /// Each template once.
    pub templates: Vec<Arc<PodTemplate>>,
    /// Also those that Quorate does not manage.
    pub nodes: Vec<NodePods>,
    /// Pods that the scheduler has found no node for.
    pub pending: Vec<PodGroup>,
    /// The templates of DaemonSets.
    pub daemons: Vec<usize>,
}

impl PodsView {
    /// The part of the cluster that a call reads to get this, too.
    pub const TARGET: &str = "pods";
}

/// A node with its pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePods {
    /// Its machine, if Quorate manages it.
    pub machine: Option<ResourceId>,
    /// What the scheduler knows of it.
    pub node: Arc<Node>,
    /// Its condition `Ready` holds.
    pub ready: bool,
    /// An annotation forbids its removal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays: bool,
    /// The pods that take room on it.
    pub pods: Vec<PodGroup>,
}

/// Equal pods of one workload.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PodGroup {
    /// The workload, such as `shop/web`.
    pub workload: String,
    /// The number of their template in [`PodsView::templates`].
    pub template: usize,
    /// How many there are.
    pub count: u32,
    /// They are being deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub terminating: bool,
    /// They use a PersistentVolumeClaim.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_claims: bool,
    /// Why the autoscaler must not evict them, as in "it has no controller".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stays: Option<String>,
    /// A rule that our scheduler does not know, as in "it has resource claims".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_rule: Option<String>,
}
