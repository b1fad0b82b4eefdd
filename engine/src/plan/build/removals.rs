//! Removing machines: traffic is led elsewhere, pods move, the etcd member is removed, and the
//! machine goes last.

use super::PlanBuilder;
use crate::call::Verb;
use crate::plan::draft::{Milestone, StepEdge, StepRef};
use crate::resource::{Kind, ResourceId};

const WHY: &str = "not in the manifest";

/// How a machine is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RemovalMethod<'a> {
    /// This provider deletes it.
    Delete(&'a str),
    /// It is a static host: what we installed is removed, and the host stays.
    Reset,
}

/// The steps that end before any machine is removed.
struct EarlierSteps {
    /// They lead traffic away from old machines.
    rerouted: Vec<StepRef>,
    /// By them new nodes join, which take the pods.
    joins: Vec<StepRef>,
}

impl PlanBuilder<'_> {
    /// Removes machines that are no longer desired. None goes before the `rerouted` steps have
    /// ended, which lead traffic away from it.
    pub(super) fn remove_machines(&mut self, rerouted: Vec<StepRef>) {
        let joins = self.draft.joins();
        let mut earlier = EarlierSteps { rerouted, joins };
        for (provider, machine) in self.machines_to_delete() {
            self.remove_machine(RemovalMethod::Delete(&provider), &machine, &mut earlier);
        }
        let hosts: Vec<_> = self.hosts_to_reset().cloned().collect();
        for machine in hosts {
            self.remove_machine(RemovalMethod::Reset, &machine, &mut earlier);
        }
    }

    /// Machines that providers list and that are not desired, each with its provider.
    pub(super) fn machines_to_delete(&self) -> Vec<(String, ResourceId)> {
        let listed = self.observed.listed();
        let unwanted = listed.filter(|(_, listed)| {
            listed.kind == Kind::Machine && self.desired.get(&listed.id).is_none()
        });
        unwanted
            .map(|(provider, machine)| (provider.to_owned(), machine.id.clone()))
            .collect()
    }

    /// Static hosts that were prepared and are no longer desired.
    pub(super) fn hosts_to_reset(&self) -> impl Iterator<Item = &ResourceId> {
        let history = &self.observed.history;
        let hosts = history.prepared.difference(&history.created);
        hosts.filter(move |id| self.desired.get(id).is_none() && !self.index.is_listed(id))
    }

    /// Whether this plan removes a machine.
    pub(super) fn removes_a_machine(&self) -> bool {
        let goes = |how: RemovalMethod<'_>, id: &ResourceId| self.reason_to_keep(how, id).is_none();
        let mut deleted = self.machines_to_delete().into_iter();
        deleted.any(|(provider, id)| goes(RemovalMethod::Delete(&provider), &id))
            || self
                .hosts_to_reset()
                .any(|id| goes(RemovalMethod::Reset, id))
    }

    /// Why a machine that is not desired cannot be removed yet.
    fn reason_to_keep(&self, how: RemovalMethod<'_>, machine: &ResourceId) -> Option<&'static str> {
        let reset = how == RemovalMethod::Reset;
        if reset && self.renumbered.contains(machine) {
            Some("its address is that of another host in the list, which is not reset")
        } else if reset && !self.observed.answers(machine) {
            Some("to be reset once it answers; if it never will, `quorate forget` lets it go")
        } else {
            let needed = self.needed_members.get(machine).copied();
            let kept = self.cluster_keeps(machine).or(needed);
            kept.or_else(|| self.names_keep(machine)).or_else(|| {
                let waits = "it stays until the machine that takes its place can be prepared";
                self.lacks_successor(machine).then_some(waits)
            })
        }
    }

    /// Why the cluster cannot let a machine go now.
    pub(super) fn cluster_keeps(&self, machine: &ResourceId) -> Option<&'static str> {
        match self.cluster() {
            None if self.observed.cluster.is_some() => {
                Some("to be removed once the cluster answers")
            }
            Some(view) if !self.has_quorum() => {
                let mut members = view.members.iter();
                let is_member = members.any(|member| member.machine == *machine);
                is_member.then_some("to be removed once etcd has a quorum")
            }
            None | Some(_) => None,
        }
    }

    fn remove_machine(
        &mut self,
        how: RemovalMethod<'_>,
        machine: &ResourceId,
        earlier: &mut EarlierSteps,
    ) {
        if let Some(why) = self.reason_to_keep(how, machine) {
            self.draft.hold(machine, why);
            return;
        }
        let why = "no traffic is led to old machines any more";
        self.draft
            .gather(&mut earlier.rerouted, StepEdge::Settled, why);
        let removed = Milestone::MemberRemoved(machine.clone());
        let mut before = self.successor_steps(machine);
        before.extend(self.draft.step_reaching(&removed));
        let node_deleted = self.leave_kubernetes(machine, &before, earlier);
        before.extend(node_deleted);
        before.extend(self.leave_dns(machine));
        let host = machine.child("host");
        let target = match how {
            RemovalMethod::Delete(provider) => (machine, Kind::Machine, provider),
            RemovalMethod::Reset => (&host, Kind::Host, ""),
        };
        let delete = self.draft.step_without_spec(Verb::Delete, target, WHY);
        for step in before {
            self.draft.after(delete, step);
        }
        for step in &earlier.rerouted {
            self.draft.after_end(delete, *step);
        }
        if let RemovalMethod::Delete(provider) = how {
            let gone = self.await_deletion((machine, provider), delete);
            self.draft.register(Milestone::Gone(machine.clone()), gone);
        }
    }

    /// Deletes the Node object of a machine, if it has one, after the steps in `before`. A node that
    /// still runs is drained first, once new nodes have joined: control planes have pods, too, such
    /// as those of a network plugin's controllers.
    fn leave_kubernetes(
        &mut self,
        machine: &ResourceId,
        before: &[StepRef],
        earlier: &mut EarlierSteps,
    ) -> Option<StepRef> {
        let delete = self.delete_node(machine, WHY)?;
        for step in before {
            self.draft.after(delete, *step);
        }
        if self.observed.answers(machine) {
            let node = self.draft.get(delete);
            let (id, kind) = (node.resource.clone(), node.kind);
            let why = "its pods move away first";
            let drain = self
                .draft
                .step_without_spec(Verb::Drain, (&id, kind, ""), why);
            for step in before {
                self.draft.after(drain, *step);
            }
            let why = "all new nodes have joined or failed";
            self.draft
                .gather(&mut earlier.joins, StepEdge::Settled, why);
            for step in earlier.joins.iter().chain(&earlier.rerouted) {
                self.draft.after_end(drain, *step);
            }
            self.draft.after(delete, drain);
        }
        Some(delete)
    }
}
