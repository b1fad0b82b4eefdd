//! Kubernetes upgrades and other node updates: control plane nodes one at a time, then workers in small batches. A node
//! is drained before its kubelet is upgraded, and before it gets a taint that would evict pods.
//!
//! Follows Kubernetes' version skew policy: API servers are upgraded one minor version at a time, and never downgraded.

use super::PlanBuilder;
use super::members::ControlPlaneSteps;
use crate::data_guard::Disruption;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{Milestone, StepEdge, StepRef};
use crate::plan::reasons::BlockReason;
use crate::quorum::MemberChange;
use quorate_manifest::manifest::{Role, major_minor};
use quorate_model::call::{ClusterView, Verb};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use std::collections::BTreeMap;

/// Returns why the cluster cannot be upgraded directly to the `desired` version.
pub(crate) fn upgrade_refusal(cluster: &ClusterView, desired: &str) -> Option<String> {
    let control_planes = cluster.nodes.iter().filter(|node| node.control_plane);
    let running: Vec<_> = control_planes.map(|node| node.version.as_str()).collect();
    version_skew(&running, desired)
}

fn version_skew(running: &[&str], desired: &str) -> Option<String> {
    let desired = major_minor(desired)?;
    let versions = || running.iter().filter_map(|version| major_minor(version));
    let (lowest, highest) = (versions().min()?, versions().max()?);
    let text = |(major, minor): (u32, u32)| format!("{major}.{minor}");
    if desired < highest {
        return Some(format!(
            "the control plane runs {}, and Kubernetes cannot be downgraded: set the version to \
             {} or newer",
            text(highest),
            text(highest)
        ));
    }
    let next = (lowest.0, lowest.1 + 1);
    (desired > next).then(|| {
        format!(
            "the control plane runs {}, and upgrades cannot skip a minor version: upgrade to {} \
             first",
            text(lowest),
            text(next)
        )
    })
}

