//! Tests quickly whether all pods still fit after a loss, thousands of times for one placement.
//!
//! Does the same as [`PodPlacement::after_loss`] on one copy of the free room, and undoes it.

use super::rounds::SchedulingRounds;
use super::{FreeRoom, PodPlacement, pods_per_node};
use std::collections::{BTreeMap, BTreeSet};

/// Tests losses on a placement.
///
/// Where a pod is pending, no node has room for another one of its workload, and none has after a loss.
/// So pods of such workloads are not placed again.
pub(crate) struct LossTrial<'a> {
    placement: &'a PodPlacement,
    room: FreeRoom,
    rounds: SchedulingRounds<'a>,
    /// By node: workloads of the pods there that a loss moves, in order.
    on_node: Vec<Vec<usize>>,
    /// How many more pods of a size fit, by CPU and memory.
    spare: BTreeMap<(u64, u64), u64>,
}

impl<'a> LossTrial<'a> {
    /// Whether losses can be tried: a pod that waits because of a strict spread may get a node when a
    /// place is lost.
    pub(crate) fn is_possible(placement: &PodPlacement) -> bool {
        let mut workloads = placement.pods.iter().zip(&placement.input.requests);
        workloads.all(|(pods, ask)| ask.strict_spread().is_none() || !is_any_pending(pods))
    }

    /// Copies the free room of the placement.
    pub(crate) fn of(placement: &'a PodPlacement) -> Self {
        assert!(
            Self::is_possible(placement),
            "no pod waits for another place"
        );
        let mut on_node = vec![Vec::new(); placement.input.nodes.len()];
        let workloads = placement.pods.iter().enumerate();
        let workloads = workloads.filter(|(workload, _)| !placement.pods_stay(*workload));
        for (workload, pods) in workloads.filter(|(_, pods)| !is_any_pending(pods)) {
            for node in pods.iter().flatten() {
                on_node[*node].push(workload);
            }
        }
        Self {
            placement,
            room: placement.room.clone(),
            rounds: SchedulingRounds::of(&placement.input),
            on_node,
            spare: BTreeMap::new(),
        }
    }

    /// The first workload that has no pending pod yet, and has one without these nodes.
    pub(crate) fn first_pending_workload(&mut self, lost: &BTreeSet<usize>) -> Option<usize> {
        match self.has_spare_room(lost) {
            true => None,
            false => self.after(lost, |_, _| ()).err(),
        }
    }

    /// Whether the pods of these nodes certainly fit elsewhere: there is room for as many pods of
    /// the largest requests, and each that is placed takes the room of at most one of them.
    fn has_spare_room(&mut self, lost: &BTreeSet<usize>) -> bool {
        let (mut pods, mut largest) = (0, (0, 0));
        for workload in lost.iter().flat_map(|node| &self.on_node[*node]) {
            let ask = &self.placement.input.requests[*workload];
            if ask.strict_spread().is_some() {
                return false;
            }
            pods += 1;
            largest = (largest.0.max(ask.pod.0), largest.1.max(ask.pod.1));
        }
        let room = &self.placement.room;
        let fit = |node: usize| match room.open[node] {
            true => pods_per_node(room.free[node], largest),
            false => 0,
        };
        let all = self.spare.entry(largest).or_insert_with(|| {
            let nodes = 0..room.open.len();
            nodes.map(fit).fold(0, u64::saturating_add)
        });
        let gone = lost.iter().map(|node| fit(*node));
        all.saturating_sub(gone.fold(0, u64::saturating_add)) >= pods
    }

    /// Shows the room after the loss of these nodes, and the moved pods: each by its workload and
    /// its new node.
    ///
    /// # Errors
    /// The first workload with a pod that does not fit.
    pub(crate) fn after<R>(
        &mut self,
        lost: &BTreeSet<usize>,
        look: impl FnOnce(&FreeRoom, &[(usize, usize)]) -> R,
    ) -> Result<R, usize> {
        self.rounds.begin_loss();
        for node in lost {
            self.room.open[*node] = false;
        }
        let (mut removed, mut moved) = (Vec::new(), Vec::new());
        let missed = lost
            .iter()
            .find_map(|node| self.evict(*node, &mut removed, &mut moved));
        let seen = match missed {
            None => Ok(look(&self.room, &moved)),
            Some(workload) => Err(workload),
        };
        self.rounds.undo(&mut self.room, &moved, &removed);
        for node in lost {
            self.room.open[*node] = self.placement.room.open[*node];
        }
        let changed: BTreeSet<usize> = moved.iter().map(|(_, node)| *node).collect();
        for node in changed.union(lost) {
            self.rounds.offer(&self.room, *node);
        }
        seen
    }

    /// Places the pods of a lost node elsewhere; returns the workload of the first that does not
    /// fit.
    fn evict(
        &mut self,
        node: usize,
        removed: &mut Vec<(usize, usize)>,
        moved: &mut Vec<(usize, usize)>,
    ) -> Option<usize> {
        for workload in &self.on_node[node] {
            self.rounds.remove(&mut self.room, *workload, node);
            removed.push((*workload, node));
        }
        self.on_node[node].iter().copied().find(|workload| {
            let to = self.rounds.place(&mut self.room, *workload);
            moved.extend(to.map(|to| (*workload, to)));
            to.is_none()
        })
    }
}

fn is_any_pending(pods: &[Option<usize>]) -> bool {
    pods.iter().any(Option::is_none)
}
