//! Invariants for the actions of the orchestrator and the failover agents, checked against the true state of the world.
//!
//! The checks never influence the world, and share no rule with the planner, the plan check or the guards.

mod avoidance;
mod data;
mod deletions;
mod members;
mod nodes;
mod resources;
#[cfg(test)]
mod tests;
mod tunnels;

use super::{Invariant, Observer};
use crate::etcd::MemberId;
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// The state that the invariants keep between checks.
#[derive(Debug, Clone, Default)]
pub(super) struct InvariantMemory {
    /// Voters whose process is not running, and since when.
    down_since: BTreeMap<MemberId, Time>,
    /// Voters and learners that are not healthy, and since when.
    unhealthy_since: BTreeMap<MemberId, Time>,
    avoidance: avoidance::AvoidanceMemory,
    deletions: deletions::DeletionMemory,
    /// The workers at the start of the plan, plus those that have joined, minus those that the plan has removed.
    workers: BTreeSet<ResourceId>,
    /// The number of `workers` that must remain.
    min_workers: usize,
    /// Each node's count of file changes when its processes were last checked.
    node_changes: BTreeMap<EndpointId, u64>,
    /// All machines that have ever joined as workers.
    ever_workers: BTreeSet<ResourceId>,
    /// The addresses of the manifest's static hosts at the start of the plan.
    hosts: BTreeSet<String>,
}

impl InvariantMemory {
    pub(super) fn reaction_deadlines(&self) -> Vec<Time> {
        self.avoidance.breaches.values().copied().collect()
    }
}

impl Observer<'_> {
    pub(super) fn violate(&mut self, invariant: Invariant, text: String) {
        self.monitor
            .add_violation(invariant, self.world.shared.now(), text);
    }
}
