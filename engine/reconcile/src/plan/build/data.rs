//! Machines with copies of data: they take turns, their copies move before they go, and the storage
//! forgets them afterwards.
//!
//! Whether a step may take a copy away is decided by `crate::data_guard`.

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

/// What the rules for data share.
pub(super) struct DataPlan<'a> {
    /// The copies as observed; none if the cluster did not answer.
    pub(super) copies: Option<DataGuard<'a>>,
    /// The same after the removals of this plan.
    after_removals: Option<DataGuard<'a>>,
    /// Machines that are no longer desired and stay for their data, with the reason.
    kept: BTreeMap<ResourceId, BlockReason>,
    /// The step with which the last machine with copies is back at work, or gone.
    last_turn: Option<StepRef>,
}

impl<'a> DataPlan<'a> {
    pub(super) fn new(copies: Option<DataGuard<'a>>) -> Self {
        Self {
            after_removals: copies.clone(),
            copies,
            kept: BTreeMap::new(),
            last_turn: None,
        }
    }

    /// Why a machine that is no longer desired stays for its data.
    pub(super) fn reason_to_keep(&self, machine: &ResourceId) -> Option<&BlockReason> {
        self.kept.get(machine)
    }

    /// The machines that stay for their data.
    pub(super) fn kept_machines(&self) -> impl Iterator<Item = &ResourceId> {
        self.kept.keys()
    }

    pub(super) fn has_local_volumes(&self, machine: &ResourceId) -> bool {
        let mut volumes = self.copies.iter().flat_map(|it| it.volumes_on(machine));
        volumes.any(|volume| volume.system == VolumeSystem::Local)
    }

    fn is_storage_node(&self, machine: &ResourceId) -> bool {
        let copies = self.copies.as_ref();
        copies.is_some_and(|copies| copies.data().node(machine).is_some())
    }
}

