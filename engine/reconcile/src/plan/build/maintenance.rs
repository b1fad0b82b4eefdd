//! Reboots and security updates: one drained machine at a time, and only while all others are healthy.
//!
//! The planner has no clock: the observation says when the maintenance window opens. A plan maintains at most one
//! machine, so each maintenance starts after a new observation.

use super::PlanBuilder;
use crate::data_guard::Disruption;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{Milestone, StepRef};
use crate::quorum::{FailureTolerance, MemberChange};
use quorate_manifest::manifest::MaintenanceWindow;
use quorate_model::call::{MaintenanceReport, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::sync::Arc;

/// The maintenance that a machine is waiting for.
#[derive(Debug, Clone, Copy)]
enum PendingMaintenance {
    /// Interrupted maintenance has to be finished. That may happen outside the window, so that the node accepts pods
    /// again.
    Interrupted,
    /// New maintenance is due.
    Due(MaintenanceReport),
}

impl PlanBuilder<'_> {
    /// Plans the maintenance of one machine, and lists those that have to wait.
    pub(super) fn maintain_machines(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let Some(maintenance) = &topology.manifest.spec.maintenance else {
            return;
        };
        let waiting = topology.nodes.iter();
        let waiting =
            waiting.filter_map(|node| Some((&node.id, self.pending_maintenance(&node.id)?)));
        let (interrupted, due): (Vec<_>, Vec<_>) =
            waiting.partition(|(_, pending)| matches!(pending, PendingMaintenance::Interrupted));
        let mut chosen: Option<&ResourceId> = None;
        for (machine, pending) in interrupted.into_iter().chain(due) {
            let obstacle = match chosen {
                Some(chosen) => Some(format!("waiting for the maintenance of {chosen}")),
                None => self.maintenance_obstacle(machine, pending, &maintenance.window),
            };
            match obstacle {
                Some(why) => self.draft.postpone(machine.system(), why),
                None => {
                    self.maintain(machine, pending);
                    chosen = Some(machine);
                }
            }
        }
    }

    /// The pending maintenance of a reachable machine.
    fn pending_maintenance(&self, machine: &ResourceId) -> Option<PendingMaintenance> {
        let report = self.observed.machines.get(machine)?.as_ref().ok()?;
        if *self.condition(machine) != MachineCondition::Reachable {
            return None;
        }
        let report = report.maintenance.unwrap_or_default();
        let due = report.reboot || report.updates > 0;
        let drained = self.index.node(machine).is_some_and(|node| node.drained);
        match (report.reboot_started, due && report.opens_s.is_none()) {
            (true, _) => Some(PendingMaintenance::Interrupted),
            (false, true) => Some(PendingMaintenance::Due(report)),
            // The maintenance was interrupted after the drain, and the window has closed.
            (false, false) if drained => Some(PendingMaintenance::Interrupted),
            (false, false) => due.then_some(PendingMaintenance::Due(report)),
        }
    }

    fn maintenance_obstacle(
        &self,
        machine: &ResourceId,
        pending: PendingMaintenance,
        window: &MaintenanceWindow,
    ) -> Option<String> {
        let has_other_changes = match pending {
            PendingMaintenance::Interrupted => self.draft.concerns(machine),
            PendingMaintenance::Due(report) => {
                if let Some(opens_s) = report.opens_s {
                    let opening = window.format_opening(opens_s);
                    return Some(format!("the maintenance window opens {opening}"));
                }
                !self.draft.is_empty()
            }
        };
        if has_other_changes {
            return Some("the other changes must finish first".to_owned());
        }
        if self.cluster().is_none() || !self.has_quorum() {
            return Some("the cluster must be reachable first".to_owned());
        }
        if let (PendingMaintenance::Due(_), Some(other)) = (pending, self.broken_machine(machine)) {
            return Some(format!("{other} must be healthy first"));
        }
        if let Some(why) = self.reason_not_to_reboot(machine) {
            return Some(why.message);
        }
        let must_wait = self.has_member(machine) && !self.may_restart(machine);
        must_wait.then(|| "etcd cannot tolerate a restart of this member now".to_owned())
    }

    /// Finds another machine that is unhealthy. If a reboot has broken it, the next reboot could do the same.
    fn broken_machine(&self, except: &ResourceId) -> Option<&ResourceId> {
        let broken = |id: &ResourceId| {
            let node = self.index.node(id);
            *self.condition(id) != MachineCondition::Reachable
                || node.is_some_and(|node| !node.ready)
        };
        let machines = self.desired.topology.nodes.iter().map(|node| &node.id);
        machines.filter(|id| *id != except).find(|id| broken(id))
    }

    fn has_member(&self, machine: &ResourceId) -> bool {
        let members = self.cluster().map_or(&[][..], |view| &view.members);
        members.iter().any(|member| member.machine == *machine)
    }

    /// Drains a machine, moves leadership away from it, and reboots it.
    fn maintain(&mut self, machine: &ResourceId, pending: PendingMaintenance) {
        let PendingMaintenance::Due(report) = pending else {
            let reboot = self.draft.reboot(machine, "its maintenance has begun");
            self.serialize_disruption(machine, Disruption::Interrupt, reboot, reboot);
            if self.has_member(machine) {
                let restart = MemberChange::Restart(machine.clone());
                self.draft.guard_as(reboot, restart);
                self.draft.serialise(reboot);
            }
            return;
        };
        let drain = self.drain_for_reboot(machine);
        let why = match report.updates {
            0 => "the machine requires a reboot".to_owned(),
            1 => "1 security update, and a reboot".to_owned(),
            updates => format!("{updates} security updates, and a reboot"),
        };
        let reboot = self.draft.reboot(machine, &why);
        if let Some(drain) = drain {
            self.draft.after(reboot, drain);
        }
        if self.has_member(machine) {
            self.restart_member(machine, reboot, drain);
        }
    }

    /// Whether the quorum guard would let a member restart. The executor consults it again before each step.
    fn may_restart(&self, machine: &ResourceId) -> bool {
        let members = self.cluster().map_or(&[][..], |view| &view.members);
        let mut own = members.iter().filter(|member| member.machine == *machine);
        let tolerance = FailureTolerance::of(members);
        let can_spare = tolerance.voters < 3 || tolerance.spare_voters() > 0;
        members.iter().all(|member| !member.learner)
            && (can_spare || own.all(|member| !member.healthy))
    }

    /// Moves leadership away before a step that restarts a member, but after an `earlier` step, such as a drain, has
    /// finished. The quorum guard decides when the member may restart.
    pub(super) fn restart_member(
        &mut self,
        machine: &ResourceId,
        restart: StepRef,
        earlier: Option<StepRef>,
    ) {
        let members = self.cluster().map_or(0, |view| view.members.len());
        let moved = Milestone::LeaderMoved(machine.clone());
        if members > 1 && self.draft.step_reaching(&moved).is_none() {
            let target = (&machine.child("etcd"), Kind::EtcdMember, "");
            let why = "its etcd member will restart";
            let move_leader = self.draft.step_without_spec(Verb::MoveLeader, target, why);
            if let Some(earlier) = earlier {
                self.draft.after_end(move_leader, earlier);
            }
            self.draft.serialise(move_leader);
            self.after_host(move_leader, machine);
            self.draft.after(restart, move_leader);
            self.draft.register(moved, move_leader);
        }
        self.draft
            .guard_as(restart, MemberChange::Restart(machine.clone()));
        self.draft.serialise(restart);
    }

    /// Returns `None` for a machine that is not a Kubernetes node, such as a load balancer.
    fn drain_for_reboot(&mut self, machine: &ResourceId) -> Option<StepRef> {
        let (kind, role) = if self.index.node(machine)?.control_plane {
            (Kind::ControlPlane, "control-plane")
        } else {
            (Kind::Worker, "worker")
        };
        let target = (&machine.child(role), kind, "");
        let why = "its pods are evicted before the reboot";
        Some(self.draft.step_without_spec(Verb::Drain, target, why))
    }
}

#[cfg(test)]
mod tests;
