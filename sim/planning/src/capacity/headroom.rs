//! Free room, and the pods that would fit there: with all nodes, and without each domain.

pub(super) mod node_losses;

use super::traffic::{TrafficShortfall, shortfalls};
use super::{NamedLoss, without, worker_domains};
use crate::design::{Design, LostParts};
use crate::placement::{FreeRoom, PackingResult, PodPlacement, SchedulerInput};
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
    pub lacking_cpu_milli: u64,
    /// Allocatable memory of the remaining nodes, in bytes.
    pub memory_bytes: u64,
    /// The part of it that no pod has requested.
    pub free_memory_bytes: u64,
    /// The pod with the most CPU that still fits.
    pub largest_by_cpu: LargestPod,
    /// The pod with the most memory that still fits.
    pub largest_by_memory: LargestPod,
    /// How many more pods of each workload fit.
    pub more: Vec<Option<u64>>,
    /// Workloads with `traffic.perPod` whose pods cannot serve all requests.
    pub unanswered: Vec<TrafficShortfall>,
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
    /// The pod that fills this CPU and memory.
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

/// What decides whether two nodes are equal for packing: their pool and their zone.
type NodeShape = (usize, usize);

pub(super) fn headroom(design: &Design) -> Vec<Headroom> {
    let site = SchedulerInput::of(design);
    let whole = PodPlacement::scheduled_without_volumes(site.clone(), &LostParts::default());
    // The loss of either of two equal nodes gives the same answer.
    let mut known = BTreeMap::<Vec<(NodeShape, usize)>, PackingResult>::new();
    let first = row(design, &whole, None, whole.packing());
    let mut node_losses = (whole.pending() == 0).then(|| NodeLosses::of(&whole, &first));
    let mut rows = vec![first.clone()];
    for domain in worker_domains(design, &site) {
        let lost = design.lost(&[domain]);
        let node = lost.nodes.first().copied();
        let node = node.filter(|_| design.domains[domain].kind == DomainKind::Node);
        let quick = node_losses.as_mut().zip(node);
        if let Some(row) = quick.and_then(|(losses, node)| losses.without(node)) {
            rows.push(Headroom {
                without: Some(without(design, domain)),
                ..row
            });
            continue;
        }
        let after = whole.rescheduled(&lost);
        let packing = if after.pending() == 0 {
            PackingResult::Yes
        } else {
            let alike = lost_node_shapes(design, &site, &lost);
            let packing = *known.entry(alike).or_insert_with(|| after.packing());
            with_pending(packing, after.pending())
        };
        let without = without(design, domain);
        rows.push(row(design, &after, Some(without), packing));
    }
    rows
}

/// The answer for an equal loss, with this loss's number of pending pods.
fn with_pending(packing: PackingResult, pending: usize) -> PackingResult {
    match packing {
        PackingResult::Yes | PackingResult::OnlyMoved(_) => PackingResult::OnlyMoved(pending),
        PackingResult::No(pods) => PackingResult::No(pods.min(pending)),
        PackingResult::Unknown(_) => PackingResult::Unknown(pending),
    }
}

fn lost_node_shapes(
    design: &Design,
    site: &SchedulerInput,
    lost: &LostParts,
) -> Vec<(NodeShape, usize)> {
    let mut kinds = BTreeMap::<NodeShape, usize>::new();
    for at in &lost.nodes {
        let zone = site.nodes[*at].labels[Domain::Zone as usize];
        *kinds.entry((design.nodes()[*at].pool, zone)).or_default() += 1;
    }
    kinds.into_iter().collect()
}

pub(super) fn row(
    design: &Design,
    placement: &PodPlacement,
    without: Option<NamedLoss>,
    packing: PackingResult,
) -> Headroom {
    let (site, room) = (&placement.input, placement.room());
    let mut made = Headroom {
        without,
        packing,
        cpu_milli: 0,
        free_cpu_milli: 0,
        lacking_cpu_milli: 0,
        memory_bytes: 0,
        free_memory_bytes: 0,
        largest_by_cpu: LargestPod::default(),
        largest_by_memory: LargestPod::default(),
        more: Vec::new(),
        unanswered: shortfalls(design, placement),
    };
    for at in room.open_nodes() {
        let (all, free) = (site.nodes[at].allocatable, room.free(at));
        made.cpu_milli += all.0;
        made.memory_bytes += all.1;
        made.free_cpu_milli += free.0;
        made.free_memory_bytes += free.1;
        let here = LargestPod::of(free);
        made.largest_by_cpu = [made.largest_by_cpu, here]
            .into_iter()
            .max_by_key(LargestPod::by_cpu)
            .expect("two");
        made.largest_by_memory = [made.largest_by_memory, here]
            .into_iter()
            .max_by_key(LargestPod::by_memory)
            .expect("two");
    }
    for (ask, pods) in site.requests.iter().zip(&placement.pods) {
        let pending = pods.iter().filter(|node| node.is_none()).count() as u64;
        made.lacking_cpu_milli += ask.pod.0 * pending;
    }
    made.more = (0..site.requests.len())
        .map(|at| Some(more_pods(room, at)))
        .collect();
    made
}

/// How many more pods of a workload the scheduler would place. Pods are equal, so each node takes
/// as many as fit; under a strict spread the place that is full first limits the others.
pub(super) fn more_pods(room: FreeRoom<'_>, workload: usize) -> u64 {
    let nodes = room
        .open_nodes()
        .filter(|at| room.is_eligible(workload, *at));
    let Some(spread) = room.input.requests[workload].strict_spread else {
        let each = nodes.map(|at| room.room_for(workload, at));
        return each.fold(0, u64::saturating_add);
    };
    // For each place: its pods, and the room for more.
    let mut places = BTreeMap::<usize, (u64, u64)>::new();
    for at in nodes {
        let label = room.input.nodes[at].labels[spread.across as usize];
        let (here, more) = places.entry(label).or_default();
        *here += room.placed(workload, at);
        *more = more.saturating_add(room.room_for(workload, at));
    }
    let most = places
        .values()
        .map(|(here, more)| here.saturating_add(*more));
    let allowed = most
        .min()
        .unwrap_or(0)
        .saturating_add(spread.max_skew.into());
    let added = places.values();
    let added = added.map(|(here, more)| allowed.saturating_sub(*here).min(*more));
    added.fold(0, u64::saturating_add)
}
