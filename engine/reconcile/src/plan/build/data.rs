//! Machines with volume replicas: they are disrupted one at a time, their replicas move before they are removed, and
//! the storage forgets them afterwards.
//!
//! `crate::data_guard` decides whether a step may take a replica down.

use super::PlanBuilder;
use crate::data_guard::{DataGuard, Disruption};
use crate::plan::WaitCondition;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use crate::plan::durations::copy_duration;
use crate::plan::reasons::BlockReason;
use quorate_model::call::{Verb, VolumeSystem};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

/// The state that the rules for data share.
pub(super) struct DataPlan<'a> {
    /// The replicas as observed, or `None` if the cluster did not respond.
    pub(super) guard: Option<DataGuard<'a>>,
    /// The replicas as they will be after this plan's removals.
    after_removals: Option<DataGuard<'a>>,
    /// Machines that are no longer desired but are kept for their data, each with the reason.
    kept: BTreeMap<ResourceId, BlockReason>,
    /// The step after which the most recently disrupted machine with replicas is back in service, or gone.
    last_disruption: Option<StepRef>,
}

impl<'a> DataPlan<'a> {
    pub(super) fn new(guard: Option<DataGuard<'a>>) -> Self {
        Self {
            after_removals: guard.clone(),
            guard,
            kept: BTreeMap::new(),
            last_disruption: None,
        }
    }

    /// Why a machine that is no longer desired is kept for its data.
    pub(super) fn reason_to_keep(&self, machine: &ResourceId) -> Option<&BlockReason> {
        self.kept.get(machine)
    }

    pub(super) fn kept_machines(&self) -> impl Iterator<Item = &ResourceId> {
        self.kept.keys()
    }

    pub(super) fn has_local_volumes(&self, machine: &ResourceId) -> bool {
        let mut volumes = self.guard.iter().flat_map(|it| it.volumes_on(machine));
        volumes.any(|volume| volume.system == VolumeSystem::Local)
    }

    fn is_storage_node(&self, machine: &ResourceId) -> bool {
        let guard = self.guard.as_ref();
        guard.is_some_and(|guard| guard.data().node(machine).is_some())
    }
}

