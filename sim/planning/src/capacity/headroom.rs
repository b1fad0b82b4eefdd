//! Free capacity, and the pods that would fit in it: with all nodes, and without each domain.

pub(super) mod node_losses;

use super::traffic::{TrafficShortfall, shortfalls};
use super::{NamedLoss, named_loss, worker_domains};
use crate::design::{Design, LostParts};
use crate::placement::{FreeCapacity, PackingResult, PodPlacement, SchedulerInput};
use node_losses::NodeLosses;
use quorate_manifest::manifest::Domain;
use quorate_model::domains::DomainKind;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// The free capacity in one situation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Headroom {
    /// The lost domain; none: all nodes are there.
    pub without: Option<NamedLoss>,
    /// Whether all pods fit.
    pub packing: PackingResult,
    /// Allocatable CPU of the remaining nodes, in thousandths of a core.
    pub cpu_milli: u64,
    /// The part of it that no pod has requested.
    pub free_cpu_milli: u64,
    /// What pods without a node request.
    #[serde(rename = "lacking_cpu_milli")]
    pub pending_cpu_milli: u64,
    /// Allocatable memory of the remaining nodes, in bytes.
    pub memory_bytes: u64,
    /// The part of it that no pod has requested.
    pub free_memory_bytes: u64,
    /// The pod with the most CPU that still fits.
    pub largest_by_cpu: LargestPod,
    /// The pod with the most memory that still fits.
    pub largest_by_memory: LargestPod,
    /// How many more pods of each workload fit.
    pub more: Vec<u64>,
    /// Workloads with `traffic.perPod` whose pods cannot serve all requests.
    #[serde(rename = "unanswered")]
    pub shortfalls: Vec<TrafficShortfall>,
}

/// A pod that fits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, JsonSchema)]
#[schemars(rename = "Largest")]
pub struct LargestPod {
    /// Thousandths of a core.
    pub cpu_milli: u64,
    /// Bytes.
    pub memory_bytes: u64,
}

impl LargestPod {
    /// The largest pod that fits in this free CPU and memory.
    pub(super) fn of((cpu_milli, memory_bytes): (u64, u64)) -> Self {
        Self {
            cpu_milli,
            memory_bytes,
        }
    }

    pub(super) fn by_cpu(&self) -> (u64, u64) {
        (self.cpu_milli, self.memory_bytes)
    }

    pub(super) fn by_memory(&self) -> (u64, u64) {
        (self.memory_bytes, self.cpu_milli)
    }
}

/// A node's pool and zone. Nodes with the same shape are equivalent for packing.
type NodeShape = (usize, usize);

pub(super) fn headroom(design: &Design) -> Vec<Headroom> {
    let input = SchedulerInput::of(design);
    let intact = PodPlacement::scheduled_without_volumes(input.clone(), &LostParts::default());
    // Losing either of two equivalent nodes gives the same result.
    let mut packings = BTreeMap::<Vec<(NodeShape, usize)>, PackingResult>::new();
    let intact_row = row(design, &intact, None, intact.packing());
    let mut node_losses = (intact.pending() == 0).then(|| NodeLosses::new(&intact, &intact_row));
    let mut rows = vec![intact_row.clone()];
    for domain in worker_domains(design, &input) {
        let lost = design.lost(&[domain]);
        let node = lost.nodes.first().copied();
        let node = node.filter(|_| design.domains[domain].kind == DomainKind::Node);
        let single_node = node_losses.as_mut().zip(node);
        if let Some(row) = single_node.and_then(|(losses, node)| losses.without(node)) {
            rows.push(Headroom {
                without: Some(named_loss(design, domain)),
                ..row
            });
            continue;
        }
        let after = intact.rescheduled(&lost);
        let packing = if after.pending() == 0 {
            PackingResult::Yes
        } else {
            let shapes = lost_node_shapes(design, &input, &lost);
            let packing = *packings.entry(shapes).or_insert_with(|| after.packing());
            with_pending(packing, after.pending())
        };
        let without = named_loss(design, domain);
        rows.push(row(design, &after, Some(without), packing));
    }
    rows
}

