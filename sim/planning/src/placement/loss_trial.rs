//! Tests quickly whether all pods still fit after a loss, thousands of times for one placement.
//!
//! Does the same as [`PodPlacement::after_loss`] on one copy of the scheduler's state, and undoes it.

use super::{FreeRoom, PodPlacement, SEED};
use quorate_engine::placement::{Cluster, NodeId, NodeState, Pod};
use std::collections::BTreeSet;

/// Tests losses on a placement.
///
/// Where a pod is pending, no node has room for another one of its workload, and none has after a loss.
/// So pods of such workloads are not placed again.
pub(crate) struct LossTrial<'a> {
    placement: &'a PodPlacement,
    cluster: Cluster,
    /// By workload: whether its pods are placed again.
    moves: Vec<bool>,
}

impl<'a> LossTrial<'a> {
    /// Whether losses can be tried: a pod that waits because of a strict spread may get a node when a
    /// place is lost.
    pub(crate) fn is_possible(placement: &PodPlacement) -> bool {
        let mut workloads = placement.pods.iter().zip(&placement.input.requests);
        workloads.all(|(pods, ask)| ask.strict_spread.is_none() || !pods.contains(&None))
    }

    /// Copies the scheduler's state of the placement.
    pub(crate) fn of(placement: &'a PodPlacement) -> Self {
        assert!(
            Self::is_possible(placement),
            "no pod waits for another place"
        );
        let workloads = placement.pods.iter().enumerate();
        let moves = workloads.map(|(at, pods)| !placement.pods_stay(at) && !pods.contains(&None));
        Self {
            placement,
            cluster: placement.cluster.clone(),
            moves: moves.collect(),
        }
    }

    /// The first workload that has no pending pod yet, and has one without these nodes.
    pub(crate) fn first_pending_workload(&mut self, lost: &BTreeSet<usize>) -> Option<usize> {
        self.after(lost, |_, _| ()).err()
    }

    /// Shows the room after the loss of these nodes, and the nodes whose pods have changed.
    ///
    /// # Errors
    /// The first workload with a pod that does not fit.
    pub(crate) fn after<R>(
        &mut self,
        lost: &BTreeSet<usize>,
        look: impl FnOnce(FreeRoom<'_>, BTreeSet<usize>) -> R,
    ) -> Result<R, usize> {
        let (input, moves) = (&*self.placement.input, &self.moves);
        self.cluster.trial(|cluster| {
            let mut pods = lose_nodes(cluster, lost.iter().copied());
            pods.retain(|pod| moves[pod.template.0]);
            let scheduled = cluster.schedule(pods, SEED);
            if let Some(pod) = scheduled.pending.first() {
                return Err(pod.template.0);
            }
            let changed = scheduled.bound.iter().chain(&scheduled.preempted);
            let changed = changed.map(|(_, node)| node.0).chain(lost.iter().copied());
            Ok(look(FreeRoom { input, cluster }, changed.collect()))
        })
    }
}

/// Makes nodes unreachable, and takes their pods from them, in this order.
pub(super) fn lose_nodes(cluster: &mut Cluster, nodes: impl Iterator<Item = usize>) -> Vec<Pod> {
    let mut lost = Vec::new();
    for node in nodes.map(NodeId) {
        if cluster.state(node) == NodeState::Present {
            cluster.set_state(node, NodeState::Unreachable);
        }
        for bound in cluster.pods_on(node).to_vec() {
            cluster.unbind(bound.pod, node);
            lost.push(bound.pod);
        }
    }
    lost
}
