//! The scheduler's choices for pods of several workloads in turn, as after a loss.
//!
//! Each workload keeps its round, so its nodes are put in order once and not for every lost node.

use super::FreeRoom;
use super::input::SchedulerInput;
use super::round::SchedulingRound;

/// The rounds of all workloads.
pub(crate) struct SchedulingRounds<'a> {
    site: &'a SchedulerInput,
    /// None: no pod of the workload was placed yet.
    rounds: Vec<Option<SchedulingRound<'a>>>,
    /// Workloads with a pod that no node can take. Nodes only get fuller, so none can later.
    full: Vec<bool>,
}

impl<'a> SchedulingRounds<'a> {
    pub(crate) fn of(site: &'a SchedulerInput) -> Self {
        Self {
            site,
            rounds: site.requests.iter().map(|_| None).collect(),
            full: vec![false; site.requests.len()],
        }
    }

    /// Removes a pod from a lost node.
    pub(crate) fn remove(&mut self, room: &mut FreeRoom, workload: usize, node: usize) {
        assert!(!room.open[node], "only lost nodes lose pods");
        room.placed[workload][node] -= 1;
        if let Some(round) = &mut self.rounds[workload] {
            round.count_on_provider(node, -1);
        }
    }

    /// Places one more pod; none: no node can take it.
    pub(crate) fn place(&mut self, room: &mut FreeRoom, workload: usize) -> Option<usize> {
        if self.full[workload] {
            return None;
        }
        let site = self.site;
        let round = self.rounds[workload]
            .get_or_insert_with(|| SchedulingRound::of(site, room, workload, usize::MAX));
        let node = round.place(room);
        self.full[workload] = node.is_none();
        node
    }

    /// Begins another loss after [`Self::undo`].
    pub(crate) fn begin_loss(&mut self) {
        self.full.fill(false);
        for (round, ask) in self.rounds.iter_mut().zip(&self.site.requests) {
            // The lost nodes change the places of its spread.
            if ask.spread.or(ask.one_elsewhere).is_some() {
                *round = None;
            }
        }
    }

    /// Takes back pods that were placed, and returns removed ones: each with its workload and node.
    pub(crate) fn undo(
        &mut self,
        room: &mut FreeRoom,
        placed: &[(usize, usize)],
        removed: &[(usize, usize)],
    ) {
        for (workload, node) in placed {
            let (free, pod) = (room.free[*node], self.site.requests[*workload].pod);
            room.set_free(self.site, *node, (free.0 + pod.0, free.1 + pod.1));
            room.placed[*workload][*node] -= 1;
            if let Some(round) = &mut self.rounds[*workload] {
                round.count_on_provider(*node, -1);
            }
        }
        for (workload, node) in removed {
            room.placed[*workload][*node] += 1;
            if let Some(round) = &mut self.rounds[*workload] {
                round.count_on_provider(*node, 1);
            }
        }
    }

    /// Offers a node again that has more room than before, or takes pods again.
    pub(crate) fn offer(&mut self, room: &FreeRoom, node: usize) {
        for round in self.rounds.iter_mut().flatten() {
            round.offer(room, node);
        }
    }
}
