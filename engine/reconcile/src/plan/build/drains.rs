//! Cluster-wide limits on drains: only a few at a time, and only while another worker can take the pods.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{StepEdge, StepRef};
use quorate_manifest::manifest::Role;
use quorate_model::resource::{Kind, ResourceId};

/// Tracks the workers, so that only a limited number are out of service at a time.
#[derive(Default)]
pub(super) struct DrainSchedule {
    /// The desired workers that accept pods now, or will once they are uncordoned.
    available: Vec<ResourceId>,
    /// The new workers that can join in this plan.
    joining: Vec<ResourceId>,
    /// The number of desired workers.
    desired: usize,
    /// The last step of each scheduled drain or update, in order.
    last_steps: Vec<StepRef>,
}

impl PlanBuilder<'_> {
    /// Finds the workers that can accept pods.
    pub(super) fn count_workers(&mut self) {
        let can_join = self.version_refusal.is_none() && self.cluster().is_some();
        for node in self.desired.topology.with_role(Role::Worker) {
            let (id, condition) = (&node.id, self.condition(&node.id));
            let takes_pods = self
                .index
                .node(id)
                .is_some_and(|it| it.ready && (it.schedulable || it.drained))
                && !matches!(condition, MachineCondition::Lost(_))
                && !self.observed.is_off(id);
            let joins =
                !condition.is_blocked() && self.installed(condition, id, Kind::Worker).is_none();
            self.drains.desired += 1;
            self.drains
                .joining
                .extend((can_join && joins).then(|| id.clone()));
            self.drains.available.extend(takes_pods.then(|| id.clone()));
        }
    }

    pub(super) fn joining_workers(&self) -> &[ResourceId] {
        &self.drains.joining
    }

    /// Why a worker is not drained: no other worker that should take its pods is available. If the manifest has no
    /// other worker, the drain proceeds and the pods stay pending, because waiting would not help.
    pub(super) fn reason_to_await_capacity(&self, machine: &ResourceId) -> Option<&'static str> {
        let is_desired = self.desired.get(&machine.child("worker")).is_some();
        let has_others = self.drains.desired > usize::from(is_desired);
        let is_needed =
            has_others && self.drains.joining.is_empty() && self.is_sole_worker_with_pods(machine);
        is_needed.then_some("will be drained once another worker node can take its pods")
    }

    /// Whether a worker has pods, and no other desired worker could take them now.
    fn is_sole_worker_with_pods(&self, machine: &ResourceId) -> bool {
        let node = self.index.node(machine);
        node.is_some_and(|node| node.ready && node.pods > 0 && !node.control_plane)
            && self.drains.available.iter().all(|other| other == machine)
    }

    /// Whether this node has to be uncordoned, because its upgrade or removal was interrupted and is no longer needed.
    /// In a cluster with a maintenance window, the maintenance rule does that instead.
    pub(super) fn is_left_drained(&self, id: &ResourceId) -> bool {
        let machine = id.machine();
        let node = self.index.node(&machine).filter(|node| node.drained);
        let role = node.map(|it| {
            if it.control_plane {
                "control-plane"
            } else {
                "worker"
            }
        });
        self.desired.topology.manifest.spec.maintenance.is_none()
            && role.is_some_and(|role| machine.child(role) == *id)
    }

    /// Makes a drain depend on the join of a new worker, if no other worker could take the pods.
    pub(super) fn after_new_capacity(&mut self, drain: StepRef) {
        if !self.is_sole_worker_with_pods(&self.draft.get(drain).resource.machine()) {
            return;
        }
        let mut workers = self.desired.topology.with_role(Role::Worker);
        if let Some(join) = workers.find_map(|node| self.create_step(&node.id.child("worker"))) {
            self.draft.after(drain, join);
        }
    }

    /// Lets the steps from `first` to `last` start only when fewer than `maxUnavailable` workers of the cluster are out
    /// of service. At least one worker stays in service if there are several.
    pub(super) fn limit_unavailable(&mut self, (first, last): (StepRef, StepRef), edge: StepEdge) {
        let settings = self.desired.topology.manifest.spec.kubernetes.as_ref();
        let max = settings.map_or(1, |it| it.upgrade.max_unavailable) as usize;
        let max = max
            .min(self.drains.available.len().saturating_sub(1))
            .max(1);
        if let Some(earlier) = self.drains.last_steps.len().checked_sub(max) {
            let earlier = self.drains.last_steps[earlier];
            match edge {
                StepEdge::After => self.draft.after(first, earlier),
                StepEdge::Settled => self.draft.after_end(first, earlier),
            }
        }
        self.drains.last_steps.push(last);
    }
}
