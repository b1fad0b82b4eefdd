//! Databases on local volumes: the primary is switched away before a machine is interrupted, and the replicas on a
//! machine that leaves are replaced one at a time.
//!
//! Whether a step may do that now is decided by `crate::data_guard`.

use super::PlanBuilder;
use crate::data_guard::{DataGuard, DataRefusal, Disruption};
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use crate::plan::durations::copy_duration;
use crate::plan::reasons::BlockReason;
use crate::plan::{Step, WaitCondition};
use quorate_manifest::manifest::Role;
use quorate_model::call::DatabaseRefusal;
use quorate_model::call::{ReplicaState, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::{BTreeMap, BTreeSet};

/// The order in which machines are removed. What was begun is finished first, because the others wait for it. Primaries
/// come last, so that each is switched only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LeavingRank {
    /// The machine has no database replica.
    NoReplica,
    /// It is already drained, and still has a replica.
    Drained,
    /// All its replicas are already removed from their databases.
    ReplicasRemoved,
    /// It has replicas, but no primary.
    Replica,
    /// It has a primary.
    Primary,
}

impl PlanBuilder<'_> {
    /// The place of a machine among those that leave.
    pub(super) fn leaving_rank(&self, machine: &ResourceId) -> LeavingRank {
        let Some(data_guard) = &self.data.copies else {
            return LeavingRank::NoReplica;
        };
        let states = || data_guard.replicas_on(machine).map(|it| it.state);
        if states().next().is_none() {
            LeavingRank::NoReplica
        } else if states().all(|state| state == ReplicaState::Retired) {
            LeavingRank::ReplicasRemoved
        } else if data_guard.is_drained(machine) {
            LeavingRank::Drained
        } else if states().any(|state| state == ReplicaState::Primary) {
            LeavingRank::Primary
        } else {
            LeavingRank::Replica
        }
    }

    /// Why the replicas on a machine that leaves cannot move in this plan.
    pub(super) fn reason_not_to_move(
        &self,
        data_guard: &DataGuard<'_>,
        machine: &ResourceId,
    ) -> Option<BlockReason> {
        let mut awaited = data_guard.awaited_machines(machine);
        if let Some(other) = awaited.find(|other| self.desired.get(other).is_some()) {
            return Some(waits_for(other));
        }
        let consent = &self.desired.topology.manifest.spec.volumes;
        let refusal = data_guard
            .allow(machine, Disruption::Retire, consent)
            .err()?;
        let lacks_node = matches!(
            refusal,
            DataRefusal::Database(_, DatabaseRefusal::NoSuccessor(_))
        );
        let lasts = !refusal.passes() || (lacks_node && !self.room_may_come(data_guard));
        lasts.then(|| BlockReason::from_refusal(&refusal, machine))
    }

    /// Why a worker is not drained before another one, which was left drained with a replica of the same database.
    pub(super) fn reason_to_drain_later(&self, machine: &ResourceId) -> Option<BlockReason> {
        let data_guard = self.data.copies.as_ref()?;
        let is_control_plane = self.index.node(machine)?.control_plane;
        let other = data_guard.drained_earlier(machine);
        other.filter(|_| !is_control_plane).map(waits_for)
    }

    /// Whether a desired worker is about to take pods, or a replica that is on its way may change where the others fit.
    fn room_may_come(&self, data_guard: &DataGuard<'_>) -> bool {
        let arrives = |id: &ResourceId| {
            let node = self.index.node(id);
            !self.condition(id).is_blocked() && node.is_none_or(|it| !it.ready || it.drained)
        };
        let mut workers = self.desired.topology.with_role(Role::Worker);
        let mut replicas = data_guard
            .data()
            .databases
            .iter()
            .flat_map(|it| &it.replicas);
        workers.any(|node| arrives(&node.id))
            || replicas.any(|it| it.state == ReplicaState::Retiring)
    }

    /// Replaces the replicas on a machine that leaves. Returns the first step of that, and the one that releases
    /// their volumes after their successors have caught up.
    pub(super) fn move_replicas(&mut self, machine: &ResourceId) -> Option<(StepRef, StepRef)> {
        let consent = &self.desired.topology.manifest.spec.volumes;
        let data_guard = self.data.copies.as_ref();
        let data_guard = data_guard
            .filter(|data_guard| data_guard.has_replicas_to_move(machine, consent))?
            .clone();
        let names = database_names(&data_guard, machine);
        let why = format!("its replica of {names} is replaced by one on another node");
        let (first, retire) = self.retire(&data_guard, machine, &why);
        let why = "until the new replica has caught up";
        let wait = self.replica_step(Verb::Read, machine, why);
        let takes = copy_duration(data_guard.volumes_on(machine).map(|it| it.bytes).sum());
        self.draft
            .wait_for_data(wait, WaitCondition::Replicated, takes);
        self.draft.after(wait, retire);
        let release = self.release_retained(machine);
        self.draft.after(release, wait);
        Some((first, release))
    }

    fn release_retained(&mut self, machine: &ResourceId) -> StepRef {
        let target = (&machine.retained_volumes(), Kind::StorageNode, "");
        let why = "the reclaim policy applies again once all replicas are up to date";
        self.draft.step_without_spec(Verb::Update, target, why)
    }

    /// Gives the retained volumes on a desired machine back to their replicas, or releases them if no database needs
    /// them. Returns whether it gives one back.
    fn settle_retained(&mut self, data_guard: &DataGuard<'_>, machine: &ResourceId) -> bool {
        let replicas = || data_guard.replicas_on(machine);
        if replicas().all(|it| it.retained.is_none())
            || replicas().any(|it| it.state == ReplicaState::Retiring)
            || *self.condition(machine) != MachineCondition::Fine
        {
            return false;
        }
        let rollback = match data_guard.allow_rollback(machine) {
            Some(Ok(())) => {
                let why = "the new replica is not Ready, so its pod gets the old volume back";
                Some(self.replica_step(Verb::Update, machine, why))
            }
            Some(Err(refusal)) => {
                let why = format!("its replica cannot get the old volume back yet: {refusal}");
                self.draft.block(&machine.replicas(), why);
                return false;
            }
            None if data_guard.replication_left(machine).is_some() => return false,
            None => None,
        };
        let release = self.release_retained(machine);
        let first = rollback.unwrap_or(release);
        self.draft.after(release, first);
        self.take_turn(machine, Disruption::Retire, first, release);
        rollback.is_some()
    }

    /// Gives up replicas after a switchover, if one is needed. Returns the first step and the last.
    fn retire(
        &mut self,
        data_guard: &DataGuard<'_>,
        machine: &ResourceId,
        why: &str,
    ) -> (StepRef, StepRef) {
        let consent = &self.desired.topology.manifest.spec.volumes;
        let switch = data_guard
            .needs_switchover(machine, consent)
            .then(|| self.switch_over(machine));
        let retire = self.replica_step(Verb::Retire, machine, why);
        let first = switch.unwrap_or(retire);
        self.draft.after(retire, first);
        (first, retire)
    }

    /// Ends the removal of replicas from machines that are desired again. The deletion of a claim cannot be canceled, so
    /// it is finished before a later plan rolls the removal back.
    pub(super) fn finish_retirements(&mut self) {
        let Some(data_guard) = self.data.copies.clone() else {
            return;
        };
        let consent = &self.desired.topology.manifest.spec.volumes;
        let topology = std::sync::Arc::clone(&self.desired.topology);
        let machines = || topology.nodes.iter().map(|node| &node.id);
        // A rollback removes the successor itself.
        if machines().any(|machine| self.settle_retained(&data_guard, machine)) {
            return;
        }
        for machine in machines() {
            let mut replicas = data_guard.replicas_on(machine);
            if !replicas.any(|it| it.state == ReplicaState::Retiring)
                || *self.condition(machine) != MachineCondition::Fine
            {
                continue;
            }
            let refusal = data_guard.allow(machine, Disruption::Retire, consent).err();
            match refusal.filter(|refusal| !refusal.passes()) {
                Some(refusal) => {
                    let why = format!("its database replica is partly removed: {refusal}");
                    self.draft.block(&machine.replicas(), why);
                }
                None => {
                    let why = "an earlier plan started to remove its database replica";
                    let (first, retire) = self.retire(&data_guard, machine, why);
                    self.take_turn(machine, Disruption::Retire, first, retire);
                }
            }
        }
    }

    /// Puts a switchover before the first step that drains or reboots a machine with replicas, whichever rule has
    /// planned it. Machines that leave have theirs already.
    pub(super) fn switch_primaries_away(&mut self) {
        let consent = &self.desired.topology.manifest.spec.volumes;
        let Some(data_guard) = &self.data.copies else {
            return;
        };
        let interrupts = |step: &Step| {
            step.verb == Verb::Drain || (step.verb == Verb::Update && step.resource.is_system())
        };
        let switches = self
            .draft
            .steps()
            .filter(|(_, it)| it.verb == Verb::SwitchOver);
        let switched: BTreeSet<_> = switches.map(|(_, it)| it.resource.machine()).collect();
        let mut first = BTreeMap::new();
        for (at, step) in self.draft.steps().filter(|(_, step)| interrupts(step)) {
            let machine = step.resource.machine();
            if self.desired.get(&machine).is_some()
                && !switched.contains(&machine)
                && data_guard.needs_switchover(&machine, consent)
            {
                first.entry(machine).or_insert(at);
            }
        }
        for (machine, step) in first {
            let switch = self.switch_over(&machine);
            self.draft.insert_before(step, switch);
        }
    }

    fn switch_over(&mut self, machine: &ResourceId) -> StepRef {
        let why = "database primaries must move off the node first";
        self.replica_step(Verb::SwitchOver, machine, why)
    }

    fn replica_step(&mut self, verb: Verb, machine: &ResourceId, why: &str) -> StepRef {
        let target = (&machine.replicas(), Kind::StorageNode, "");
        self.draft.step_without_spec(verb, target, why)
    }
}

fn database_names(data_guard: &DataGuard<'_>, machine: &ResourceId) -> String {
    let names = data_guard.databases_on(machine).map(|it| it.name.clone());
    quorate_manifest::text::list_names(&names.collect())
}

fn waits_for(other: &ResourceId) -> BlockReason {
    format!("its database has a replica on {other}, which is already drained and must finish first")
        .into()
}
