//! Free room on nodes, read from the scheduler's state by the numbers of a design.

use super::SchedulerInput;
use quorate_placement::{Cluster, NodeId, NodeState, ResourceList, TemplateId};

/// A view of the scheduler's state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FreeRoom<'a> {
    pub(crate) input: &'a SchedulerInput,
    pub(crate) cluster: &'a Cluster,
}

impl FreeRoom<'_> {
    /// Whether a node is there, and accepts pods of some workload.
    pub(crate) fn is_open(self, node: usize) -> bool {
        self.input.nodes[node].is_usable && self.cluster.state(NodeId(node)) == NodeState::Present
    }

    /// All such nodes.
    pub(crate) fn open_nodes(self) -> impl Iterator<Item = usize> {
        (0..self.input.nodes.len()).filter(move |node| self.is_open(*node))
    }

    /// The free CPU in thousandths of a core and memory in bytes; nothing on a node that is not open.
    pub(crate) fn free(self, node: usize) -> (u64, u64) {
        let free = |resource| self.cluster.free(NodeId(node), resource);
        if self.is_open(node) {
            (free(ResourceList::CPU), free(ResourceList::MEMORY))
        } else {
            (0, 0)
        }
    }

    /// Whether labels and taints let the pods of a workload on a node that is there.
    pub(crate) fn is_eligible(self, workload: usize, node: usize) -> bool {
        self.cluster.is_eligible(TemplateId(workload), NodeId(node))
    }

    /// How many more pods of a workload a node has room for, whatever their spread.
    pub(crate) fn room_for(self, workload: usize, node: usize) -> u64 {
        if self.is_eligible(workload, node) {
            self.cluster.room_for(TemplateId(workload), NodeId(node))
        } else {
            0
        }
    }

    /// The pods of a workload on a node.
    pub(crate) fn placed(self, workload: usize, node: usize) -> u64 {
        let pods = self.cluster.pods_on(NodeId(node)).iter();
        pods.filter(|it| it.pod.template.0 == workload).count() as u64
    }
}