impl PlanBuilder<'_> {
    /// Updates etcd and the API server of a control plane node that has joined.
    pub(super) fn update_control_plane(
        &mut self,
        machine: &ResourceId,
        steps: &mut ControlPlaneSteps,
    ) {
        if *self.condition(machine) != MachineCondition::Reachable {
            return;
        }
        for name in ["etcd", "control-plane"] {
            let id = machine.child(name);
            let (resource, fingerprint) = self.with_fingerprint(&id);
            let spec = &resource.spec;
            match self.observed.installed(machine, spec.kind()) {
                Some(installed) if installed == fingerprint && !self.is_left_drained(&id) => {}
                Some(_) => self.update_component(&id, steps),
                // An API server that has never run can be installed independently of the others.
                None if spec.kind() == Kind::ControlPlane => {
                    let step = self.install(&id, None);
                    steps.joined.extend(step);
                }
                // The member runs, although its spec is not recorded on the machine.
                None => {}
            }
        }
    }

    /// Updates etcd or the API server of one control plane node. The update may restart the etcd member, so leadership
    /// moves away first, and the quorum guard decides when it may happen.
    fn update_component(&mut self, id: &ResourceId, steps: &mut ControlPlaneSteps) {
        if !self.all_members_healthy() {
            let why = "will be updated once every etcd member has joined and is healthy";
            self.draft.block(id, why);
            return;
        }
        let machine = id.machine();
        if let Some(why) = self.refused_settings(id) {
            self.draft.block(id, why);
            return;
        }
        if let Some(why) = self
            .reason_not_to_taint(&machine)
            .filter(|_| self.is_control_plane(id))
        {
            self.draft.block(id, why);
            return;
        }
        let Some(step) = self.install(id, steps.last_update) else {
            return;
        };
        let drain = self.drain_control_plane(id, steps.last_update);
        let members = self.cluster().map_or(0, |view| view.members.len());
        let moved = Milestone::LeaderMoved(machine.clone());
        if members > 1 && self.draft.step_reaching(&moved).is_none() {
            let target = (&machine.child("etcd"), Kind::EtcdMember, "");
            let why = "its etcd member may restart";
            let move_leader = self.draft.step_without_spec(Verb::MoveLeader, target, why);
            // Leadership moves after the drain, which may take minutes.
            for earlier in [steps.last_update, drain].into_iter().flatten() {
                self.draft.after(move_leader, earlier);
            }
            self.draft.serialise(move_leader);
            self.after_host(move_leader, id);
            self.draft.after(step, move_leader);
            self.draft.register(moved, move_leader);
        }
        if let Some(drain) = drain {
            self.draft.after(step, drain);
            self.serialize_disruption(&machine, Disruption::Interrupt, drain, step);
        }
        self.draft.guard_as(step, MemberChange::Restart(machine));
        self.draft.serialise(step);
        steps.last_update = Some(step);
    }

    /// Installs the control plane after `last`, the final step of the node's `join`. A node that returns during its
    /// repair has lost its etcd member but still runs pods, so it is drained as for any other update.
    pub(super) fn finish_join(
        &mut self,
        machine: &ResourceId,
        join: Option<StepRef>,
        last: Option<StepRef>,
        steps: &mut ControlPlaneSteps,
    ) {
        let id = machine.child("control-plane");
        let installed = self.installed(self.condition(machine), machine, Kind::ControlPlane);
        let runs_pods = installed.is_some() && self.index.node(machine).is_some_and(|it| it.ready);
        if runs_pods && let Some(why) = self.reason_not_to_taint(machine) {
            return self.draft.block(&id, why);
        }
        let Some(step) = self.install(&id, last) else {
            return;
        };
        steps.joined.push(step);
        if runs_pods && let Some(drain) = self.drain_control_plane(&id, steps.last_update) {
            // The join resets the node and starts the new kubelet.
            self.draft.after(join.unwrap_or(step), drain);
            self.serialize_disruption(machine, Disruption::Interrupt, drain, step);
            steps.last_update = Some(step);
        }
    }

    /// Whether `id` is the control plane resource, which has the node's labels and taints, and not the etcd member.
    fn is_control_plane(&self, id: &ResourceId) -> bool {
        self.desired(id).spec.kind() == Kind::ControlPlane
    }

    /// Whether the update changes the minor version of a control plane node's kubelet, which may then restart pods
    /// regardless of disruption budgets. A node that is also a worker is drained for any version change, like other
    /// workers.
    fn needs_drain(&self, id: &ResourceId) -> bool {
        let machine = id.machine();
        let (ResourceSpec::ControlPlane { version, .. }, Some(node)) =
            (&self.desired(id).spec, self.index.node(&machine))
        else {
            return false;
        };
        let is_unchanged = if self.desired.get(&machine.child("worker")).is_some() {
            same_version(&node.version, version)
        } else {
            major_minor(&node.version) == major_minor(version)
        };
        !node.version.is_empty() && !is_unchanged
    }

    /// Returns why a control plane node with data cannot be drained. The upgrade then does not start at all, because no
    /// node may be newer than an API server.
    pub(super) fn undrainable_control_plane(&self) -> Option<BlockReason> {
        let nodes = self.desired.topology.with_role(Role::ControlPlane);
        let mut to_drain = nodes.filter(|node| self.needs_drain(&node.id.child("control-plane")));
        to_drain.find_map(|node| {
            let why = self.reason_not_to_drain(&node.id)?;
            Some(why.map_message(|why| {
                format!(
                    "{} cannot be drained for the upgrade: {why}; or set the version back for now",
                    node.id
                )
            }))
        })
    }

    /// Blocks new nodes if the desired version is refused: without its packages, nothing else can be installed on their
    /// machines.
    pub(super) fn block_new_nodes(&mut self) {
        let Some(refusal) = &self.version_refusal else {
            return;
        };
        for node in &self.desired.topology.nodes {
            let condition = self.condition(&node.id);
            let is_node = node.has_role(Role::ControlPlane) || node.has_role(Role::Worker);
            if is_node
                && !condition.is_blocked()
                && self.installed(condition, &node.id, Kind::Host).is_none()
            {
                let blocked = MachineCondition::Blocked(refusal.clone());
                self.conditions.insert(node.id.clone(), blocked);
            }
        }
    }

    /// Why a worker cannot be drained for its upgrade.
    pub(super) fn reason_not_to_upgrade(&self, id: &ResourceId) -> Option<BlockReason> {
        let machine = id.machine();
        let is_due =
            *self.condition(&machine) == MachineCondition::Reachable && self.changes_version(id);
        match is_due.then(|| self.reason_not_to_drain(&machine))? {
            Some(why) => {
                Some(why.map_message(|why| format!("cannot be drained for the upgrade: {why}")))
            }
            None => (self.reason_to_await_control_plane(&machine))
                .or_else(|| self.reason_to_await_capacity(&machine))
                .map(BlockReason::from),
        }
    }

    /// Returns why a worker must keep its minor version: this plan leaves a control plane node at an older one.
    fn reason_to_await_control_plane(&self, machine: &ResourceId) -> Option<&'static str> {
        let topology = &self.desired.topology;
        let desired = major_minor(&topology.manifest.spec.kubernetes.as_ref()?.version);
        let is_older = |id: &ResourceId| {
            let version = self
                .index
                .node(id)
                .and_then(|node| major_minor(&node.version));
            version.is_some() && version < desired
        };
        let is_not_updated = |id: &ResourceId| {
            self.draft
                .creating_step(&id.child("control-plane"))
                .is_none()
        };
        let mut control_planes = topology.with_role(Role::ControlPlane);
        let waits = is_older(machine)
            && control_planes.any(|it| is_older(&it.id) && is_not_updated(&it.id));
        waits.then_some(
            "will be upgraded after all control plane nodes, because a kubelet must not be \
                 newer than the control plane",
        )
    }

    /// Blocks an upgraded worker while its Node still reports the old version, so that the surge nodes stay until then.
    pub(super) fn await_version(&mut self, id: &ResourceId) {
        let settings = self.desired.topology.manifest.spec.kubernetes.as_ref();
        let has_surge = settings.is_some_and(|it| it.upgrade.max_surge > 0);
        let is_upgraded = self.version_refusal.is_none() && !self.is_blocked(&id.machine());
        if has_surge && is_upgraded && self.changes_version(id) {
            self.draft.block(
                id,
                "the node was upgraded, but does not report the new version yet",
            );
        }
    }

    /// Drains a control plane node if its update requires it. The update uncordons the node.
    fn drain_control_plane(
        &mut self,
        id: &ResourceId,
        last_update: Option<StepRef>,
    ) -> Option<StepRef> {
        let drain = if self.needs_drain(id) {
            self.drain_for_upgrade(id, Kind::ControlPlane)
        } else if self.is_control_plane(id) {
            self.drain_for_taint(id)?
        } else {
            return None;
        };
        if let Some(last) = last_update {
            self.draft.after(drain, last);
        }
        self.after_host(drain, id);
        Some(drain)
    }

    fn drain_for_upgrade(&mut self, id: &ResourceId, kind: Kind) -> StepRef {
        let why = "its pods are evicted for the upgrade";
        self.draft
            .step_without_spec(Verb::Drain, (id, kind, ""), why)
    }

    /// Whether every member is a healthy voter, and this plan removes none.
    pub(super) fn all_members_healthy(&self) -> bool {
        let Some(cluster) = self.cluster() else {
            return false;
        };
        let mut members = cluster.members.iter();
        members.all(|member| {
            let removed = Milestone::MemberRemoved(member.machine.clone());
            !member.learner && member.healthy && self.draft.step_reaching(&removed).is_none()
        })
    }

    /// Orders the workers' steps after those of the control plane. New nodes join first to add capacity, then existing
    /// nodes are updated.
    pub(super) fn order_worker_updates(
        &mut self,
        steps: &[StepRef],
        last_control_plane_update: Option<StepRef>,
    ) {
        let mut joins: BTreeMap<String, Vec<StepRef>> = BTreeMap::new();
        for step in steps {
            if let Some(last) = last_control_plane_update {
                self.draft.after(*step, last);
            }
            if self.draft.get(*step).verb == Verb::Create {
                let pool = self.pool_of(*step);
                joins.entry(pool).or_default().push(*step);
            }
        }
        let mut all_joins: Vec<StepRef> = joins.values().flatten().copied().collect();
        for step in steps {
            if self.draft.get(*step).verb != Verb::Update {
                continue;
            }
            let id = self.draft.get(*step).resource.clone();
            // A worker that is also a control plane node was drained and tainted by its control plane update.
            let control_plane = self
                .draft
                .creating_step(&id.machine().child("control-plane"));
            let drain = if self.changes_version(&id) {
                Some(self.drain_for_upgrade(&id, Kind::Worker))
            } else if control_plane.is_none() {
                self.drain_for_taint(&id)
            } else {
                None
            };
            if let Some(drain) = drain {
                // Pods that a taint evicts go to other pools.
                let joins = if self.gets_taint(&id.machine()) {
                    &mut all_joins
                } else {
                    joins.entry(self.pool_of(*step)).or_default()
                };
                self.order_drain(drain, *step, joins, last_control_plane_update);
            } else if self.changes_kubelet(*step) {
                self.limit_unavailable((*step, *step), StepEdge::After);
            }
        }
    }

    fn pool_of(&self, step: StepRef) -> String {
        let machine = self.draft.get(step).resource.machine();
        let topology = &self.desired.topology;
        let node = topology.node(&machine);
        node.map_or(String::new(), |node| topology.pool_name(node).to_owned())
    }

    /// Whether the update of a worker installs another Kubernetes version. False for a control plane node, whose
    /// kubelet is upgraded with its API server.
    fn changes_version(&self, id: &ResourceId) -> bool {
        let ResourceSpec::Worker { version, .. } = &self.desired(id).spec else {
            panic!("{id} is a worker")
        };
        let node = self.index.node(&id.machine());
        node.is_some_and(|node| {
            !node.control_plane && !node.version.is_empty() && !same_version(&node.version, version)
        })
    }

    /// Orders a worker's drain after `joins` and before its update. Each drain also waits for an earlier worker's
    /// update to succeed, so that a failure leaves the remaining workers running.
    fn order_drain(
        &mut self,
        drain: StepRef,
        update: StepRef,
        joins: &mut Vec<StepRef>,
        last_control_plane_update: Option<StepRef>,
    ) {
        let id = self.draft.get(update).resource.clone();
        if let Some(last) = last_control_plane_update {
            self.draft.after(drain, last);
        }
        self.after_host(drain, &id);
        self.draft.after(update, drain);
        let why = "all new workers of the pool have joined";
        self.draft.gather(joins, StepEdge::After, why);
        for join in joins {
            self.draft.after(drain, *join);
        }
        self.after_new_capacity(drain);
        self.limit_unavailable((drain, update), StepEdge::After);
        self.serialize_disruption(&id.machine(), Disruption::Interrupt, drain, update);
    }
}

/// Whether two Kubernetes versions are equal, with or without a leading `v`.
pub(crate) fn same_version(a: &str, b: &str) -> bool {
    a.trim_start_matches('v') == b.trim_start_matches('v')
}

#[cfg(test)]
mod tests {
    use super::version_skew;

    #[test]
    fn version_skew_allows_one_minor_step_forward() {
        for (running, desired, allowed) in [
            (&["v1.34.1"][..], "1.34.5", true),
            (&["v1.34.1"], "1.35.0", true),
            (&["v1.34.1", "v1.35.0"], "1.35.0", true),
            (&["v1.34.1", "v1.35.0"], "1.36.0", false),
            (&["v1.34.1"], "1.36.0", false),
            (&["v1.34.1"], "1.33.9", false),
            (&["v1.34.1", "v1.35.0"], "1.34.1", false),
            (&[], "1.35.0", true),
            (&[""], "1.35.0", true),
        ] {
            let why = version_skew(running, desired);
            assert_eq!(why.is_none(), allowed, "{running:?} -> {desired}: {why:?}");
        }
        let why = version_skew(&["v1.34.1"], "1.36.0").unwrap();
        assert!(why.contains("1.35 first"), "{why}");
    }
}
