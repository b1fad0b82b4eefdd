//! Pairs each old machine with its successor, the new machine that replaces it. An old machine is removed only when its
//! successor is ready, so nothing is lost if the successor fails, or if the provider has no capacity for both.
//!
//! etcd members have stricter rules; see `members` and `surplus_members`.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

impl PlanBuilder<'_> {
    /// Finds the successor of each old machine: one from the same pool, or else one with the same role, because a pool
    /// may have moved to another provider under a different name.
    pub(super) fn find_successors(&self) -> BTreeMap<ResourceId, ResourceId> {
        let deleted = self.machines_to_delete().into_iter();
        let old_machines = deleted.map(|(_, machine)| machine);
        // A machine that was never prepared has no role yet, and needs no successor.
        let prepared = &self.observed.history.prepared;
        let old_machines: Vec<ResourceId> = old_machines
            .chain(self.hosts_to_reset().cloned())
            .filter(|machine| prepared.contains(machine))
            .collect();
        let mut successors = BTreeMap::new();
        let mut by_pool = self.pending_machines();
        for machine in &old_machines {
            let same_pool = by_pool.get_mut(machine.pool());
            if let Some((_, new)) = same_pool.and_then(Vec::pop) {
                successors.insert(machine.clone(), new);
            }
        }
        let mut by_role: BTreeMap<Kind, Vec<ResourceId>> = BTreeMap::new();
        for (role, machine) in by_pool.into_values().flatten() {
            by_role.entry(role).or_default().push(machine);
        }
        for machine in old_machines {
            let role = self.role_of(&machine);
            if !successors.contains_key(&machine)
                && let Some(same_role) = role.and_then(|role| by_role.get_mut(&role))
                && let Some(new) = same_role.pop()
            {
                successors.insert(machine, new);
            }
        }
        successors
    }

    /// Desired machines that are not ready yet, each with its role, by pool. Each list is in reverse order.
    fn pending_machines(&self) -> BTreeMap<&str, Vec<(Kind, ResourceId)>> {
        let mut pending: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        let topology = &self.desired.topology;
        for node in topology.nodes.iter().rev() {
            let has = |part: &str| self.desired.get(&node.id.child(part)).is_some();
            let role = match (has("worker"), has("balancer"), has("etcd")) {
                (true, _, _) => Kind::Worker,
                (false, true, _) => Kind::LoadBalancer,
                (false, false, true) => continue,
                (false, false, false) => Kind::Links,
            };
            if self.is_pending(&node.id, role) {
                let pool = pending.entry(topology.pool_name(node)).or_default();
                pool.push((role, node.id.clone()));
            }
        }
        pending
    }

    fn is_pending(&self, machine: &ResourceId, role: Kind) -> bool {
        let history = &self.observed.history;
        // An interrupted join may have left a Node that accepts no pods.
        let is_created = |part| history.created.contains(&machine.child(part));
        let is_half_joined = || role == Kind::Worker && is_created("host") && !is_created("worker");
        match self.condition(machine) {
            MachineCondition::Missing | MachineCondition::Unprepared => true,
            MachineCondition::Reachable => self.observed.installed(machine, role).is_none(),
            MachineCondition::Stopped
            | MachineCondition::Unreachable
            | MachineCondition::Blocked(_) => {
                let has_not_joined = role == Kind::Worker
                    && self.cluster().is_some()
                    && (self.index.node(machine).is_none() || is_half_joined());
                has_not_joined || !history.prepared.contains(machine)
            }
            // A machine that has been in service is recreated under its old name, and replaces only itself.
            MachineCondition::Lost(_) => !history.prepared.contains(machine) || is_half_joined(),
        }
    }

    /// The role of an old machine, with `Links` for a mere mesh peer. `None` for control plane nodes, and if unknown.
    fn role_of(&self, machine: &ResourceId) -> Option<Kind> {
        let node = self.index.node(machine);
        let installed = |kind: &Kind| self.observed.installed(machine, *kind).is_some();
        if node.is_some_and(|node| node.control_plane) || installed(&Kind::EtcdMember) {
            return None;
        }
        if node.is_some() {
            return Some(Kind::Worker);
        }
        let roles = [Kind::Worker, Kind::LoadBalancer, Kind::Links];
        roles.into_iter().find(installed)
    }

    /// Whether this plan cannot prepare the successor of an old machine.
    pub(super) fn is_successor_blocked(&self, machine: &ResourceId) -> bool {
        self.successors.get(machine).is_some_and(|new| {
            let is_worker = self.desired.get(&new.child("worker")).is_some();
            self.is_blocked(new) || (is_worker && self.version_refusal.is_some())
        })
    }

    /// The steps after which the successor of an old machine is ready.
    pub(super) fn successor_steps(&self, machine: &ResourceId) -> Vec<StepRef> {
        let Some(new) = self.successors.get(machine) else {
            return Vec::new();
        };
        let parts = ["links", "balancer", "worker"].into_iter();
        parts
            .filter_map(|part| self.create_step(&new.child(part)))
            .collect()
    }
}
