//! The scheduler's choice of nodes for the pods of one workload.
//!
//! The simulated scheduler scores every node for every pod. While pods are placed, few scores
//! change, so nodes are kept in heaps: one for each group of nodes whose scores differ only by the
//! node itself. Pods of other workloads may be placed meanwhile: an entry is checked when it is the
//! first of its heap.

use super::FreeRoom;
use super::input::{NodeGroup, SchedulerInput, SchedulerNode, WorkloadRequest};
use quorate_engine::manifest::{Domain, Spread};
use quorate_sim::kube::{NodeScore, excess};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

/// The workload's pods on the node, its free room (more is better), and the node.
type NodeEntry = Reverse<(u32, Reverse<u64>, usize)>;

/// Places pods of one workload.
pub(crate) struct SchedulingRound<'a> {
    site: &'a SchedulerInput,
    ask: &'a WorkloadRequest,
    workload: usize,
    groups: &'a [NodeGroup],
    group_of: &'a [usize],
    waiting: Vec<BinaryHeap<NodeEntry>>,
    on_provider: Vec<u32>,
    spreading: Option<SpreadCounts>,
    one_elsewhere: Option<SpreadCounts>,
}

/// The workload's pods in each place of its spread.
struct SpreadCounts {
    rule: Spread,
    /// None: no node of the place accepts pods.
    in_place: Vec<Option<u32>>,
    fewest: u32,
    /// The number of places with the fewest pods.
    with_fewest: usize,
}

impl SpreadCounts {
    fn of(rule: Spread, site: &SchedulerInput, room: &FreeRoom, placed: &[u32]) -> Self {
        let mut in_place = vec![None; site.labels(rule.across)];
        for (at, node) in site.nodes.iter().enumerate() {
            if room.open[at] {
                let place = &mut in_place[node.labels[rule.across as usize]];
                *place = Some(place.unwrap_or(0) + placed[at]);
            }
        }
        let mut made = Self {
            rule,
            in_place,
            fewest: 0,
            with_fewest: 0,
        };
        made.count_fewest();
        made
    }

    fn count_fewest(&mut self) {
        let counted = || self.in_place.iter().flatten();
        let fewest = counted().copied().min().unwrap_or(0);
        self.with_fewest = counted().filter(|pods| **pods == fewest).count();
        self.fewest = fewest;
    }

    /// The pods in the place of a node, and by how much one more would exceed the skew.
    fn at(&self, node: &SchedulerNode) -> (u32, u32) {
        let here = self.in_place[node.labels[self.rule.across as usize]];
        let here = here.expect("its node takes pods");
        (here, excess(here, self.fewest, self.rule.max_skew))
    }

    fn add(&mut self, node: &SchedulerNode) {
        let place = node.labels[self.rule.across as usize];
        let pods = self.in_place[place].as_mut().expect("its node takes pods");
        *pods += 1;
        if *pods == self.fewest + 1 {
            self.with_fewest -= 1;
            if self.with_fewest == 0 {
                self.count_fewest();
            }
        }
    }
}

impl<'a> SchedulingRound<'a> {
    /// Prepares the placing of so many pods.
    pub(crate) fn of(
        site: &'a SchedulerInput,
        room: &FreeRoom,
        workload: usize,
        pods: usize,
    ) -> Self {
        let ask = &site.requests[workload];
        let placed = &room.placed[workload];
        let groups = site.groups(ask.spread.map_or(Domain::Node, |spread| spread.across));
        let mut on_provider = vec![0; site.providers];
        let mut waiting: Vec<Vec<NodeEntry>> = vec![Vec::new(); groups.groups.len()];
        for (at, node) in site.nodes.iter().enumerate() {
            on_provider[node.provider] += placed[at];
            if room.open[at] && fits(room.free[at], ask.pod) {
                add_to_group(
                    &mut waiting[groups.of[at]],
                    node_entry(room, placed[at], at),
                    pods,
                );
            }
        }
        let counts = |rule| SpreadCounts::of(rule, site, room, placed);
        Self {
            site,
            ask,
            workload,
            groups: &groups.groups,
            group_of: &groups.of,
            waiting: waiting.into_iter().map(BinaryHeap::from).collect(),
            on_provider,
            spreading: ask.spread.map(counts),
            one_elsewhere: ask.one_elsewhere.map(counts),
        }
    }

