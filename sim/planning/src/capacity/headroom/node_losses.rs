//! The free room without one node, from what its loss changes: a cluster has thousands of nodes.

use super::{Headroom, LargestPod, more_pods};
use crate::placement::{LossTrial, PodPlacement};
use std::collections::BTreeSet;

/// The free room of a placement without pending pods, prepared for the loss of any node.
pub(crate) struct NodeLosses<'a> {
    placement: &'a PodPlacement,
    trial: LossTrial<'a>,
    /// With all nodes.
    whole: &'a Headroom,
    /// Nodes that accept pods: those with the most free CPU first, and those with the most free
    /// memory.
    by_cpu: Vec<(LargestPod, usize)>,
    by_memory: Vec<(LargestPod, usize)>,
}

impl<'a> NodeLosses<'a> {
    pub(crate) fn of(placement: &'a PodPlacement, whole: &'a Headroom) -> Self {
        let nodes = placement.room().open_nodes();
        let mut by_cpu: Vec<_> = nodes
            .map(|at| (LargestPod::of(placement.room().free(at)), at))
            .collect();
        let mut by_memory = by_cpu.clone();
        by_cpu.sort_by_key(|(free, _)| std::cmp::Reverse(free.by_cpu()));
        by_memory.sort_by_key(|(free, _)| std::cmp::Reverse(free.by_memory()));
        Self {
            placement,
            trial: LossTrial::of(placement),
            whole,
            by_cpu,
            by_memory,
        }
    }

    /// The free room without a node that accepts pods. None: some of its pods do not fit elsewhere,
    /// or no other node accepts pods.
    pub(crate) fn without(&mut self, node: usize) -> Option<Headroom> {
        if self.by_cpu.len() < 2 {
            return None;
        }
        let (placement, whole) = (self.placement, self.whole);
        let (by_cpu, by_memory) = (&self.by_cpu, &self.by_memory);
        let made = self.trial.after(&BTreeSet::from([node]), |room, changed| {
            let mut row = whole.clone();
            let lost = placement.input.nodes[node].allocatable;
            row.cpu_milli -= lost.0;
            row.memory_bytes -= lost.1;
            for at in &changed {
                let (before, now) = (placement.room().free(*at), room.free(*at));
                row.free_cpu_milli = row.free_cpu_milli - before.0 + now.0;
                row.free_memory_bytes = row.free_memory_bytes - before.1 + now.1;
            }
            let nodes = || changed.iter().map(|at| LargestPod::of(room.free(*at)));
            let same = |(_, at): &&(LargestPod, usize)| !changed.contains(at);
            let unchanged =
                |sorted: &[(LargestPod, usize)]| sorted.iter().find(same).map(|it| it.0);
            let largest = nodes()
                .chain(unchanged(by_cpu))
                .max_by_key(LargestPod::by_cpu);
            row.largest_by_cpu = largest.unwrap_or_default();
            let largest = nodes()
                .chain(unchanged(by_memory))
                .max_by_key(LargestPod::by_memory);
            row.largest_by_memory = largest.unwrap_or_default();
            for (workload, more) in row.more.iter_mut().enumerate() {
                let ask = &placement.input.requests[workload];
                if ask.strict_spread.is_some() {
                    *more = Some(more_pods(room, workload));
                } else if let Some(more) = more {
                    for at in &changed {
                        let before = placement.room().room_for(workload, *at);
                        *more = *more - before + room.room_for(workload, *at);
                    }
                }
            }
            row
        });
        made.ok()
    }
}