/// Adapts the result of an equivalent loss to this loss's number of pending pods.
fn with_pending(packing: PackingResult, pending: usize) -> PackingResult {
    match packing {
        PackingResult::Yes | PackingResult::OnlyMoved(_) => PackingResult::OnlyMoved(pending),
        PackingResult::No(pods) => PackingResult::No(pods.min(pending)),
        PackingResult::Unknown(_) => PackingResult::Unknown(pending),
    }
}

/// Counts the lost nodes by pool and zone. Losses with equal counts have the same packing result.
fn lost_node_shapes(
    design: &Design,
    input: &SchedulerInput,
    lost: &LostParts,
) -> Vec<(NodeShape, usize)> {
    let mut counts = BTreeMap::<NodeShape, usize>::new();
    for at in &lost.nodes {
        let zone = input.nodes[*at].labels[Domain::Zone as usize];
        *counts.entry((design.nodes()[*at].pool, zone)).or_default() += 1;
    }
    counts.into_iter().collect()
}

pub(super) fn row(
    design: &Design,
    placement: &PodPlacement,
    without: Option<NamedLoss>,
    packing: PackingResult,
) -> Headroom {
    let (input, capacity) = (&placement.input, placement.free_capacity());
    let mut headroom = Headroom {
        without,
        packing,
        cpu_milli: 0,
        free_cpu_milli: 0,
        pending_cpu_milli: 0,
        memory_bytes: 0,
        free_memory_bytes: 0,
        largest_by_cpu: LargestPod::default(),
        largest_by_memory: LargestPod::default(),
        more: Vec::new(),
        shortfalls: shortfalls(design, placement),
    };
    for at in capacity.schedulable_nodes() {
        let (total, free) = (input.nodes[at].allocatable, capacity.free(at));
        headroom.cpu_milli += total.0;
        headroom.memory_bytes += total.1;
        headroom.free_cpu_milli += free.0;
        headroom.free_memory_bytes += free.1;
        let largest = LargestPod::of(free);
        headroom.largest_by_cpu = [headroom.largest_by_cpu, largest]
            .into_iter()
            .max_by_key(LargestPod::by_cpu)
            .expect("two");
        headroom.largest_by_memory = [headroom.largest_by_memory, largest]
            .into_iter()
            .max_by_key(LargestPod::by_memory)
            .expect("two");
    }
    for (request, pods) in input.requests.iter().zip(&placement.pods) {
        let pending = pods.iter().filter(|node| node.is_none()).count() as u64;
        headroom.pending_cpu_milli += request.pod.0 * pending;
    }
    headroom.more = (0..input.requests.len())
        .map(|at| more_pods(capacity, at))
        .collect();
    headroom
}

/// How many more pods of a workload the scheduler would place. The pods are identical, so each node takes as many as
/// fit. With a strict topology spread, the domain that fills up first limits the others.
pub(super) fn more_pods(capacity: FreeCapacity<'_>, workload: usize) -> u64 {
    let nodes = capacity
        .schedulable_nodes()
        .filter(|at| capacity.is_eligible(workload, *at));
    let Some(spread) = capacity.input.requests[workload].strict_spread else {
        let per_node = nodes.map(|at| capacity.capacity_for(workload, at));
        return per_node.fold(0, u64::saturating_add);
    };
    // For each domain: its current pods, and its capacity for more.
    let mut domains = BTreeMap::<usize, (u64, u64)>::new();
    for at in nodes {
        let label = capacity.input.nodes[at].labels[spread.across as usize];
        let (placed, more) = domains.entry(label).or_default();
        *placed += capacity.pod_count(workload, at);
        *more = more.saturating_add(capacity.capacity_for(workload, at));
    }
    let limits = domains
        .values()
        .map(|(placed, more)| placed.saturating_add(*more));
    let max_per_domain = limits
        .min()
        .unwrap_or(0)
        .saturating_add(spread.max_skew.into());
    let added = domains.values();
    let added = added.map(|(placed, more)| max_per_domain.saturating_sub(*placed).min(*more));
    added.fold(0, u64::saturating_add)
}
