//! The free capacity without one node. It is calculated incrementally, because a cluster can have thousands of nodes.

use super::{Headroom, LargestPod, more_pods};
use crate::placement::{LossTrial, PodPlacement};
use std::collections::BTreeSet;

/// The free capacity of a placement without pending pods, indexed for evaluating the loss of any node.
pub(crate) struct NodeLosses<'a> {
    placement: &'a PodPlacement,
    trial: LossTrial<'a>,
    /// The headroom with all nodes.
    intact: &'a Headroom,
    /// The nodes that accept pods, in descending order of free CPU.
    by_cpu: Vec<(LargestPod, usize)>,
    /// The same nodes, in descending order of free memory.
    by_memory: Vec<(LargestPod, usize)>,
}

impl<'a> NodeLosses<'a> {
    pub(crate) fn new(placement: &'a PodPlacement, intact: &'a Headroom) -> Self {
        let nodes = placement.free_capacity().schedulable_nodes();
        let mut by_cpu: Vec<_> = nodes
            .map(|at| (LargestPod::of(placement.free_capacity().free(at)), at))
            .collect();
        let mut by_memory = by_cpu.clone();
        by_cpu.sort_by_key(|(free, _)| std::cmp::Reverse(free.by_cpu()));
        by_memory.sort_by_key(|(free, _)| std::cmp::Reverse(free.by_memory()));
        Self {
            placement,
            trial: LossTrial::new(placement),
            intact,
            by_cpu,
            by_memory,
        }
    }

    /// The headroom without `node`, which must accept pods. `None` if some of its pods do not fit elsewhere, or no
    /// other node accepts pods.
    pub(crate) fn without(&mut self, node: usize) -> Option<Headroom> {
        if self.by_cpu.len() < 2 {
            return None;
        }
        let (placement, intact) = (self.placement, self.intact);
        let (by_cpu, by_memory) = (&self.by_cpu, &self.by_memory);
        let result = self
            .trial
            .inspect_after(&BTreeSet::from([node]), |capacity, changed| {
                let mut row = intact.clone();
                let lost = placement.input.nodes[node].allocatable;
                row.cpu_milli -= lost.0;
                row.memory_bytes -= lost.1;
                for at in &changed {
                    let (before, after) = (placement.free_capacity().free(*at), capacity.free(*at));
                    row.free_cpu_milli = row.free_cpu_milli - before.0 + after.0;
                    row.free_memory_bytes = row.free_memory_bytes - before.1 + after.1;
                }
                let nodes = || changed.iter().map(|at| LargestPod::of(capacity.free(*at)));
                let is_unchanged = |(_, at): &&(LargestPod, usize)| !changed.contains(at);
                let unchanged = |sorted: &[(LargestPod, usize)]| {
                    sorted.iter().find(is_unchanged).map(|it| it.0)
                };
                let largest = nodes()
                    .chain(unchanged(by_cpu))
                    .max_by_key(LargestPod::by_cpu);
                row.largest_by_cpu = largest.unwrap_or_default();
                let largest = nodes()
                    .chain(unchanged(by_memory))
                    .max_by_key(LargestPod::by_memory);
                row.largest_by_memory = largest.unwrap_or_default();
                for (workload, more) in row.more.iter_mut().enumerate() {
                    let request = &placement.input.requests[workload];
                    if request.strict_spread.is_some() {
                        *more = more_pods(capacity, workload);
                    } else {
                        for at in &changed {
                            let before = placement.free_capacity().capacity_for(workload, *at);
                            *more = *more - before + capacity.capacity_for(workload, *at);
                        }
                    }
                }
                row
            });
        result.ok()
    }
}
