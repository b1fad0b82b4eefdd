//! The scheduling rules of a pod that depend only on a node, and not on the pods on that node.

use crate::label;
use crate::node::Node;
use crate::pod::{PodTemplate, Weighted};
use crate::selector::{Labels, NodeSelector, NodeSelectorTerm, has_all};
use crate::taint::{Taint, TaintEffect, Toleration};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeRules {
    selector: Labels,
    affinity: Option<NodeSelector>,
    preferred: Vec<Weighted<NodeSelectorTerm>>,
    tolerations: Vec<Toleration>,
    volumes: Vec<NodeSelector>,
}

/// The result of applying the rules to one node.
#[derive(Debug, Clone, Copy)]
pub(super) struct NodeFit {
    /// The node is cordoned, and the pod does not tolerate that.
    pub(super) is_cordoned: bool,
    /// The node has a NoSchedule or NoExecute taint that the pod does not tolerate.
    pub(super) is_tainted: bool,
    /// The node matches the pod's node selector and required node affinity.
    pub(super) is_selected: bool,
    /// The node matches the node affinity of all the pod's volumes.
    pub(super) reaches_volumes: bool,
    /// The number of the node's PreferNoSchedule taints that the pod does not tolerate.
    pub(super) soft_taints: u16,
    /// The sum of the weights of the preferred node affinity terms that the node matches.
    pub(super) preferred: u16,
}

impl NodeRules {
    pub(super) fn of(pod: &PodTemplate) -> Self {
        Self {
            selector: pod.node_selector.clone(),
            affinity: pod.node_affinity.clone(),
            preferred: pod.preferred_nodes.clone(),
            tolerations: pod.tolerations.clone(),
            volumes: pod.volume_affinity.clone(),
        }
    }

    pub(super) fn fit(&self, node: &Node) -> NodeFit {
        let selects = |selector: &NodeSelector| selector.matches(&node.name, &node.labels);
        let cordon = || Taint::new(label::UNSCHEDULABLE, TaintEffect::NoSchedule);
        let soft_taints = node.taints.iter().filter(|taint| {
            taint.effect == TaintEffect::PreferNoSchedule && !taint.is_tolerated(&self.tolerations)
        });
        let preferred = self.preferred.iter();
        let preferred = preferred.filter(|it| it.term.matches(&node.name, &node.labels));
        let preferred: u64 = preferred.map(|it| u64::from(it.weight)).sum();
        NodeFit {
            is_cordoned: node.unschedulable && !cordon().is_tolerated(&self.tolerations),
            is_tainted: blocking_taint(node, &self.tolerations).is_some(),
            is_selected: has_all(&node.labels, &self.selector) && self.affinity.iter().all(selects),
            reaches_volumes: self.volumes.iter().all(selects),
            soft_taints: u16::try_from(soft_taints.count()).unwrap_or(u16::MAX),
            preferred: u16::try_from(preferred).unwrap_or(u16::MAX),
        }
    }
}

/// The first taint that keeps a pod with these tolerations off a node.
pub(super) fn blocking_taint<'a>(node: &'a Node, tolerations: &[Toleration]) -> Option<&'a Taint> {
    let mut taints = node.taints.iter();
    taints.find(|it| it.effect != TaintEffect::PreferNoSchedule && !it.is_tolerated(tolerations))
}
