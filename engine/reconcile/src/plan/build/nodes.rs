//! Machines, and what is installed on them: operating system, mesh, and the kubelet of workers.

use super::PlanBuilder;
use crate::data_guard::Disruption;
use crate::plan::WaitCondition;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{Milestone, StepRef};
use crate::plan::reasons::Deviation;
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use quorate_model::topology::Node;
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Creates missing machines, starts stopped ones, replaces lost ones, and prepares all of them up to and including
    /// their mesh peer.
    pub(super) fn plan_machines(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        for node in &topology.nodes {
            let ready = match self.condition(&node.id).clone() {
                MachineCondition::Blocked(_) => continue,
                MachineCondition::Stopped => {
                    self.start_machine(&node.id, &node.provider, "the machine is powered off");
                    continue;
                }
                MachineCondition::Unreachable => {
                    let why = "the machine is unreachable; it will be replaced if a restart does not \
                         help";
                    self.draft.step(Verb::Restart, self.desired(&node.id), why);
                    continue;
                }
                MachineCondition::Reachable => None,
                MachineCondition::Unprepared if node.existing.is_some() => None,
                MachineCondition::Unprepared => {
                    Some(self.await_machine(&node.id, "the machine exists, but is not up yet"))
                }
                MachineCondition::Missing => {
                    let forget = self.forget_storage_node(&node.id, &[]);
                    let (machine, why) = (self.desired(&node.id), Deviation::Absent(None));
                    let create = self.draft.correction(Verb::Create, machine, why);
                    Some(self.await_creation(node, create, forget.as_slice()))
                }
                MachineCondition::Lost(reason) => Some(self.replace_machine(node, &reason)),
            };
            let host = self.install(&node.id.child("host"), ready);
            let settings = self.first_host_settings(node, host.or(ready));
            self.install_peer(&node.id, settings.or(host).or(ready));
        }
    }

    fn await_machine(&mut self, machine: &ResourceId, why: &str) -> StepRef {
        self.draft.step(Verb::Await, self.desired(machine), why)
    }

    /// Powers a stopped machine on, and waits until it is running.
    pub(super) fn start_machine(&mut self, machine: &ResourceId, provider: &str, why: &str) {
        if let Some(refusal) = self.observed.history.refused_starts.get(machine) {
            return self.draft.block(machine, format!("{why}; {refusal}"));
        }
        let mut step = |verb, why| match self.desired.get(machine) {
            Some(resource) => self.draft.step(verb, resource, why),
            None => (self.draft).step_without_spec(verb, (machine, Kind::Machine, provider), why),
        };
        let start = step(Verb::Start, why);
        let wait = step(Verb::Await, "the provider starts it in the background");
        self.draft.after(wait, start);
        if let Some(detach) = self.detaching_step(machine) {
            self.draft.after_end(start, detach);
        }
    }

    /// Orders the creation of a machine after the steps in `deps`, and waits until the machine is running.
    fn await_creation(&mut self, node: &Node, create: StepRef, deps: &[StepRef]) -> StepRef {
        self.after_deps(create, &node.id);
        for step in deps {
            self.draft.after(create, *step);
        }
        let wait = self.await_machine(&node.id, "the provider creates it in the background");
        self.draft.after(wait, create);
        wait
    }

    /// Removes what is left of a lost machine, and creates it again.
    fn replace_machine(&mut self, node: &Node, why: &str) -> StepRef {
        let removed = Milestone::MemberRemoved(node.id.clone());
        let mut deps: Vec<_> = self.draft.step_reaching(&removed).into_iter().collect();
        let view = self.index.provider_view(&node.provider, &node.id);
        let is_listed = matches!(view, ProviderView::Listed(_));
        let deletes_node_last = is_listed && self.must_delete_node_last(&node.id);
        let node_deleted = (!deletes_node_last)
            .then(|| self.delete_node(&node.id, why))
            .flatten();
        // Remove the etcd member before the Node: a machine that returns while it is a member would not join again.
        if let Some((delete, removal)) = node_deleted.zip(deps.first().copied()) {
            self.draft.after(delete, removal);
        }
        deps.extend(node_deleted);
        if is_listed {
            let target = (&node.id, Kind::Machine, node.provider.as_str());
            let delete = self.draft.step_without_spec(Verb::Delete, target, why);
            for step in deps.drain(..) {
                self.draft.after(delete, step);
            }
            let first = node_deleted.unwrap_or(delete);
            self.serialize_disruption(&node.id, Disruption::Destroy, first, delete);
            let gone = self.await_deletion(&node.id, &node.provider, delete);
            deps.push(if deletes_node_last {
                self.delete_node_last(&node.id, gone)
            } else {
                gone
            });
        }
        let forget = self.forget_storage_node(&node.id, &deps);
        deps.extend(forget);
        let why = format!("replaces a lost machine: {why}");
        let create = self.draft.step(Verb::Create, self.desired(&node.id), &why);
        self.await_creation(node, create, &deps)
    }

    /// Waits until a deleted machine is gone, and its name and address are free again.
    pub(super) fn await_deletion(
        &mut self,
        machine: &ResourceId,
        provider: &str,
        delete: StepRef,
    ) -> StepRef {
        let why = "the provider deletes it in the background";
        let target = (machine, Kind::Machine, provider);
        let wait = self.draft.step_without_spec(Verb::Await, target, why);
        self.draft.wait_until(wait, WaitCondition::Absent);
        self.draft.after(wait, delete);
        wait
    }

    /// Deletes the Node object of a machine from Kubernetes, if it has one.
    pub(super) fn delete_node(&mut self, machine: &ResourceId, why: &str) -> Option<StepRef> {
        let delete = self.node_step(Verb::Delete, machine, why)?;
        if let Some(detach) = self.detaching_step(machine) {
            self.draft.after(delete, detach);
        }
        Some(delete)
    }

    /// A step for the Node object of a machine, if it has one.
    pub(super) fn node_step(
        &mut self,
        verb: Verb,
        machine: &ResourceId,
        why: &str,
    ) -> Option<StepRef> {
        let view = self.index.node(machine)?;
        let (kind, role) = if view.control_plane {
            (Kind::ControlPlane, "control-plane")
        } else {
            (Kind::Worker, "worker")
        };
        let target = (&machine.child(role), kind, "");
        Some(self.draft.step_without_spec(verb, target, why))
    }

    /// Installs or updates a component on a machine, once the step `after` has succeeded. Returns `None` if the
    /// component is up to date, or must not be changed now.
    pub(super) fn install(&mut self, id: &ResourceId, after: Option<StepRef>) -> Option<StepRef> {
        self.install_as(self.with_fingerprint(id), after)
    }

    /// Like `install`, but takes the resource and the fingerprint of its spec.
    pub(super) fn install_as(
        &mut self,
        (resource, expected): (&Arc<Resource>, u64),
        after: Option<StepRef>,
    ) -> Option<StepRef> {
        let id = &resource.id;
        let is_kubernetes = match &resource.spec {
            ResourceSpec::Host { kubernetes, .. } => !kubernetes.is_empty(),
            spec => matches!(spec.kind(), Kind::ControlPlane | Kind::Worker),
        };
        let installed = match self.condition(&id.machine()) {
            condition if condition.is_blocked() => return None,
            condition => self.installed(condition, &id.machine(), resource.spec.kind()),
        };
        if let Some(refusal) = self.version_refusal.clone()
            && is_kubernetes
            && installed != Some(expected)
        {
            self.draft.block(id, refusal);
            return None;
        }
        let step = match installed {
            Some(fingerprint) if fingerprint == expected => {
                let why = if self.is_node_missing(resource) {
                    "its Node was deleted, so it joins again"
                } else if self.is_left_drained(id) {
                    "the node was left drained, and will be uncordoned"
                } else {
                    return None;
                };
                self.draft.step(Verb::Update, resource, why)
            }
            Some(_) => {
                let why = self.difference(id, &resource.spec);
                self.draft.correction(Verb::Update, resource, why)
            }
            None => {
                let why = Deviation::Absent(self.closed_ports(&id.machine(), &resource.spec));
                self.draft.correction(Verb::Create, resource, why)
            }
        };
        if let Some(after) = after {
            self.draft.after(step, after);
        }
        self.after_deps(step, id);
        // A new installation already depends on the host, through the mesh.
        if installed.is_some() {
            self.after_host(step, id);
        }
        Some(step)
    }

    /// Whether this is the kubelet of a worker that the cluster does not know: its removal was interrupted and
    /// reverted, or somebody has deleted its Node. A running kubelet does not register again.
    fn is_node_missing(&self, resource: &Resource) -> bool {
        let machine = resource.id.machine();
        resource.spec.kind() == Kind::Worker
            && self.cluster().is_some_and(|view| !view.nodes.is_empty())
            && self.index.node(&machine).is_none()
            && self.desired.get(&machine.child("control-plane")).is_none()
    }

    /// The fingerprint of a component that is installed on a machine. A machine that has to be prepared has no
    /// components.
    pub(super) fn installed(
        &self,
        condition: &MachineCondition,
        machine: &ResourceId,
        kind: Kind,
    ) -> Option<u64> {
        match condition {
            MachineCondition::Reachable => self.observed.installed(machine, kind),
            MachineCondition::Unprepared
            | MachineCondition::Missing
            | MachineCondition::Stopped
            | MachineCondition::Unreachable
            | MachineCondition::Lost(_)
            | MachineCondition::Blocked(_) => None,
        }
    }

    /// Makes a step wait until the machine has the packages of the desired Kubernetes version.
    pub(super) fn after_host(&mut self, step: StepRef, id: &ResourceId) {
        let host = id.machine().child("host");
        if host != *id {
            self.after_creation(step, &host);
        }
    }

    /// Joins new workers, and updates the others.
    pub(super) fn plan_workers(
        &mut self,
        init: Option<StepRef>,
        last_control_plane_update: Option<StepRef>,
    ) {
        let topology = Arc::clone(&self.desired.topology);
        let mut steps = Vec::new();
        for node in topology.with_role(Role::Worker) {
            if !self.cluster_usable(init) {
                self.block_worker(&node.id);
                continue;
            }
            let id = node.id.child("worker");
            let refusal = self.reason_not_to_taint(&node.id);
            if let Some(why) = refusal.or_else(|| self.reason_not_to_upgrade(&id)) {
                self.draft.block(&id, why);
                continue;
            }
            let Some(step) = self.install(&id, None) else {
                self.await_version(&id);
                continue;
            };
            if let Some(init) = init {
                self.draft.after(step, init);
            }
            steps.push(step);
        }
        // A node that was left drained goes first, because its evicted pods may keep the next drain waiting.
        steps.sort_by_cached_key(|step| {
            let node = self.index.node(&self.draft.get(*step).resource.machine());
            !node.is_some_and(|it| it.drained)
        });
        self.order_worker_updates(&steps, last_control_plane_update);
    }

    /// Blocks the changes to a worker while the cluster is unreachable.
    fn block_worker(&mut self, machine: &ResourceId) {
        let id = machine.child("worker");
        let condition = self.condition(machine);
        if condition.is_blocked() {
            return;
        }
        let why = match self.installed(condition, machine, Kind::Worker) {
            Some(installed) if installed == self.with_fingerprint(&id).1 => return,
            Some(_) => "the node has joined, and will be updated once the cluster is reachable",
            None => "the cluster is unreachable, so the node cannot join",
        };
        self.draft.block(&id, why);
    }
}