impl PlanBuilder<'_> {
    /// Whether `mayLose` lists the machine, so that all its data may be lost.
    pub(super) fn may_lose_all(&self, machine: &ResourceId) -> bool {
        DataGuard::may_lose_all(machine, &self.desired.topology.manifest.spec.volumes)
    }

    /// Why a machine may not be drained for an upgrade. Upgrades come before all removals.
    pub(super) fn reason_not_to_drain(&self, machine: &ResourceId) -> Option<BlockReason> {
        let why = self.reason_not_to_interrupt(self.data.guard.as_ref()?, machine);
        why.or_else(|| self.reason_to_drain_later(machine))
    }

    /// Why a machine may not be rebooted. Reboots come after all removals.
    pub(super) fn reason_not_to_reboot(&self, machine: &ResourceId) -> Option<BlockReason> {
        self.reason_not_to_interrupt(self.data.after_removals.as_ref()?, machine)
    }

    /// Why the data guard refuses to interrupt a machine. A transient refusal, such as a running rebuild, does not
    /// count, because the step waits for it to clear.
    fn reason_not_to_interrupt(
        &self,
        guard: &DataGuard<'_>,
        machine: &ResourceId,
    ) -> Option<BlockReason> {
        let approval = &self.desired.topology.manifest.spec.volumes;
        let refusal = guard.allow(machine, Disruption::Interrupt, approval).err();
        let refusal = refusal.filter(|refusal| !refusal.is_transient())?;
        Some(BlockReason::from_refusal(&refusal, machine))
    }

    /// Finds the machines that cannot be removed without endangering data, going through them in removal order.
    pub(super) fn find_needed_replicas(&mut self) {
        let Some(mut guard) = self.data.guard.clone() else {
            return;
        };
        let approval = &self.desired.topology.manifest.spec.volumes;
        for machine in self.removable_machines() {
            let evacuation = self.evacuates(&machine).then_some(Disruption::Evacuate);
            if !guard.must_serialize(&machine, Disruption::Destroy) {
                continue;
            }
            let mut after = guard.clone();
            let mut move_refusal = self.reason_not_to_move_volumes(&machine);
            for group in self.groups_to_move(&machine) {
                after.record_move(group.id());
            }
            if guard.has_replicas_to_move(&machine, approval) {
                move_refusal = move_refusal.or_else(|| self.reason_not_to_move(&guard, &machine));
                after.disrupt(&machine, Disruption::Retire);
            }
            let mut disruptions = evacuation.into_iter().chain([Disruption::Destroy]);
            let refusal = disruptions.find_map(|disruption| {
                let refusal = after.allow(&machine, disruption, approval).err();
                after.disrupt(&machine, disruption);
                refusal.filter(|refusal| !refusal.is_transient())
            });
            match move_refusal.or_else(|| Some(BlockReason::from_refusal(&refusal?, &machine))) {
                None => guard = after,
                Some(why) => {
                    let why = why.map_message(|why| format!("cannot be removed: {why}"));
                    self.data.kept.insert(machine, why);
                }
            }
        }
        self.data.after_removals = Some(guard);
    }

    /// Whether the machine's replicas move to other machines before it is removed.
    fn evacuates(&self, machine: &ResourceId) -> bool {
        self.data.is_storage_node(machine) && !self.may_lose_all(machine)
    }

    /// If the disruption affects replicas on this machine, makes the steps from `first` to `last` wait for the steps of
    /// the previously disrupted machine.
    pub(super) fn serialize_disruption(
        &mut self,
        machine: &ResourceId,
        disruption: Disruption,
        first: StepRef,
        last: StepRef,
    ) {
        let guard = self.data.guard.as_ref();
        if guard.is_some_and(|guard| guard.must_serialize(machine, disruption))
            && let Some(previous) = self.data.last_disruption.replace(last)
        {
            self.draft.after(first, previous);
        }
    }

    /// Moves the replicas off a machine of the replicated storage. Returns the step that starts the move, and the step
    /// that waits for it to finish.
    pub(super) fn evacuate(&mut self, machine: &ResourceId) -> Option<(StepRef, StepRef)> {
        let guard = self.data.guard.as_ref();
        let volumes = guard
            .filter(|_| self.evacuates(machine))?
            .volumes_on(machine);
        let movable = volumes.filter(|volume| volume.system != VolumeSystem::Local);
        let duration = copy_duration(movable.map(|volume| volume.bytes).sum());
        let target = (&machine.child("storage"), Kind::StorageNode, "");
        let why = "its volume replicas must move to other nodes first";
        let start = self.draft.step_without_spec(Verb::Evacuate, target, why);
        let why = "until every volume has all its replicas on other nodes";
        let wait = self.draft.step_without_spec(Verb::Read, target, why);
        self.draft
            .wait_for_data(wait, WaitCondition::Evacuated, duration);
        self.draft.after(wait, start);
        // The replicas may need a new pool or a new setting.
        self.after_attempt(start, &self.desired.topology.id("storage"));
        Some((start, wait))
    }

    /// Makes the replicated storage forget a machine that no longer exists after the steps in `deps`, so that a new
    /// machine of the same name can hold replicas. `None` if the storage does not know the machine, or cannot be read.
    pub(super) fn forget_storage_node(
        &mut self,
        machine: &ResourceId,
        deps: &[StepRef],
    ) -> Option<StepRef> {
        let data = self.data.guard.as_ref()?.data();
        data.node(machine).filter(|_| data.unread.is_none())?;
        let target = (&machine.child("storage"), Kind::StorageNode, "");
        let why = "the storage still lists a machine that no longer exists";
        let forget = self.draft.step_without_spec(Verb::Delete, target, why);
        for step in deps {
            self.draft.after(forget, *step);
        }
        Some(forget)
    }

    /// Finishes what earlier plans have started in the storage: cancels the evacuation of machines that are desired
    /// again, and forgets machines that are gone.
    pub(super) fn reconcile_storage_nodes(&mut self) {
        self.finish_retirements();
        let Some(guard) = self.data.guard.clone() else {
            return;
        };
        let approval = &self.desired.topology.manifest.spec.volumes;
        for node in &guard.data().nodes {
            let (machine, id) = (&node.machine, node.machine.child("storage"));
            if node.evacuating && self.conditions.get(machine) == Some(&MachineCondition::Reachable)
            {
                let (target, why) = (
                    (&id, Kind::StorageNode, ""),
                    "the node is no longer being removed",
                );
                self.draft.step_without_spec(Verb::Update, target, why);
            } else if guard.data().unread.is_none() && self.is_orphaned(machine) {
                if let Err(refusal) = guard.allow(machine, Disruption::Forget, approval) {
                    let why = BlockReason::from_refusal(&refusal, machine);
                    let why = why.map_message(|why| format!("its machine is gone: {why}"));
                    self.draft.block(&id, why);
                    continue;
                }
                let deleted = self.delete_node(machine, "its machine no longer exists");
                self.forget_storage_node(machine, deleted.as_slice());
            }
        }
    }

    /// Deletes the remaining Node objects of machines that are gone and not desired. Until then, StatefulSet pods stay
    /// bound to them.
    pub(super) fn delete_orphaned_nodes(&mut self) {
        for node in self.cluster().map_or(&[][..], |view| &view.nodes) {
            if !node.ready
                && !self.data.is_storage_node(&node.machine)
                && self.is_orphaned(&node.machine)
            {
                self.delete_node(&node.machine, "its machine no longer exists");
            }
        }
    }

    /// Whether a machine of this cluster is not desired, and no longer exists anywhere.
    fn is_orphaned(&self, machine: &ResourceId) -> bool {
        let history = &self.observed.history;
        let cluster = machine.as_str().split('/').next();
        let is_static = history.prepared.contains(machine) && !history.created.contains(machine);
        machine.at_provider()
            && cluster == Some(self.desired.topology.name())
            && self.desired.get(machine).is_none()
            && self.observed.providers.values().all(Result::is_ok)
            && !(is_static || self.index.is_listed(machine))
            && !(self.index.is_healthy(machine) || self.observed.responds(machine))
    }
}
