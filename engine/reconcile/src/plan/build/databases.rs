//! Databases on local volumes: a switchover moves the primary away before a machine is interrupted, and the replicas on
//! a machine that is being removed are replaced one at a time.
//!
//! `crate::data_guard` decides whether a step may do that now.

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

/// The order in which machines are removed. A removal that has already started is finished first, because the others
/// wait for it. Primaries come last, so that each is switched over only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RemovalRank {
    /// The machine has no database replica.
    NoReplica,
    /// The machine is already drained, and still has a replica.
    Drained,
    /// All the machine's replicas are already removed from their databases.
    ReplicasRemoved,
    /// The machine has replicas, but no primary.
    Replica,
    /// The machine has a primary.
    Primary,
}

impl PlanBuilder<'_> {
    pub(super) fn removal_rank(&self, machine: &ResourceId) -> RemovalRank {
        let Some(data_guard) = &self.data.guard else {
            return RemovalRank::NoReplica;
        };
        let states = || data_guard.replicas_on(machine).map(|it| it.state);
        if states().next().is_none() {
            RemovalRank::NoReplica
        } else if states().all(|state| state == ReplicaState::Retired) {
            RemovalRank::ReplicasRemoved
        } else if data_guard.is_drained(machine) {
            RemovalRank::Drained
        } else if states().any(|state| state == ReplicaState::Primary) {
            RemovalRank::Primary
        } else {
            RemovalRank::Replica
        }
    }

    /// Why the replicas on a machine that is being removed cannot move in this plan.
    pub(super) fn reason_not_to_move(
        &self,
        data_guard: &DataGuard<'_>,
        machine: &ResourceId,
    ) -> Option<BlockReason> {
        let mut awaited = data_guard.awaited_machines(machine);
        if let Some(other) = awaited.find(|other| self.desired.get(other).is_some()) {
            return Some(blocked_by_drain(other));
        }
        let approval = &self.desired.topology.manifest.spec.volumes;
        let refusal = data_guard
            .allow(machine, Disruption::Retire, approval)
            .err()?;
        let needs_node = matches!(
            refusal,
            DataRefusal::Database(_, DatabaseRefusal::NoSuccessor(_))
        );
        let is_persistent =
            !refusal.is_transient() || (needs_node && !self.capacity_is_pending(data_guard));
        is_persistent.then(|| BlockReason::from_refusal(&refusal, machine))
    }

    /// Why a worker must wait for another worker, which was left drained with a replica of the same database.
    pub(super) fn reason_to_drain_later(&self, machine: &ResourceId) -> Option<BlockReason> {
        let data_guard = self.data.guard.as_ref()?;
        let is_control_plane = self.index.node(machine)?.control_plane;
        let other = data_guard.drained_earlier(machine);
        other.filter(|_| !is_control_plane).map(blocked_by_drain)
    }

    /// Whether a desired worker is about to accept pods, or a replica that is moving may change where the others fit.
    fn capacity_is_pending(&self, data_guard: &DataGuard<'_>) -> bool {
        let will_accept_pods = |id: &ResourceId| {
            let node = self.index.node(id);
            !self.condition(id).is_blocked() && node.is_none_or(|it| !it.ready || it.drained)
        };
        let mut workers = self.desired.topology.with_role(Role::Worker);
        let mut replicas = data_guard
            .data()
            .databases
            .iter()
            .flat_map(|it| &it.replicas);
        workers.any(|node| will_accept_pods(&node.id))
            || replicas.any(|it| it.state == ReplicaState::Retiring)
    }

    /// Replaces the replicas on a machine that is being removed. Returns the first step, and the step that releases
    /// their volumes after the new replicas have caught up.
    pub(super) fn move_replicas(&mut self, machine: &ResourceId) -> Option<(StepRef, StepRef)> {
        let approval = &self.desired.topology.manifest.spec.volumes;
        let data_guard = self.data.guard.as_ref();
        let data_guard = data_guard
            .filter(|data_guard| data_guard.has_replicas_to_move(machine, approval))?
            .clone();
        let names = database_names(&data_guard, machine);
        let why = format!("its replica of {names} is replaced by one on another node");
        let (first, retire) = self.retire(&data_guard, machine, &why);
        let why = "until the new replica has caught up";
        let wait = self.replica_step(Verb::Read, machine, why);
        let duration = copy_duration(data_guard.volumes_on(machine).map(|it| it.bytes).sum());
        self.draft
            .wait_for_data(wait, WaitCondition::Replicated, duration);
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

    /// Gives the retained volumes (those of removed replicas) on a desired machine back to their replicas, or releases
    /// them if no database needs them. Returns whether a volume is given back.
    fn settle_retained(&mut self, data_guard: &DataGuard<'_>, machine: &ResourceId) -> bool {
        let replicas = || data_guard.replicas_on(machine);
        if replicas().all(|it| it.retained.is_none())
            || replicas().any(|it| it.state == ReplicaState::Retiring)
            || *self.condition(machine) != MachineCondition::Reachable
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
            None if data_guard.pending_replication(machine).is_some() => return false,
            None => None,
        };
        let release = self.release_retained(machine);
        let first = rollback.unwrap_or(release);
        self.draft.after(release, first);
        self.serialize_disruption(machine, Disruption::Retire, first, release);
        rollback.is_some()
    }

    /// Retires (removes) a machine's replicas, after a switchover if needed. Returns the first and the last step.
    fn retire(
        &mut self,
        data_guard: &DataGuard<'_>,
        machine: &ResourceId,
        why: &str,
    ) -> (StepRef, StepRef) {
        let approval = &self.desired.topology.manifest.spec.volumes;
        let switch = data_guard
            .needs_switchover(machine, approval)
            .then(|| self.switch_over(machine));
        let retire = self.replica_step(Verb::Retire, machine, why);
        let first = switch.unwrap_or(retire);
        self.draft.after(retire, first);
        (first, retire)
    }

    /// Finishes the removal of replicas from machines that are desired again. The deletion of a claim cannot be
    /// canceled, so it is finished before a later plan rolls the removal back.
    pub(super) fn finish_retirements(&mut self) {
        let Some(data_guard) = self.data.guard.clone() else {
            return;
        };
        let approval = &self.desired.topology.manifest.spec.volumes;
        let topology = std::sync::Arc::clone(&self.desired.topology);
        let machines = || topology.nodes.iter().map(|node| &node.id);
        // A rollback itself removes the replacement replica, so no other replica is retired in this plan.
        if machines().any(|machine| self.settle_retained(&data_guard, machine)) {
            return;
        }
        for machine in machines() {
            let mut replicas = data_guard.replicas_on(machine);
            if !replicas.any(|it| it.state == ReplicaState::Retiring)
                || *self.condition(machine) != MachineCondition::Reachable
            {
                continue;
            }
            let refusal = data_guard
                .allow(machine, Disruption::Retire, approval)
                .err();
            match refusal.filter(|refusal| !refusal.is_transient()) {
                Some(refusal) => {
                    let why = format!("its database replica is partly removed: {refusal}");
                    self.draft.block(&machine.replicas(), why);
                }
                None => {
                    let why = "an earlier plan started to remove its database replica";
                    let (first, retire) = self.retire(&data_guard, machine, why);
                    self.serialize_disruption(machine, Disruption::Retire, first, retire);
                }
            }
        }
    }

    /// Inserts a switchover before the first step that drains or reboots a machine with replicas, whichever rule
    /// planned that step. Machines that are being removed already have their switchover.
    pub(super) fn switch_primaries_away(&mut self) {
        let approval = &self.desired.topology.manifest.spec.volumes;
        let Some(data_guard) = &self.data.guard else {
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
        let mut first_steps = BTreeMap::new();
        for (at, step) in self.draft.steps().filter(|(_, step)| interrupts(step)) {
            let machine = step.resource.machine();
            if self.desired.get(&machine).is_some()
                && !switched.contains(&machine)
                && data_guard.needs_switchover(&machine, approval)
            {
                first_steps.entry(machine).or_insert(at);
            }
        }
        for (machine, step) in first_steps {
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

fn blocked_by_drain(other: &ResourceId) -> BlockReason {
    format!("its database has a replica on {other}, which is already drained and must finish first")
        .into()
}
