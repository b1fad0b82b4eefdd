//! Topology spread constraints: how many more pods a workload has in one place than in others.
//!
//! As with `nodeTaintsPolicy: Honor`, only nodes that accept the pod count, with or without free
//! capacity. So a lost place, or one with control planes only, does not block a pod. Must not know
//! the other criteria of the scheduler.

use super::node::NodeState;
use super::workload::WorkloadId;
use super::{PodId, SimKube};
use quorate_engine::manifest::{Domain, Spread};
use std::collections::BTreeMap;

/// By how much one more pod in a place with `here` pods would exceed the maximal skew; 0 if it
/// would not. `fewest`: the pods of the place with the fewest.
#[must_use]
pub fn excess(here: u32, fewest: u32, max_skew: u32) -> u32 {
    assert!(fewest <= here, "no place has fewer than the fewest");
    (here - fewest + 1).saturating_sub(max_skew)
}

/// The pods of a workload by place.
#[derive(Debug)]
pub(super) struct SpreadPlaces {
    rule: Spread,
    places: BTreeMap<u16, u32>,
    fewest: u32,
}

impl SpreadPlaces {
    /// The pods in the place of a node, and by how much one more would exceed the skew.
    pub(super) fn at(&self, machine: u16, node: &NodeState) -> (u32, u32) {
        let here = self.places[&place(machine, node, self.rule.across)];
        (here, excess(here, self.fewest, self.rule.max_skew))
    }
}

impl SimKube {
    /// The pods of a workload in the places of one of its spread constraints.
    pub(super) fn spreading(&self, workload: WorkloadId, rule: Spread) -> SpreadPlaces {
        let at = usize::from(workload.0);
        let mut places = BTreeMap::new();
        for (machine, node) in self.nodes.iter().enumerate() {
            if let Some(node) = node.as_ref().filter(|node| node.is_schedulable()) {
                let place = place(machine as u16, node, rule.across);
                *places.entry(place).or_insert(0) += node.placed[at];
            }
        }
        let fewest = places.values().copied().min().unwrap_or(0);
        SpreadPlaces {
            rule,
            places,
            fewest,
        }
    }

    /// Whether a pending pod waits only because of a spread constraint: it may run once a place
    /// no longer counts.
    pub(super) fn waits_for_spread(&self) -> bool {
        let waits = |id: &PodId| {
            let workload = self.pods[id].workload;
            let spec = &self.workloads[usize::from(workload.0)].spec;
            spec.waits_for_spread() || spec.one_elsewhere.is_some()
        };
        self.pending.iter().any(waits)
    }
}

fn place(machine: u16, node: &NodeState, across: Domain) -> u16 {
    match across {
        Domain::Node => machine,
        Domain::Zone => node.labels[1],
        Domain::Region => node.labels[0],
        Domain::Provider => node.provider,
    }
}
