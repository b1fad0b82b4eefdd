//! Drains over the whole cluster: only a few at a time, and only while another worker can take the pods.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{StepEdge, StepRef};
use quorate_manifest::manifest::Role;
use quorate_model::resource::{Kind, ResourceId};

/// The workers that are out of service one after the other.
#[derive(Default)]
pub(super) struct WorkerTurns {
    /// The desired workers that take pods now, or will at the end of their drain.
    working: Vec<ResourceId>,
    /// The new workers that this plan can let join.
    joining: Vec<ResourceId>,
    /// The number of desired workers.
    desired: usize,
    /// The last step of each turn, in order.
    ends: Vec<StepRef>,
}

impl PlanBuilder<'_> {
    /// Finds the workers that can take pods.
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
            self.turns.desired += 1;
            self.turns
                .joining
                .extend((can_join && joins).then(|| id.clone()));
            self.turns.working.extend(takes_pods.then(|| id.clone()));
        }
    }

    /// The new workers that this plan can let join.
    pub(super) fn joining_workers(&self) -> &[ResourceId] {
        &self.turns.joining
    }

    /// Why a worker is not drained: the others that should take its pods do not work. A cluster that is to have no
    /// other worker goes without its pods, because waiting would not help.
    pub(super) fn lacks_room(&self, machine: &ResourceId) -> Option<&'static str> {
        let is_desired = self.desired.get(&machine.child("worker")).is_some();
        let has_others = self.turns.desired > usize::from(is_desired);
        let is_needed = has_others && self.turns.joining.is_empty() && self.has_pods_alone(machine);
        is_needed.then_some("will be drained once another worker node can take its pods")
    }

    /// Whether a worker has pods, and no other desired one could take them now.
    fn has_pods_alone(&self, machine: &ResourceId) -> bool {
        let node = self.index.node(machine);
        node.is_some_and(|node| node.ready && node.pods > 0 && !node.control_plane)
            && self.turns.working.iter().all(|other| other == machine)
    }

    /// Whether the drain of this node has to be ended: its upgrade or removal was interrupted, and is no longer
    /// needed. In a cluster with a maintenance window the rule for that does it.
    pub(super) fn is_left_drained(&self, id: &ResourceId) -> bool {
        let machine = id.machine();
        let node = self.index.node(&machine).filter(|node| node.drained);
        let part = node.map(|it| {
            if it.control_plane {
                "control-plane"
            } else {
                "worker"
            }
        });
        self.desired.topology.manifest.spec.maintenance.is_none()
            && part.is_some_and(|part| machine.child(part) == *id)
    }

    /// Lets a drain wait for a new worker, if no other one could take the pods.
    pub(super) fn after_room(&mut self, drain: StepRef) {
        if !self.has_pods_alone(&self.draft.get(drain).resource.machine()) {
            return;
        }
        let mut workers = self.desired.topology.with_role(Role::Worker);
        if let Some(join) = workers.find_map(|node| self.join_of(&node.id.child("worker"))) {
            self.draft.after(drain, join);
        }
    }

    /// Lets the steps from `first` to `last` begin only when fewer than `maxUnavailable` workers of the cluster are
    /// out of service, and never all of them.
    pub(super) fn in_turn(&mut self, (first, last): (StepRef, StepRef), edge: StepEdge) {
        let settings = self.desired.topology.manifest.spec.kubernetes.as_ref();
        let most = settings.map_or(1, |it| it.upgrade.max_unavailable) as usize;
        let most = most.min(self.turns.working.len().saturating_sub(1)).max(1);
        if let Some(before) = self.turns.ends.len().checked_sub(most) {
            let before = self.turns.ends[before];
            match edge {
                StepEdge::After => self.draft.after(first, before),
                StepEdge::Settled => self.draft.after_end(first, before),
            }
        }
        self.turns.ends.push(last);
    }
}
