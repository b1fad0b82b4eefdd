//! etcd members that are no longer desired. They are removed last, after their replacements have joined, and only as
//! long as the others keep a quorum.

use super::PlanBuilder;
use super::members::{NO_QUORUM, NOT_HEALTHY};
use crate::plan::draft::{Milestone, StepRef};
use quorate_manifest::manifest::Role;
use quorate_manifest::quorum::quorum;
use quorate_model::call::{ClusterView, MemberView, Verb};
use quorate_model::resource::{Kind, ResourceId};

impl<'a> PlanBuilder<'a> {
    /// Members that this plan does not remove as dead.
    pub(super) fn remaining_members(&self) -> impl Iterator<Item = &'a MemberView> {
        let members = self.cluster().map_or(&[][..], |view| &view.members);
        members.iter().filter(|member| {
            let removed = Milestone::MemberRemoved(member.machine.clone());
            self.draft.step_reaching(&removed).is_none()
        })
    }

    /// The remaining members that are not desired. Unhealthy ones come first, because removing them helps the quorum.
    pub(super) fn surplus_members(&self) -> Vec<&'a MemberView> {
        let is_surplus =
            |member: &&MemberView| self.desired.get(&member.machine.child("etcd")).is_none();
        let mut surplus: Vec<_> = self.remaining_members().filter(is_surplus).collect();
        surplus.sort_by_key(|member| member.healthy);
        surplus
    }

    /// The number of desired members that will not be voters after this plan.
    fn missing_members(&self, voters: &[&MemberView]) -> usize {
        let can_join = self.stuck_learner().is_none() && self.version_refusal.is_none();
        let is_learner = |id: &ResourceId| {
            self.remaining_members()
                .any(|it| it.learner && it.machine == *id)
        };
        let desired = self
            .desired
            .topology
            .with_role(Role::ControlPlane)
            .map(|node| &node.id);
        let new = desired.filter(|id| voters.iter().all(|voter| voter.machine != **id));
        new.filter(|id| self.is_blocked(id) || !(can_join || is_learner(id)))
            .count()
    }

    /// Finds the surplus members that have to stay: one for each new member that cannot join now, and those that are
    /// needed for a healthy quorum. New members do not count as healthy here, because etcd may accept no new member
    /// while a voter is down.
    pub(super) fn find_needed_members(&mut self) {
        let voters: Vec<_> = self
            .remaining_members()
            .filter(|member| !member.learner)
            .collect();
        let mut surplus = self.surplus_members();
        surplus.retain(|member| !member.learner);
        let mut count = voters.len() as u32;
        let mut unhealthy = voters.iter().filter(|member| !member.healthy).count() as u32;
        let removable = surplus.len().saturating_sub(self.missing_members(&voters));
        let last = surplus.len().saturating_sub(1);
        for (at, member) in surplus.into_iter().enumerate() {
            let why = if !member.healthy && removable > 0 {
                unhealthy -= 1;
                None
            } else if at >= removable {
                Some("will be removed once its replacement can join etcd")
            } else if let Some(why) = self.needs_old_api_server().filter(|_| at == last) {
                Some(why)
            } else {
                let breaks_quorum = unhealthy > 0 && count - 1 - unhealthy < quorum(count - 1);
                breaks_quorum.then_some(
                    "will be removed once the other etcd members have a quorum without it",
                )
            };
            match why {
                Some(why) => self.needed_members.extend([(&member.machine, why)]),
                None => count -= 1,
            }
        }
    }

    /// Removes the unhealthy surplus voters, because etcd may accept no learner while they are members. This waits
    /// until the new member's machine is ready, so that the cluster is smaller for only seconds.
    pub(super) fn remove_unhealthy_voters(&mut self, new_member: &ResourceId) {
        for member in self.surplus_members() {
            let is_needed = self.needed_members.contains_key(&member.machine);
            if !member.healthy && !member.leader && !is_needed {
                let remove = self.remove_member(&member.machine, NOT_HEALTHY);
                self.after_deps(remove, new_member);
            }
        }
    }

    /// Why one of the old control plane nodes has to stay: some node may know no other API server.
    fn needs_old_api_server(&self) -> Option<&'static str> {
        let can_join = self.stuck_learner().is_none() && self.version_refusal.is_none();
        let will_serve = |id: &ResourceId| {
            let installed = self.installed(self.condition(id), id, Kind::ControlPlane);
            self.serves_api(id) || (can_join && !self.is_blocked(id) && installed.is_none())
        };
        let mut desired = self.desired.topology.with_role(Role::ControlPlane);
        if !desired.any(|node| will_serve(&node.id)) {
            return Some("will be removed once another control plane node has an API server");
        }
        let mut workers = self
            .cluster()?
            .nodes
            .iter()
            .filter(|it| it.ready && !it.control_plane);
        let is_unreachable = |id| !self.observed.responds(id) && !self.observed.is_off(id);
        let why = "will be removed once every Ready worker node is reachable, so that its API proxy \
             gets the new API servers";
        workers
            .any(|node| is_unreachable(&node.machine))
            .then_some(why)
    }

    pub(super) fn serves_api(&self, machine: &ResourceId) -> bool {
        let mut servers = self
            .cluster()
            .into_iter()
            .flat_map(ClusterView::api_servers);
        servers.any(|server| server == machine) && !self.observed.is_off(machine)
    }

    /// Removes surplus members once new ones have joined and traffic is rerouted. Leadership is moved away first.
    pub(super) fn remove_surplus_members(&mut self, joined: &[StepRef], rerouted: &[StepRef]) {
        let keeps_api_server = self.remaining_members().any(|member| {
            let machine = &member.machine;
            let is_desired = self.desired.get(&machine.child("etcd")).is_some();
            (is_desired || self.needed_members.contains_key(machine)) && self.serves_api(machine)
        });
        for member in self.surplus_members() {
            let (machine, id) = (&member.machine, member.machine.child("etcd"));
            if !self.has_quorum() {
                self.draft.block(&id, NO_QUORUM);
                continue;
            }
            if let Some(why) = self.needed_members.get(machine) {
                self.draft.block(&id, *why);
                continue;
            }
            let target = (&id, Kind::EtcdMember, "");
            let why = "its etcd member will be removed";
            let move_leader = self.draft.step_without_spec(Verb::MoveLeader, target, why);
            for step in joined {
                self.draft.after(move_leader, *step);
            }
            for step in rerouted {
                // A node whose proxy has only the old API servers would lose them all.
                if !keeps_api_server && self.draft.get(*step).kind == Kind::ApiProxy {
                    self.draft.after(move_leader, *step)
                } else {
                    self.draft.after_end(move_leader, *step)
                }
            }
            self.draft.serialise(move_leader);
            let remove = self.remove_member(machine, "not in the manifest");
            self.draft.after(remove, move_leader);
        }
    }
}