impl PlanBuilder<'_> {
    /// Whether the manifest lets a machine go with all that is on it.
    pub(super) fn is_given_up(&self, machine: &ResourceId) -> bool {
        DataGuard::is_given_up(machine, &self.desired.topology.manifest.spec.volumes)
    }

    /// Why a machine may not be drained for an upgrade, which comes before all removals.
    pub(super) fn reason_not_to_drain(&self, machine: &ResourceId) -> Option<BlockReason> {
        let why = self.reason_not_to_interrupt(self.data.copies.as_ref()?, machine);
        why.or_else(|| self.reason_to_drain_later(machine))
    }

    /// Why a machine may not be rebooted, which comes after them.
    pub(super) fn reason_not_to_reboot(&self, machine: &ResourceId) -> Option<BlockReason> {
        self.reason_not_to_interrupt(self.data.after_removals.as_ref()?, machine)
    }

    /// A rebuild is no reason: the step waits for it.
    fn reason_not_to_interrupt(
        &self,
        copies: &DataGuard<'_>,
        machine: &ResourceId,
    ) -> Option<BlockReason> {
        let consent = &self.desired.topology.manifest.spec.volumes;
        let refusal = copies.allow(machine, Disruption::Interrupt, consent).err();
        let refusal = refusal.filter(|refusal| !refusal.passes())?;
        Some(BlockReason::from_refusal(&refusal, machine))
    }

    /// Finds the machines that cannot leave without harm to data, in the order in which they would.
    pub(super) fn find_needed_replicas(&mut self) {
        let Some(mut copies) = self.data.copies.clone() else {
            return;
        };
        let consent = &self.desired.topology.manifest.spec.volumes;
        for machine in self.removable_machines() {
            let evacuation = self.evacuates(&machine).then_some(Disruption::Evacuate);
            if !copies.is_concerned(&machine, Disruption::Destroy) {
                continue;
            }
            let mut after = copies.clone();
            let mut unmovable = self.reason_not_to_move_volumes(&machine);
            for group in self.groups_to_move(&machine) {
                after.note_move(group.id());
            }
            if copies.has_replicas_to_move(&machine, consent) {
                unmovable = unmovable.or_else(|| self.reason_not_to_move(&copies, &machine));
                after.disrupt(&machine, Disruption::Retire);
            }
            let mut steps = evacuation.into_iter().chain([Disruption::Destroy]);
            let refusal = steps.find_map(|disruption| {
                let refusal = after.allow(&machine, disruption, consent).err();
                after.disrupt(&machine, disruption);
                refusal.filter(|refusal| !refusal.passes())
            });
            match unmovable.or_else(|| Some(BlockReason::from_refusal(&refusal?, &machine))) {
                None => copies = after,
                Some(why) => {
                    let why = why.map_message(|why| format!("cannot be removed: {why}"));
                    self.data.kept.insert(machine, why);
                }
            }
        }
        self.data.after_removals = Some(copies);
    }

    fn evacuates(&self, machine: &ResourceId) -> bool {
        self.data.is_storage_node(machine) && !self.is_given_up(machine)
    }

    /// Lets the steps from `first` to `last` wait for those of the machine before, if this one has copies
    /// that they concern.
    pub(super) fn take_turn(
        &mut self,
        machine: &ResourceId,
        disruption: Disruption,
        first: StepRef,
        last: StepRef,
    ) {
        let copies = self.data.copies.as_ref();
        if copies.is_some_and(|copies| copies.is_concerned(machine, disruption))
            && let Some(before) = self.data.last_turn.replace(last)
        {
            self.draft.after(first, before);
        }
    }

    /// Moves the copies away from a machine of the replicated storage. Returns the step that begins that,
    /// and the one that waits for its end.
    pub(super) fn evacuate(&mut self, machine: &ResourceId) -> Option<(StepRef, StepRef)> {
        let copies = self.data.copies.as_ref();
        let volumes = copies
            .filter(|_| self.evacuates(machine))?
            .volumes_on(machine);
        let movable = volumes.filter(|volume| volume.system != VolumeSystem::Local);
        let takes = copy_duration(movable.map(|volume| volume.bytes).sum());
        let target = (&machine.child("storage"), Kind::StorageNode, "");
        let why = "its volume replicas must move to other nodes first";
        let begin = self.draft.step_without_spec(Verb::Evacuate, target, why);
        let why = "until every volume has all its replicas on other nodes";
        let wait = self.draft.step_without_spec(Verb::Read, target, why);
        self.draft
            .wait_for_data(wait, WaitCondition::Evacuated, takes);
        self.draft.after(wait, begin);
        // The copies may need a pool or a setting that is new.
        self.after_attempt(begin, &self.desired.topology.id("storage"));
        Some((begin, wait))
    }

    /// Lets the replicated storage forget a machine that no longer exists after the steps in `before`, so
    /// that another one of its name can have copies. None if the storage does not know it, or cannot be asked.
    pub(super) fn forget_storage_node(
        &mut self,
        machine: &ResourceId,
        before: &[StepRef],
    ) -> Option<StepRef> {
        let data = self.data.copies.as_ref()?.data();
        data.node(machine).filter(|_| data.unread.is_none())?;
        let target = (&machine.child("storage"), Kind::StorageNode, "");
        let why = "the storage still lists a machine that no longer exists";
        let forget = self.draft.step_without_spec(Verb::Delete, target, why);
        for step in before {
            self.draft.after(forget, *step);
        }
        Some(forget)
    }

    /// Finishes what earlier plans have begun in the storage: it takes back machines that are desired again,
    /// and forgets those that are gone.
    pub(super) fn storage_nodes(&mut self) {
        self.finish_retirements();
        let Some(copies) = self.data.copies.clone() else {
            return;
        };
        let consent = &self.desired.topology.manifest.spec.volumes;
        for node in &copies.data().nodes {
            let (machine, id) = (&node.machine, node.machine.child("storage"));
            if node.evacuating && self.conditions.get(machine) == Some(&MachineCondition::Fine) {
                let (target, why) = (
                    (&id, Kind::StorageNode, ""),
                    "the node is no longer being removed",
                );
                self.draft.step_without_spec(Verb::Update, target, why);
            } else if copies.data().unread.is_none() && self.has_left(machine) {
                if let Err(refusal) = copies.allow(machine, Disruption::Forget, consent) {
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

    /// Deletes the other Node objects of machines that are gone and not desired. Until then the pods of
    /// StatefulSets stay on them.
    pub(super) fn left_nodes(&mut self) {
        for node in self.cluster().map_or(&[][..], |view| &view.nodes) {
            if !node.ready
                && !self.data.is_storage_node(&node.machine)
                && self.has_left(&node.machine)
            {
                self.delete_node(&node.machine, "its machine no longer exists");
            }
        }
    }

    /// Whether a machine of this cluster is neither desired nor anywhere to be found.
    fn has_left(&self, machine: &ResourceId) -> bool {
        let history = &self.observed.history;
        let cluster = machine.as_str().split('/').next();
        let is_host = history.prepared.contains(machine) && !history.created.contains(machine);
        machine.at_provider()
            && cluster == Some(self.desired.topology.name())
            && self.desired.get(machine).is_none()
            && self.observed.providers.values().all(Result::is_ok)
            && !(is_host || self.index.is_listed(machine))
            && !(self.index.works(machine) || self.observed.answers(machine))
    }
}
