//! Removing machines: traffic is routed elsewhere, data and pods move, the etcd member is removed, and the machine is
//! deleted last.

use super::PlanBuilder;
use crate::data_guard::Disruption;
use crate::plan::draft::{Milestone, StepEdge, StepRef};
use quorate_manifest::time::Span;
use quorate_model::call::{MachineState, Verb};
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, ResourceId};

const NOT_IN_MANIFEST: &str = "not in the manifest";

/// After this time the clients of a removed API server use another one: client-go pings an idle connection after 30 s,
/// and waits 15 s for the response. Leader elections of controllers take less.
const CLIENT_RECONNECT_TIME: Span = Span::from_secs(45);

#[derive(Debug, Clone, PartialEq, Eq)]
enum RemovalMethod {
    /// The named provider deletes the machine.
    Delete(String),
    /// The machine is a static host: what Quorate installed is removed, and the host stays.
    Reset,
}

/// The steps that finish before any machine is removed.
struct EarlierSteps {
    /// The steps that route traffic away from old machines.
    rerouted: Vec<StepRef>,
    /// The joins of new nodes, which take the pods.
    joins: Vec<StepRef>,
    /// The steps that remove API servers, and that no switchover waits for yet.
    api_removals: Vec<StepRef>,
}

impl PlanBuilder<'_> {
    /// Removes machines that are no longer desired. None is removed before the `rerouted` steps, which route traffic
    /// away from it, have finished.
    pub(super) fn remove_machines(&mut self, rerouted: Vec<StepRef>) {
        let joins = self.draft.joins();
        let steps = self.draft.steps();
        let api_removals = steps.filter(|(_, step)| step.verb == Verb::RemoveMember);
        let mut earlier = EarlierSteps {
            rerouted,
            joins,
            api_removals: api_removals.map(|(at, _)| at).collect(),
        };
        for (method, machine) in self.undesired_machines() {
            if let Some(why) = self.data.reason_to_keep(&machine) {
                self.draft.block(&machine, why.clone());
                self.start_if_stopped(&method, &machine);
            } else if let Some(why) = self.reason_to_keep(&method, &machine) {
                self.draft.block(&machine, why);
            } else {
                self.remove_machine(&method, &machine, &mut earlier);
            }
        }
        for (machine, why) in std::mem::take(&mut self.moves.blocked) {
            self.draft.block(&machine, why);
        }
    }

    /// All machines that are no longer desired. Those that `mayLose` lists come first, so that no replica is moved to
    /// one of them.
    fn undesired_machines(&self) -> Vec<(RemovalMethod, ResourceId)> {
        let deleted = self.machines_to_delete().into_iter();
        let deleted = deleted.map(|(provider, id)| (RemovalMethod::Delete(provider), id));
        let reset = self.hosts_to_reset();
        let reset = reset.map(|id| (RemovalMethod::Reset, id.clone()));
        let mut machines: Vec<_> = deleted.chain(reset).collect();
        machines.sort_by_cached_key(|(_, it)| (!self.may_lose_all(it), self.removal_rank(it)));
        machines
    }

    /// The undesired machines that can be removed now, without regard to their data.
    pub(super) fn removable_machines(&self) -> Vec<ResourceId> {
        let mut machines = self.undesired_machines();
        machines.retain(|(method, machine)| self.reason_to_keep(method, machine).is_none());
        machines.into_iter().map(|(_, machine)| machine).collect()
    }

    /// Starts a stopped machine whose data is needed, because only then can the data be moved or saved.
    fn start_if_stopped(&mut self, method: &RemovalMethod, machine: &ResourceId) {
        if let RemovalMethod::Delete(provider) = method
            && let ProviderView::Listed(listed) = self.index.provider_view(provider, machine)
            && listed.state == MachineState::Stopped
        {
            self.start_machine(
                machine,
                provider,
                "the machine is powered off, and its data is needed",
            );
        }
    }

    /// Machines that providers list and that are not desired, each with its provider.
    pub(super) fn machines_to_delete(&self) -> Vec<(String, ResourceId)> {
        let listed = self.observed.listed();
        let undesired = listed.filter(|(_, listed)| {
            listed.kind == Kind::Machine && self.desired.get(&listed.id).is_none()
        });
        undesired
            .map(|(provider, machine)| (provider.to_owned(), machine.id.clone()))
            .collect()
    }

    /// Static hosts that were prepared and are no longer desired.
    pub(super) fn hosts_to_reset(&self) -> impl Iterator<Item = &ResourceId> {
        let history = &self.observed.history;
        let hosts = history.prepared.difference(&history.created);
        hosts.filter(move |id| self.desired.get(id).is_none() && !self.index.is_listed(id))
    }

    pub(super) fn removes_a_machine(&self) -> bool {
        let mut removable = self.removable_machines().into_iter();
        removable.any(|machine| self.data.reason_to_keep(&machine).is_none())
    }

    /// Why a machine that is not desired cannot be removed yet.
    fn reason_to_keep(&self, method: &RemovalMethod, machine: &ResourceId) -> Option<&'static str> {
        let is_reset = *method == RemovalMethod::Reset;
        if is_reset && self.renumbered.contains(machine) {
            Some("cannot be reset, because another host in the manifest has its address")
        } else if is_reset && !self.observed.responds(machine) {
            Some(
                "will be reset once it is reachable; if the host is permanently lost, run \
                 `quorate forget`",
            )
        } else {
            let needed = self.needed_members.get(machine).copied();
            let why = self.kept_for_cluster(machine).or(needed);
            let why = why.or_else(|| self.kept_for_dns(machine));
            let why = why.or_else(|| {
                let waits = "is kept until its replacement machine can be prepared";
                self.is_successor_blocked(machine).then_some(waits)
            });
            why.or_else(|| self.reason_to_await_capacity(machine))
        }
    }

    /// Why the state of the cluster prevents a machine's removal now.
    pub(super) fn kept_for_cluster(&self, machine: &ResourceId) -> Option<&'static str> {
        match self.cluster() {
            None if self.observed.cluster.is_some() => {
                Some("will be removed once the cluster is reachable")
            }
            Some(view) if !self.has_quorum() => {
                let mut members = view.members.iter();
                let is_member = members.any(|member| member.machine == *machine);
                is_member.then_some("will be removed once etcd has a quorum")
            }
            None | Some(_) => None,
        }
    }

    fn remove_machine(
        &mut self,
        method: &RemovalMethod,
        machine: &ResourceId,
        earlier: &mut EarlierSteps,
    ) {
        let why = "traffic is no longer sent to the old machines";
        self.draft
            .gather(&mut earlier.rerouted, StepEdge::Settled, why);
        let removed = Milestone::MemberRemoved(machine.clone());
        let mut deps = self.successor_steps(machine);
        let member_removed = self.draft.step_reaching(&removed);
        deps.extend(member_removed);
        deps.extend(self.last_volume_move(machine));
        let mut first = None;
        for move_data in [Self::move_volumes, Self::move_replicas, Self::evacuate] {
            if let Some((start, moved)) = move_data(self, machine) {
                self.after_new_nodes(start, &deps, earlier);
                if self.draft.get(start).verb == Verb::SwitchOver {
                    self.after_api_removals(start, earlier);
                }
                first = first.or(Some(start));
                deps.push(moved);
            }
        }
        if let Some((start, node_deleted)) = self.remove_from_kubernetes(machine, &deps, earlier) {
            first = first.or(Some(start));
            deps.push(node_deleted);
        }
        deps.extend(self.remove_from_dns(machine));
        let stop = self.close_connections(method, machine, &deps, &earlier.rerouted);
        let host = machine.child("host");
        let target = match method {
            RemovalMethod::Delete(provider) => (machine, Kind::Machine, provider.as_str()),
            RemovalMethod::Reset => (&host, Kind::Host, ""),
        };
        let mut last = self
            .draft
            .step_without_spec(Verb::Delete, target, NOT_IN_MANIFEST);
        for step in deps {
            self.draft.after(last, step);
        }
        for step in earlier.rerouted.iter().chain(&stop) {
            self.draft.after_end(last, *step);
        }
        let first = first.unwrap_or(last);
        if let RemovalMethod::Delete(provider) = method {
            last = self.await_deletion(machine, provider, last);
            self.draft.register(Milestone::Gone(machine.clone()), last);
        }
        if self.must_delete_node_last(machine) {
            last = self.delete_node_last(machine, last);
        }
        let last = self.forget_storage_node(machine, &[last]).unwrap_or(last);
        self.serialize_disruption(machine, Disruption::Destroy, first, last);
        earlier.api_removals.extend(member_removed.map(|_| last));
    }

    /// Delays a database switchover until the clients of removed API servers have reconnected. Writes stop until the
    /// database operator, the instances and the controller manager have all done their part of the switchover, and each
    /// of them may be connected to a removed API server.
    fn after_api_removals(&mut self, switchover: StepRef, earlier: &mut EarlierSteps) {
        if earlier.api_removals.is_empty() {
            return;
        }
        let id = self.draft.get(switchover).resource.clone();
        let why = "the clients of a removed API server connect to another one";
        let target = (&id, Kind::StorageNode, "");
        let pause = self.draft.pause(target, why, CLIENT_RECONNECT_TIME);
        for step in earlier.api_removals.drain(..) {
            self.draft.after_end(pause, step);
        }
        self.draft.after(switchover, pause);
    }

    /// Stops a load balancer before its machine is deleted. Otherwise clients with open connections would wait for
    /// their timeouts. A static host needs no such step, because its reset stops the load balancer.
    fn close_connections(
        &mut self,
        method: &RemovalMethod,
        machine: &ResourceId,
        deps: &[StepRef],
        rerouted: &[StepRef],
    ) -> Option<StepRef> {
        let installed = self.observed.installed(machine, Kind::LoadBalancer);
        installed.filter(|_| *method != RemovalMethod::Reset)?;
        let target = (&machine.child("balancer"), Kind::LoadBalancer, "");
        let why = "its remaining clients need time to notice the removal";
        let stop = self.draft.step_without_spec(Verb::Delete, target, why);
        for step in deps {
            self.draft.after(stop, *step);
        }
        for step in rerouted {
            self.draft.after_end(stop, *step);
        }
        Some(stop)
    }

    /// Makes a step that moves pods or data away wait for the steps in `before`, and for new nodes to join.
    fn after_new_nodes(&mut self, step: StepRef, before: &[StepRef], earlier: &mut EarlierSteps) {
        for before in before {
            self.draft.after(step, *before);
        }
        let why = "all new nodes have joined or failed";
        self.draft
            .gather(&mut earlier.joins, StepEdge::Settled, why);
        for before in earlier.joins.iter().chain(&earlier.rerouted) {
            self.draft.after_end(step, *before);
        }
    }

    /// Drains a machine and deletes its Node object, after the steps in `deps`. The Node is not deleted here if it must
    /// be deleted after its machine. Returns the first and the last step. Any running node is drained, because control
    /// plane nodes have pods too, such as a network plugin's controllers. A drain needs only the API, so it works
    /// without SSH.
    fn remove_from_kubernetes(
        &mut self,
        machine: &ResourceId,
        deps: &[StepRef],
        earlier: &mut EarlierSteps,
    ) -> Option<(StepRef, StepRef)> {
        let delete = (!self.must_delete_node_last(machine))
            .then(|| self.delete_node(machine, NOT_IN_MANIFEST))
            .flatten();
        if let Some(delete) = delete {
            for step in deps {
                self.draft.after(delete, *step);
            }
        }
        let is_ready = self.index.node(machine).is_some_and(|node| node.ready)
            && !self.observed.is_off(machine);
        if !is_ready && !self.observed.responds(machine) {
            return delete.zip(delete);
        }
        let drain = self.node_step(Verb::Drain, machine, "its pods are evicted first")?;
        self.after_new_nodes(drain, deps, earlier);
        if self.index.node(machine).is_some_and(|node| node.pods > 0) {
            self.after_new_capacity(drain);
            // A pod that its PodDisruptionBudget keeps on one node must not block the drains of all other nodes.
            self.limit_unavailable((drain, drain), StepEdge::Settled);
        }
        let last = delete.unwrap_or(drain);
        self.draft.after(last, drain);
        Some((drain, last))
    }
}