    /// Places one more pod; none: no node can take it.
    pub(crate) fn place(&mut self, room: &mut FreeRoom) -> Option<usize> {
        self.check_first_entries(room);
        let candidates = self.waiting.iter().zip(self.groups);
        let best = candidates.filter_map(|(waiting, group)| self.score(waiting.peek()?, *group));
        let (_, node) = best.min()?;
        let taken = self.waiting[self.group_of[node]].pop();
        assert!(
            taken.is_some_and(|Reverse((.., at))| at == node),
            "the best of its group"
        );
        let free = room.free[node];
        room.set_free(
            self.site,
            node,
            (free.0 - self.ask.pod.0, free.1 - self.ask.pod.1),
        );
        room.placed[self.workload][node] += 1;
        self.on_provider[self.site.nodes[node].provider] += 1;
        for counts in self.spreading.iter_mut().chain(&mut self.one_elsewhere) {
            counts.add(&self.site.nodes[node]);
        }
        self.offer(room, node);
        Some(node)
    }

    /// Corrects the first entry of each heap until it is true. No node is better than its best
    /// entry, so the first node is then the best of its group.
    fn check_first_entries(&mut self, room: &FreeRoom) {
        let placed = &room.placed[self.workload];
        for waiting in &mut self.waiting {
            while let Some(mut first) = waiting.peek_mut() {
                let Reverse((.., node)) = *first;
                let now = node_entry(room, placed[node], node);
                if !room.open[node] || !fits(room.free[node], self.ask.pod) {
                    PeekMut::pop(first);
                } else if *first == now {
                    break;
                } else {
                    *first = now;
                }
            }
        }
    }

    /// Adds an entry for a node that has become better. Older ones stay until they are the first.
    pub(super) fn offer(&mut self, room: &FreeRoom, node: usize) {
        if room.open[node] && fits(room.free[node], self.ask.pod) {
            let placed = room.placed[self.workload][node];
            self.waiting[self.group_of[node]].push(node_entry(room, placed, node));
        }
    }

    /// Counts a pod that came to a node by other means than [`Self::place`], or left it.
    pub(super) fn count_on_provider(&mut self, node: usize, pods: i32) {
        let count = &mut self.on_provider[self.site.nodes[node].provider];
        *count = count.checked_add_signed(pods).expect("a pod leaves once");
    }

    fn score(&self, waiting: &NodeEntry, group: NodeGroup) -> Option<(NodeScore, usize)> {
        let Reverse((on_node, free, node)) = *waiting;
        let at = |counts: &Option<SpreadCounts>| {
            let counts = counts.as_ref();
            counts.map_or((0, 0), |counts| counts.at(&self.site.nodes[node]))
        };
        let (in_place, excess) = at(&self.spreading);
        let waits = excess > 0 && self.ask.own_strict_spread().is_some();
        if waits || at(&self.one_elsewhere).1 > 0 {
            return None;
        }
        let score = NodeScore {
            avoided: group.avoided,
            excess,
            elsewhere: self.ask.prefer.is_some_and(|p| p != Some(group.provider)),
            on_provider: match self.ask.prefer {
                Some(_) => 0,
                None => self.on_provider[group.provider],
            },
            in_place,
            on_node,
            free,
        };
        Some((score, node))
    }
}

/// For up to so many pods, short lists of the best nodes are faster than heaps of all.
const FEW: usize = 8;

/// Each pod changes one node of a group, so for a few pods only as many of the best nodes can
/// matter.
fn add_to_group(group: &mut Vec<NodeEntry>, new: NodeEntry, pods: usize) {
    if pods > FEW {
        group.push(new);
        return;
    }
    if group.len() == pods {
        if group.last().is_none_or(|worst| *worst >= new) {
            return;
        }
        group.pop();
    }
    let at = group.partition_point(|known| *known > new);
    group.insert(at, new);
}

/// Whether a pod fits.
pub(crate) fn fits(free: (u64, u64), pod: (u64, u64)) -> bool {
    free.0 >= pod.0 && free.1 >= pod.1
}

fn node_entry(room: &FreeRoom, placed: u32, at: usize) -> NodeEntry {
    Reverse((placed, Reverse(room.free_permille[at]), at))
}
