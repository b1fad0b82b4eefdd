//! Tests quickly whether all pods still fit after a loss, thousands of times for one placement.
//!
//! A trial works like [`PodPlacement::rescheduled`], but reuses one copy of the scheduler's state and undoes changes.

use super::{FreeCapacity, PodPlacement, SEED};
use quorate_placement::{Cluster, NodeId, NodeState, Pod};
use std::collections::BTreeSet;

/// Tests losses on a placement without pending pods.
pub(crate) struct LossTrial<'a> {
    placement: &'a PodPlacement,
    cluster: Cluster,
}

impl<'a> LossTrial<'a> {
    /// Copies the scheduler's state of the placement.
    pub(crate) fn new(placement: &'a PodPlacement) -> Self {
        assert_eq!(placement.pending(), 0, "all pods fit before the loss");
        Self {
            placement,
            cluster: placement.cluster.clone(),
        }
    }

    /// The first workload that has a pending pod after the loss of these nodes.
    pub(crate) fn first_pending_workload(&mut self, lost: &BTreeSet<usize>) -> Option<usize> {
        self.inspect_after(lost, |_, _| ()).err()
    }

    /// Calls `inspect` with the free capacity after losing these nodes, and with the nodes whose pods changed.
    ///
    /// # Errors
    /// The first workload with a pod that does not fit.
    pub(crate) fn inspect_after<R>(
        &mut self,
        lost: &BTreeSet<usize>,
        inspect: impl FnOnce(FreeCapacity<'_>, BTreeSet<usize>) -> R,
    ) -> Result<R, usize> {
        let input = &*self.placement.input;
        self.cluster.trial(|cluster| {
            let mut pods = lose_nodes(cluster, lost.iter().copied());
            pods.retain(|pod| input.needs_node(*pod));
            let scheduled = cluster.schedule(pods, SEED);
            if let Some(pod) = scheduled.pending.first() {
                return Err(pod.template.0);
            }
            let changed = scheduled.bound.iter().chain(&scheduled.preempted);
            let changed = changed.map(|(_, node)| node.0).chain(lost.iter().copied());
            Ok(inspect(FreeCapacity { input, cluster }, changed.collect()))
        })
    }
}

/// Makes nodes unreachable in the given order, and unbinds and returns their pods.
pub(super) fn lose_nodes(cluster: &mut Cluster, nodes: impl Iterator<Item = usize>) -> Vec<Pod> {
    let mut pods = Vec::new();
    for node in nodes.map(NodeId) {
        if cluster.state(node) == NodeState::Present {
            cluster.set_state(node, NodeState::Unreachable);
        }
        for bound in cluster.pods_on(node).to_vec() {
            cluster.unbind(bound.pod, node);
            pods.push(bound.pod);
        }
    }
    pods
}
