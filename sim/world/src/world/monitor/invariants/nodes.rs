//! Invariants for upgrades, worker replacements, and converged worlds.

use crate::ids::EndpointId;
use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::label;
use quorate_manifest::manifest::{Role, Taint, major_minor};
use quorate_model::call::{AdapterId, Call, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::scheduling::evicting_taints;
use std::collections::{BTreeMap, BTreeSet};

impl Observer<'_> {
    /// Records how many workers a new plan must keep: the current or the desired number, whichever is smaller.
    pub(in crate::world) fn note_min_workers(&mut self) {
        let workers: BTreeSet<_> = self.workers().cloned().collect();
        let pools = self.driver.manifest_of_plan().spec.node_pools.iter();
        let pools = pools.filter(|pool| pool.roles == [Role::Worker]);
        let desired: u64 = pools.map(|pool| pool.node_range().0).sum();
        self.monitor.memory.min_workers = workers.len().min(desired as usize);
        self.monitor.memory.workers = workers;
    }

    /// Records that a worker has joined.
    pub(in crate::world) fn note_worker(&mut self, machine: &ResourceId) {
        self.monitor.memory.ever_workers.insert(machine.clone());
    }

    fn workers(&self) -> impl Iterator<Item = &ResourceId> {
        self.world.shared.by_machine.keys().filter(|machine| {
            let has = |kind| {
                self.world
                    .cloud
                    .installed(machine)
                    .any(|it| it.spec.kind() == kind)
            };
            has(Kind::Worker) && !has(Kind::EtcdMember)
        })
    }

    /// Checks a call that the orchestrator makes.
    pub(in crate::world) fn check_call(&mut self, call: &Call) {
        self.check_foreign_network(call);
        match (call.verb, call.kind) {
            (Verb::Drain, Kind::Worker) => self.check_drain(&call.target.machine()),
            (Verb::Delete, Kind::Machine) => {
                self.check_reason_to_delete(&call.target);
                self.check_deletion(&call.target);
            }
            (Verb::Delete, Kind::Host) => self.check_reset(&call.target.machine()),
            (Verb::Create, _) => {
                if let AdapterId::Provider(provider) = &call.adapter {
                    self.check_creation(provider, &call.target);
                    self.forget_liveness(&call.target);
                }
            }
            _ => {}
        }
    }

    /// Checks that a node is drained only after the new nodes of its pool have joined.
    pub(super) fn check_drain(&mut self, machine: &ResourceId) {
        let joining = self.driver.open_calls().find(|call| {
            (call.verb, call.kind) == (Verb::Create, Kind::Worker)
                && call.target.pool() == machine.pool()
        });
        if let Some(joining) = joining.map(|call| label(&call.target.machine())) {
            let text = format!("{} is drained while {joining} joins", label(machine));
            self.violate(Invariant::Plan, text);
        }
    }

    /// Checks that a worker that is no longer desired is deleted only after its replacement has joined.
    pub(super) fn check_deletion(&mut self, machine: &ResourceId) {
        let engine = self.driver.engine();
        let is_desired = engine.is_none_or(|engine| engine.expected().contains(machine));
        let is_destroying = engine.is_some_and(|engine| engine.expected().is_empty());
        if is_desired || is_destroying || !self.monitor.memory.workers.contains(machine) {
            return;
        }
        let joined = self
            .workers()
            .filter(|worker| engine.is_some_and(|engine| engine.expected().contains(*worker)));
        let joined: Vec<ResourceId> = joined.cloned().collect();
        // A lost worker that is being recreated counts as present, so an old worker need not stay in its place.
        let ever = self.monitor.memory.ever_workers.iter();
        let desired =
            ever.filter(|id| engine.is_some_and(|engine| engine.expected().contains(*id)));
        let lost = desired
            .filter(|id| !joined.contains(id) && !self.monitor.memory.workers.contains(*id))
            .count();
        let memory = &mut self.monitor.memory;
        memory.workers.extend(joined);
        memory.workers.remove(machine);
        if memory.workers.len() + lost < memory.min_workers {
            let text = format!(
                "{} is deleted before another worker is ready",
                label(machine)
            );
            self.violate(Invariant::Plan, text);
        }
    }

    /// Checks that a node is drained before its kubelet changes its minor version, as Kubernetes requires.
    pub(in crate::world) fn check_upgrade(&mut self, endpoint: EndpointId, from: &str, to: &str) {
        let is_minor = major_minor(from).is_some_and(|from| Some(from) != major_minor(to));
        let mut nodes = self.world.kube.node_statuses().into_iter();
        if is_minor && nodes.any(|node| node.machine == endpoint && node.schedulable) {
            let text = format!(
                "{} goes to {to} without a drain",
                self.world.shared.label(endpoint)
            );
            self.violate(Invariant::Plan, text);
        }
    }

    /// Checks the taints that the orchestrator sets on a node. A new taint must not evict any pod, because Kubernetes
    /// would delete the pod without regard to its PodDisruptionBudget.
    pub(in crate::world) fn check_taints(&mut self, endpoint: EndpointId, taints: &[Taint]) {
        let (kube, mut new) = (self.world.kube, evicting_taints(taints));
        let old = kube.evicting_taints(endpoint);
        new.retain(|taint| !old.contains(taint));
        if kube.has_pod_evicted_by(endpoint, &new) {
            let node = self.world.shared.label(endpoint);
            let text = format!("{node} gets the taint {} without a drain", new[0]);
            self.violate(Invariant::Plan, text);
        }
    }

    /// Checks that in a converged world no pool has more machines than the manifest allows.
    pub(in crate::world) fn check_pool_sizes(&mut self) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        let mut problems = Vec::new();
        let mut sizes = BTreeMap::<&str, u64>::new();
        for id in engine.expected() {
            *sizes.entry(id.pool()).or_default() +=
                u64::from(self.world.cloud.machine(id).is_some());
        }
        for pool in &self.driver.manifest_of_plan().spec.node_pools {
            let size = sizes.get(pool.name.as_str()).copied().unwrap_or(0);
            let max = pool.node_range().1;
            if size > max {
                problems.push(format!("{} has {size} machines, not {max}", pool.name));
            }
        }
        for text in problems {
            self.violate(Invariant::Owned, text);
        }
    }

    /// Checks that in a converged world the journal knows every resource that was created. Otherwise the next creation
    /// of the same resource would reuse an idempotency key.
    pub(in crate::world) fn check_journal(&mut self) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        let exists = |id: &ResourceId| {
            let machine = id.machine();
            self.world.cloud.installed(&machine).any(|it| it.id == *id)
                || self.world.cloud.owned().any(|owned| owned.view.id == *id)
        };
        let mut in_flight = engine.journal_state().in_flight.iter();
        if let Some((id, _)) = in_flight.find(|(id, verb)| **verb == Verb::Create && exists(id)) {
            let text = format!("{id} exists, and the journal does not know");
            self.violate(Invariant::Owned, text);
        }
    }

    /// Checks that in a converged world every process has read its current files. Otherwise a restart would change the
    /// node.
    pub(in crate::world) fn check_processes(&mut self) {
        let world = self.world;
        if !world.nodes.are_idle() {
            return;
        }
        let expected = self.driver.engine().map(|engine| engine.expected());
        let machines = expected.into_iter().flatten();
        for endpoint in machines.filter_map(|machine| world.shared.find(machine)) {
            let checked = &mut self.monitor.memory.node_changes;
            let node = world.nodes.get(endpoint);
            let node =
                node.filter(|it| checked.insert(endpoint, it.changes()) != Some(it.changes()));
            if let Some(name) = node.and_then(|it| it.outdated_processes().pop()) {
                let label = world.shared.label(endpoint);
                self.violate(
                    Invariant::Plan,
                    format!("{name} on {label} runs with old files"),
                );
            }
        }
    }

    /// Checks that after a step of a CA rotation on a node, it and the other nodes still trust each other.
    pub(in crate::world) fn check_trust(&mut self, endpoint: EndpointId) {
        if let Some(text) = self.world.shared.trust_problem(endpoint) {
            self.violate(Invariant::Plan, text);
        }
    }
}
