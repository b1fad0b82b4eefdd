//! etcd's membership: dead members are removed first, and new ones are added one at a time.
//!
//! Removing a dead member before adding its replacement is never worse than the opposite order. With 2 of 3 voters
//! healthy, the guard allows nothing else. With 4 of 5 healthy, both orders tolerate one failure, but etcd up to 3.5.29
//! refuses to add a member until the dead one is removed. A member that is merely unreachable is not dead: it may
//! return, and the quorum may need it after another loss.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{Milestone, StepRef};
use crate::plan::reasons::Deviation;
use quorate_manifest::manifest::Role;
use quorate_model::call::{ErrorClass, MemberView, Verb};
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::timing::EtcdTiming;
use std::sync::Arc;

/// Why members can neither join nor be removed.
pub(super) const NO_QUORUM: &str = "etcd has no quorum to change its members";

/// Why a surplus member is removed before the others.
pub(super) const NOT_HEALTHY: &str = "not in the manifest, and not healthy";

/// The steps of `plan_control_planes` that later rules depend on.
#[derive(Default)]
pub(super) struct ControlPlaneSteps {
    /// The steps by which control plane nodes join. Surplus members are removed after them.
    pub(super) joined: Vec<StepRef>,
    /// The last update of a control plane node. These nodes are updated one at a time, and before new members and
    /// workers, because a node may not be newer than the API servers.
    pub(super) last_update: Option<StepRef>,
}

impl<'a> PlanBuilder<'a> {
    /// Removes members whose machine is lost or does not exist. Also removes learners that are not desired, because
    /// etcd accepts only one learner at a time.
    pub(super) fn remove_dead_members(&mut self) {
        let Some(cluster) = self.cluster().filter(|_| self.has_quorum()) else {
            return;
        };
        for member in &cluster.members {
            let machine = &member.machine;
            let why = match self.conditions.get(machine) {
                Some(MachineCondition::Lost(reason)) => format!("its machine is lost: {reason}"),
                Some(MachineCondition::Missing) => "its machine does not exist".to_owned(),
                Some(MachineCondition::Reachable)
                    if self.has_lost_its_data(member) && !member.leader =>
                {
                    "its machine was replaced".to_owned()
                }
                None if member.learner => "not in the manifest, and not a voting member".to_owned(),
                // An unhealthy leader is removed like a healthy member, after the next election.
                None if !member.healthy && !member.leader && !self.may_save_quorum(member) => {
                    NOT_HEALTHY.to_owned()
                }
                Some(
                    MachineCondition::Reachable
                    | MachineCondition::Unprepared
                    | MachineCondition::Stopped
                    | MachineCondition::Unreachable
                    | MachineCondition::Blocked(_),
                )
                | None => continue,
            };
            self.remove_member(machine, &why);
        }
    }

    /// Whether an unhealthy voter may return, and would then let the cluster survive a loss that it otherwise would
    /// not. With an even number of voters, a removal lowers the quorum and so costs nothing.
    fn may_save_quorum(&self, member: &MemberView) -> bool {
        let machine = &member.machine;
        let is_gone = self.observed.is_off(machine) && !self.index.is_listed(machine);
        let is_dead = is_gone || self.observed.history.lost.contains(machine);
        let voters = self.remaining_members().filter(|it| !it.learner).count();
        self.observed.responds(machine) || (!is_dead && voters % 2 == 1)
    }

    /// Whether a member's machine responds but has no control plane components. That happens if it was recreated while
    /// the cluster was unreachable, so that the member could not be removed first.
    fn has_lost_its_data(&self, member: &MemberView) -> bool {
        let is_missing = |kind| self.observed.installed(&member.machine, kind).is_none();
        let is_dead = member.started && !member.healthy;
        let is_reachable = self.observed.responds(&member.machine);
        is_dead && is_reachable && is_missing(Kind::EtcdMember) && is_missing(Kind::ControlPlane)
    }

    pub(super) fn remove_member(&mut self, machine: &ResourceId, why: &str) -> StepRef {
        let target = (&machine.child("etcd"), Kind::EtcdMember, "");
        let remove = self
            .draft
            .step_without_spec(Verb::RemoveMember, target, why);
        self.draft.serialise(remove);
        self.draft
            .register(Milestone::MemberRemoved(machine.clone()), remove);
        remove
    }

    /// Runs `kubeadm init` on one control plane node, unless the cluster exists or may exist.
    pub(super) fn initialise_cluster(&mut self) -> Option<StepRef> {
        if self.observed.cluster.is_some() || self.observed.history.initialised {
            if self.cluster().is_none() {
                let id = self.desired.topology.id("etcd");
                let mut why = "the cluster was initialized, but is unreachable".to_owned();
                // Waiting does not help here, so the user has to see the cause.
                if let Some(Err(error)) = &self.observed.cluster
                    && error.class == ErrorClass::Auth
                {
                    why = format!("{why}: {}", error.detail);
                }
                self.draft.block(&id, why);
            }
            return None;
        }
        let machine = self.first_control_plane()?;
        let id = machine.child("etcd");
        let timing = EtcdTiming::of(&self.desired.topology.manifest);
        let mut why = "no cluster exists yet".to_owned();
        if !timing.is_default() {
            why.push_str(&format!("; etcd gets {}", timing.reason()));
        }
        let init = self.draft.step(Verb::Init, self.desired(&id), &why);
        self.after_deps(init, &id);
        self.draft.serialise(init);
        self.install(&machine.child("control-plane"), Some(init));
        Some(init)
    }

