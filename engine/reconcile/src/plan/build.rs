//! The planner: makes the steps that lead from the observed state to the desired state.
//!
//! [`plan`] is a list of rules. Each rule adds its steps to the draft, and is passed whatever it needs from earlier
//! rules. The planner is pure: it depends neither on the time nor on how steps are executed.

mod addons;
mod agent_updates;
mod backends;
mod ca_rotation;
mod canary;
mod certificates;
mod cluster_services;
mod data;
mod databases;
mod drains;
mod failover;
mod host_firewalls;
mod host_settings;
mod kubelets;
mod maintenance;
mod members;
mod mesh;
mod networks;
mod nodes;
mod ports_in_use;
mod records;
mod removals;
mod settings;
mod successors;
mod surplus_members;
mod taints;
mod upgrade;
mod volume_moves;
mod writers;

pub(crate) use upgrade::{same_version, upgrade_refusal};

use super::Plan;
use super::condition::{MachineCondition, conditions};
use super::data_effects;
use super::draft::{PlanDraft, StepRef};
use super::index::ObservationIndex;
use super::lost_volumes::lost_volumes;
use super::reasons::BlockReason;
use crate::data_guard::DataGuard;
use crate::quorum::{FailureTolerance, MemberChange};
use backends::Rerouting;
use data::DataPlan;
use drains::DrainSchedule;
use ports_in_use::PortsInUse;
use quorate_model::call::{BudgetCause, ClusterView, MemberView, ReplicaState, Verb};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Resource, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use taints::TaintPlan;
use volume_moves::MovePlan;

/// Makes the plan from the observed state to the desired one.
#[must_use]
pub fn plan(desired: &Desired, observed: &Observation) -> Plan {
    let mut build = PlanBuilder::new(desired, observed);
    build.block_unreachable();

    // Dead members are removed first: etcd may refuse new members until then, and a lost machine is recreated only
    // after its member is removed.
    build.plan_networks();
    build.remove_dead_members();
    build.find_needed_machines();
    build.resume_volume_moves();
    build.free_volumes();
    build.plan_machines();
    build.reconcile_storage_nodes();
    build.delete_orphaned_nodes();
    build.plan_links();

    // Traffic is routed to new machines first, and away from old machines once the new ones work.
    let mut rerouting = Rerouting::default();
    build.plan_api_proxies(&mut rerouting);

    // One control plane node initialises the cluster, the others join it, and worker nodes follow.
    let init = build.initialise_cluster();
    let control_planes = build.plan_control_planes(init);
    build.renew_certificates(control_planes.last_update);
    build.plan_workers(init, control_planes.last_update);

    build.plan_load_balancers(&mut rerouting);
    build.plan_failover_agents(init);
    build.plan_dns_records();
    build.drop_old_backends(&mut rerouting, &control_planes.joined);
    build.remove_old_records();
    build.update_old_balancers(&mut rerouting);
    build.plan_storage(init);
    build.plan_cluster_dns();
    build.plan_standbys();

    // A machine is removed last: after its replacement is ready, its data and pods have moved, and it no longer gets
    // traffic.
    build.remove_surplus_members(&control_planes.joined, &rerouting.updates);
    build.remove_machines(rerouting.updates);
    build.remove_unused_networks();
    build.roll_host_settings();
    build.close_ports();

    // Moves of Ceph monitors, CA rotations, reboots and agent updates happen only when there is nothing else to do.
    build.spread_monitors();
    build.rotate_cas();
    build.maintain_machines();
    build.switch_primaries_away();
    build.complete_nodes();
    build.update_agents();
    build.start_with_canaries();

    // No other rule sees the steps of add-ons, so a failing add-on blocks nothing else.
    build.plan_addons(init);
    build.finish()
}

/// The state that all rules share: the desired and the observed state, and the steps so far.
struct PlanBuilder<'a> {
    desired: &'a Desired,
    observed: &'a Observation,
    index: ObservationIndex<'a>,
    conditions: BTreeMap<ResourceId, MachineCondition>,
    /// The new machine for each old one that this plan replaces.
    successors: BTreeMap<ResourceId, ResourceId>,
    /// Static hosts that the manifest now lists under a different machine ID.
    renumbered: BTreeSet<&'a ResourceId>,
    /// Machines that are no longer desired, but whose etcd members must stay for now, each with the reason.
    needed_members: BTreeMap<&'a ResourceId, &'static str>,
    /// Why Kubernetes may not move to the desired version. If set, no Kubernetes component is installed or updated.
    version_refusal: Option<BlockReason>,
    /// Firewalls and peers that keep ports open until the end of the plan.
    ports_in_use: BTreeMap<ResourceId, PortsInUse>,
    data: DataPlan<'a>,
    moves: MovePlan,
    drains: DrainSchedule,
    taints: TaintPlan,
    draft: PlanDraft,
}

impl<'a> PlanBuilder<'a> {
    fn new(desired: &'a Desired, observed: &'a Observation) -> Self {
        let index = ObservationIndex::of(observed);
        let nodes = desired.topology.nodes.iter();
        let renumbered =
            nodes.filter_map(|node| index.hosts.other_at(&node.id, node.existing.as_deref()?));
        let kubernetes = desired.topology.manifest.spec.kubernetes.as_ref();
        let version_refusal = kubernetes.zip(observed.cluster());
        let data_guard = DataGuard::observed(observed);
        let mut build = Self {
            desired,
            observed,
            conditions: conditions(desired, observed, &index, data_guard.as_ref()),
            data: DataPlan::new(data_guard),
            moves: MovePlan::default(),
            drains: DrainSchedule::default(),
            taints: TaintPlan::default(),
            successors: BTreeMap::new(),
            renumbered: renumbered.collect(),
            needed_members: BTreeMap::new(),
            ports_in_use: BTreeMap::new(),
            index,
            version_refusal: version_refusal
                .and_then(|(settings, cluster)| upgrade_refusal(cluster, &settings.version))
                .map(BlockReason::from),
            draft: PlanDraft::default(),
        };
        build.version_refusal =
            (build.version_refusal.take()).or_else(|| build.undrainable_control_plane());
        build.block_new_nodes();
        build.successors = build.find_successors();
        build.count_workers();
        build.find_new_taints();
        build
    }

