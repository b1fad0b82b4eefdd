//! The free capacity of nodes, read from the scheduler's state. Nodes and workloads have their indices in the design.

use super::SchedulerInput;
use quorate_placement::{Cluster, NodeId, NodeState, ResourceList, TemplateId};

/// A view of the scheduler's state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FreeCapacity<'a> {
    pub(crate) input: &'a SchedulerInput,
    pub(crate) cluster: &'a Cluster,
}

impl FreeCapacity<'_> {
    /// Whether a node is present, and accepts the pods of some workload.
    pub(crate) fn is_schedulable(self, node: usize) -> bool {
        self.input.nodes[node].is_usable && self.cluster.state(NodeId(node)) == NodeState::Present
    }

    pub(crate) fn schedulable_nodes(self) -> impl Iterator<Item = usize> {
        (0..self.input.nodes.len()).filter(move |node| self.is_schedulable(*node))
    }

    /// The free CPU in thousandths of a core, and the free memory in bytes. Zero if the node is not schedulable.
    pub(crate) fn free(self, node: usize) -> (u64, u64) {
        let free = |resource| self.cluster.free(NodeId(node), resource);
        if self.is_schedulable(node) {
            (free(ResourceList::CPU), free(ResourceList::MEMORY))
        } else {
            (0, 0)
        }
    }

    /// Whether a node is present, and its labels and taints allow the pods of a workload.
    pub(crate) fn is_eligible(self, workload: usize, node: usize) -> bool {
        self.cluster.is_eligible(TemplateId(workload), NodeId(node))
    }

    /// How many more pods of a workload a node has capacity for, ignoring their spread.
    pub(crate) fn capacity_for(self, workload: usize, node: usize) -> u64 {
        if self.is_eligible(workload, node) {
            self.cluster
                .capacity_for(TemplateId(workload), NodeId(node))
        } else {
            0
        }
    }

    /// The number of a workload's pods on a node.
    pub(crate) fn pod_count(self, workload: usize, node: usize) -> u64 {
        let pods = self.cluster.pods_on(NodeId(node)).iter();
        pods.filter(|it| it.pod.template.0 == workload).count() as u64
    }
}