    /// The machine for `kubeadm init`: the one on which an earlier run started it, or else the one that will be ready
    /// first. A provider that fails to deliver a machine must not delay the others.
    fn first_control_plane(&self) -> Option<ResourceId> {
        let topology = &self.desired.topology;
        let rank = |id: &ResourceId| match self.condition(id) {
            MachineCondition::Reachable => Some(0),
            MachineCondition::Unprepared => Some(1),
            MachineCondition::Missing | MachineCondition::Lost(_) => Some(2),
            MachineCondition::Stopped
            | MachineCondition::Unreachable
            | MachineCondition::Blocked(_) => None,
        };
        let attempted = self.observed.history.first_control_plane.as_ref();
        if let Some(attempted) = attempted.filter(|id| topology.node(id).is_some()) {
            // While that machine is unreachable, it may still be initialising a cluster.
            return rank(attempted).map(|_| attempted.clone());
        }
        let ids = topology.with_role(Role::ControlPlane).map(|node| &node.id);
        let ranked = ids.filter_map(|id| Some((rank(id)?, id)));
        ranked.min().map(|(_, id)| id.clone())
    }

    /// Updates the control plane nodes that have joined, and adds the missing ones, one at a time.
    pub(super) fn plan_control_planes(&mut self, init: Option<StepRef>) -> ControlPlaneSteps {
        let mut steps = ControlPlaneSteps::default();
        if !self.cluster_usable(init) {
            return steps;
        }
        let members = self.cluster().map_or(&[][..], |view| &view.members);
        let blocked_learner = self.stuck_learner();
        let member_of = |id: &ResourceId| members.iter().find(|member| member.machine == *id);
        // A learner from an earlier run comes first, because etcd accepts only one. Then existing members are updated,
        // before new ones join with the new version. Among the new ones, existing machines come first.
        let topology = Arc::clone(&self.desired.topology);
        let mut nodes: Vec<_> = topology.with_role(Role::ControlPlane).collect();
        nodes.sort_by_key(|node| match member_of(&node.id) {
            Some(member) if member.learner => 0,
            Some(_) => 1,
            None if *self.condition(&node.id) == MachineCondition::Reachable => 2,
            None => 3,
        });
        for node in nodes {
            let removed = Milestone::MemberRemoved(node.id.clone());
            let member =
                member_of(&node.id).filter(|_| self.draft.step_reaching(&removed).is_none());
            let initialises =
                init.is_some_and(|init| self.draft.get(init).resource.machine() == node.id);
            if self.is_blocked(&node.id) || initialises {
                continue;
            }
            if let (Some(blocked_learner), None) = (blocked_learner, member) {
                let why = format!(
                    "{} is an etcd learner and is unreachable",
                    blocked_learner.machine
                );
                self.draft.block(&node.id.child("etcd"), why);
                continue;
            }
            let has_joined = member.is_some_and(|member| member.started && !member.learner);
            if !has_joined && !self.has_quorum() {
                self.draft.block(&node.id.child("etcd"), NO_QUORUM);
                continue;
            }
            self.plan_control_plane(&node.id, member, init, &mut steps);
        }
        steps
    }

    /// A learner whose machine is blocked. No other member can join while it is a learner.
    pub(super) fn stuck_learner(&self) -> Option<&'a MemberView> {
        let mut members = self.cluster()?.members.iter();
        members.find(|member| member.learner && self.is_blocked(&member.machine))
    }

    pub(super) fn is_blocked(&self, machine: &ResourceId) -> bool {
        self.condition(machine).is_blocked()
    }

    /// Updates one control plane node, or joins it: first as a learner, then as a voter, then with its API server.
    /// Steps that an earlier run has completed are omitted.
    fn plan_control_plane(
        &mut self,
        machine: &ResourceId,
        member: Option<&MemberView>,
        init: Option<StepRef>,
        steps: &mut ControlPlaneSteps,
    ) {
        let id = machine.child("etcd");
        let resource = self.desired(&id);
        let removed = self
            .draft
            .step_reaching(&Milestone::MemberRemoved(machine.clone()));
        let started = member.is_some_and(|member| member.started);
        let voter = member.is_some_and(|member| !member.learner);
        if member.is_some_and(|member| self.has_lost_its_data(member)) {
            // Install nothing yet: with an API server, the machine would look like a node whose etcd member may return.
            return self.draft.block(
                &id,
                "its machine was replaced, and its old etcd member cannot be removed yet",
            );
        }
        if voter && started {
            return self.update_control_plane(machine, steps);
        }
        let mut join = None;
        if !started {
            // A join sets the pool's taints even on a node that still runs pods, so a blocked taint blocks the join.
            let is_ready = self.index.node(machine).is_some_and(|node| node.ready);
            let taint = self.reason_not_to_taint(machine).filter(|_| is_ready);
            if let Some(refusal) = self.version_refusal.clone().or(taint) {
                return self.draft.block(&id, refusal);
            }
            self.remove_unhealthy_voters(&id);
            let add = self
                .draft
                .correction(Verb::AddLearner, resource, Deviation::Absent(None));
            self.after_deps(add, &id);
            for earlier in [init, steps.last_update, removed].into_iter().flatten() {
                self.draft.after(add, earlier);
            }
            self.draft.serialise(add);
            join = Some(add);
        }
        let mut last = join;
        if !voter {
            let why = "the learner becomes a voting member";
            let promote = self.draft.step(Verb::Promote, resource, why);
            if let Some(add) = last {
                self.draft.after(promote, add);
            }
            self.draft.serialise(promote);
            steps.joined.push(promote);
            last = Some(promote);
        }
        self.finish_join(machine, join, last, steps);
    }
}