    /// Blocks the machines whose state is uncertain, each with the reason.
    fn block_unreachable(&mut self) {
        for (machine, condition) in &self.conditions {
            if let MachineCondition::Blocked(reason) = condition {
                self.draft.block(machine, reason.clone());
            }
        }
    }

    /// Finds the old machines that must stay. The replacements of those machines are not created, which can force
    /// further old machines to stay, so the search repeats.
    fn find_needed_machines(&mut self) {
        loop {
            self.find_needed_members();
            self.find_needed_replicas();
            if !self.block_unusable_successors() {
                return;
            }
            self.drains = DrainSchedule::default();
            self.count_workers();
        }
    }

    fn finish(self) -> Plan {
        let members = self.cluster().map_or(&[][..], |view| &view.members);
        let tolerance = (!members.is_empty()).then(|| FailureTolerance::of(members));
        let mut plan = self.draft.finish(tolerance);
        plan.volume_moves = self.moves.moves;
        plan.kept = addons::left_in_cluster(self.desired, self.observed);
        plan.lost_volumes = lost_volumes(self.observed);
        plan.warnings = super::warnings::collect(&plan, self.desired, self.observed);
        predict_tolerance(&mut plan, members);
        data_effects::predict(&mut plan, self.desired, self.observed, &self.index);
        let drains = plan.steps.iter_mut();
        for drain in drains.filter(|step| step.verb == Verb::Drain) {
            if let Some(node) = self.index.node(&drain.resource.machine()) {
                drain.budgets.clone_from(&node.budgets);
                // This drain follows a switchover, so the primary's budget does not block it.
                let data_guard = self.data.guard.iter();
                let mut replicas = data_guard.flat_map(|it| it.replicas_on(&node.machine));
                if replicas.any(|it| it.state == ReplicaState::Primary) {
                    drain.budgets.retain(|it| it.cause != BudgetCause::Primary);
                }
            }
        }
        plan
    }

    fn condition(&self, machine: &ResourceId) -> &MachineCondition {
        self.conditions
            .get(machine)
            .unwrap_or(&MachineCondition::Reachable)
    }

    fn desired(&self, id: &ResourceId) -> &'a Arc<Resource> {
        self.desired
            .get(id)
            .unwrap_or_else(|| panic!("{id} is not in the desired graph"))
    }

    fn with_fingerprint(&self, id: &ResourceId) -> (&'a Arc<Resource>, u64) {
        self.desired
            .with_fingerprint(id)
            .unwrap_or_else(|| panic!("{id} is not in the desired graph"))
    }

    /// The cluster, if it exists and responds.
    fn cluster(&self) -> Option<&'a ClusterView> {
        self.observed.cluster()
    }

    /// Whether etcd has a healthy quorum, which a membership change requires. Also true if no member was observed.
    fn has_quorum(&self) -> bool {
        let members = self.cluster().map_or(&[][..], |view| &view.members);
        members.is_empty() || FailureTolerance::of(members).spare_voters() >= 0
    }

    /// Whether nodes can join: the cluster responds, or this plan initialises it.
    fn cluster_usable(&self, init: Option<StepRef>) -> bool {
        self.cluster().is_some() || init.is_some()
    }

    /// Makes a step depend on the steps that create the resource's dependencies.
    fn after_deps(&mut self, step: StepRef, id: &ResourceId) {
        for dependency in self.desired.dependencies(id) {
            self.after_creation(step, dependency);
        }
    }

    /// The step that creates a resource. Unlike `PlanDraft::creating_step`, this ignores updates.
    fn create_step(&self, id: &ResourceId) -> Option<StepRef> {
        let step = self.draft.creating_step(id);
        step.filter(|step| self.draft.get(*step).verb == Verb::Create)
    }

    /// Makes a step depend on the creation of a resource, if this plan creates it.
    fn after_creation(&mut self, later: StepRef, id: &ResourceId) {
        if let Some(creation) = self.draft.creating_step(id) {
            self.draft.after(later, creation);
        }
    }
}

/// Annotates each membership change with the failure tolerance that it leaves.
fn predict_tolerance(plan: &mut Plan, members: &[MemberView]) {
    let mut voters: BTreeMap<ResourceId, bool> = members
        .iter()
        .filter(|member| !member.learner)
        .map(|member| (member.machine.clone(), member.healthy))
        .collect();
    for step in &mut plan.steps {
        match &step.change {
            None if step.verb == Verb::Init => {
                voters.insert(step.resource.machine(), true);
            }
            None => continue,
            Some(MemberChange::Promote(machine)) => {
                voters.insert(machine.clone(), true);
            }
            Some(MemberChange::Remove(machine)) => {
                voters.remove(machine);
            }
            Some(
                MemberChange::AddLearner(_)
                | MemberChange::MoveLeader(_)
                | MemberChange::Restart(_),
            ) => {}
        }
        let healthy = voters.values().filter(|healthy| **healthy).count() as u32;
        step.tolerance = Some(FailureTolerance {
            voters: voters.len() as u32,
            healthy,
        });
    }
}

#[cfg(test)]
mod tests;
