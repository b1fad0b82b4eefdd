//! Which new machine takes the place of which old one. An old machine goes only when the new one is
//! ready: if that fails, or its provider has no room for both, nothing is lost.
//!
//! Members of etcd have stricter rules: see `members`.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

impl PlanBuilder<'_> {
    /// The new machine for each old one: of the same pool, else one with the same task, because a
    /// pool may have moved to another provider under another name.
    pub(super) fn find_successors(&self) -> BTreeMap<ResourceId, ResourceId> {
        let deleted = self.machines_to_delete().into_iter();
        let leaving = deleted.map(|(_, machine)| machine);
        // A machine that was never prepared does nothing yet.
        let prepared = &self.observed.history.prepared;
        let leaving: Vec<ResourceId> = leaving
            .chain(self.hosts_to_reset().cloned())
            .filter(|machine| prepared.contains(machine))
            .collect();
        let mut successors = BTreeMap::new();
        let mut by_pool = self.arriving_machines();
        for machine in &leaving {
            let same_pool = by_pool.get_mut(machine.pool());
            if let Some((_, new)) = same_pool.and_then(Vec::pop) {
                successors.insert(machine.clone(), new);
            }
        }
        let mut by_task: BTreeMap<Kind, Vec<ResourceId>> = BTreeMap::new();
        for (task, machine) in by_pool.into_values().flatten() {
            by_task.entry(task).or_default().push(machine);
        }
        for machine in leaving {
            let task = self.task_of(&machine);
            if !successors.contains_key(&machine)
                && let Some(same_task) = task.and_then(|task| by_task.get_mut(&task))
                && let Some(new) = same_task.pop()
            {
                successors.insert(machine, new);
            }
        }
        successors
    }

    /// Desired machines that are not ready yet, each with its task, by pool; the first one is last.
    fn arriving_machines(&self) -> BTreeMap<&str, Vec<(Kind, ResourceId)>> {
        let mut arriving: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        let topology = &self.desired.topology;
        for node in topology.nodes.iter().rev() {
            let has = |part: &str| self.desired.get(&node.id.child(part)).is_some();
            let task = match (has("worker"), has("balancer"), has("etcd")) {
                (true, _, _) => Kind::Worker,
                (false, true, _) => Kind::LoadBalancer,
                (false, false, true) => continue,
                (false, false, false) => Kind::Links,
            };
            if self.arrives(&node.id, task) {
                let pool = arriving.entry(topology.pool_name(node)).or_default();
                pool.push((task, node.id.clone()));
            }
        }
        arriving
    }

    fn arrives(&self, machine: &ResourceId, task: Kind) -> bool {
        let history = &self.observed.history;
        // A join that was interrupted may have left a Node that takes no pods.
        let is_made = |part| history.created.contains(&machine.child(part));
        let is_half_joined = || task == Kind::Worker && is_made("host") && !is_made("worker");
        match self.condition(machine) {
            MachineCondition::Missing | MachineCondition::Unprepared => true,
            MachineCondition::Fine => self.observed.installed(machine, task).is_none(),
            MachineCondition::Stopped | MachineCondition::Silent | MachineCondition::Held(_) => {
                let has_not_joined = task == Kind::Worker
                    && self.cluster().is_some()
                    && (self.index.node(machine).is_none() || is_half_joined());
                has_not_joined || !history.prepared.contains(machine)
            }
            // One that has worked is created again under its old name, and replaces only itself.
            MachineCondition::Lost(_) => !history.prepared.contains(machine) || is_half_joined(),
        }
    }

    /// What an old machine does; none for control planes, and if nothing is known.
    fn task_of(&self, machine: &ResourceId) -> Option<Kind> {
        let node = self.index.node(machine);
        let installed = |kind: &Kind| self.observed.installed(machine, *kind).is_some();
        if node.is_some_and(|node| node.control_plane) || installed(&Kind::EtcdMember) {
            return None;
        }
        if node.is_some() {
            return Some(Kind::Worker);
        }
        let tasks = [Kind::Worker, Kind::LoadBalancer, Kind::Links];
        tasks.into_iter().find(installed)
    }

    /// Whether this plan cannot prepare the machine that takes the place of an old one.
    pub(super) fn lacks_successor(&self, machine: &ResourceId) -> bool {
        self.successors.get(machine).is_some_and(|new| {
            let worker = self.desired.get(&new.child("worker")).is_some();
            self.is_blocked(new) || (worker && self.version_refusal.is_some())
        })
    }

    /// The steps after which the machine that takes the place of an old one is ready.
    pub(super) fn successor_steps(&self, machine: &ResourceId) -> Vec<StepRef> {
        let Some(new) = self.successors.get(machine) else {
            return Vec::new();
        };
        let parts = ["links", "balancer", "worker"].into_iter();
        parts
            .filter_map(|part| self.join_of(&new.child(part)))
            .collect()
    }
}
