//! Host settings: a new machine gets them before it joins the mesh, and existing machines get them one at a time.
//!
//! A sysctl or a file can break a machine although it was applied without an error. So a plan changes such settings on
//! only one machine, and only while all others are healthy. Registries affect only later image pulls, so one plan
//! changes them everywhere, even during an outage. Backup settings are treated like registries.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::StepRef;
use crate::plan::reasons::Deviation;
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_model::host_settings::{differ_harmlessly, host_settings, is_unfinished};
use quorate_model::resource::{Kind, NodeSettings, Resource, ResourceId, ResourceSpec};
use quorate_model::topology::Node;
use std::sync::Arc;

/// By default, Kubernetes shows a node as Ready for up to 50 seconds after it has failed.
const FAILURE_DETECTION_TIME: Span = Span::from_secs(60);

/// A machine of the mesh whose settings differ from those of its pool.
struct OutdatedMachine<'a> {
    node: &'a Node,
    /// A description of the differences, for users.
    changes: String,
    /// Whether anything other than registries and backups changes.
    may_break: bool,
    /// Whether the machine is broken now, in which case the new settings may be the remedy.
    is_broken: bool,
}

fn settings_id(node: &Node) -> ResourceId {
    node.id.child("host-settings")
}

impl<'a> PlanBuilder<'a> {
    /// Applies the settings to a machine that has not joined the mesh, after the step that prepares it.
    pub(super) fn first_host_settings(
        &mut self,
        node: &Node,
        prepared: Option<StepRef>,
    ) -> Option<StepRef> {
        if self.is_peer(node) {
            return None;
        }
        let step = self.update_host_settings(node)?;
        if let Some(prepared) = prepared {
            self.draft.after(step, prepared);
        }
        Some(step)
    }

    /// Updates the machines that are next in the rollout, and lists those that have to wait.
    pub(super) fn roll_host_settings(&mut self) {
        let outdated = self.outdated_machines();
        if outdated.is_empty() {
            return;
        }
        let obstacle = self.rollout_obstacle();
        // While the cluster is unhealthy, drains and membership changes may be repairs, so they do not wait for
        // settings.
        let disruptions = match obstacle {
            None => self.disruptions(),
            Some(_) => Vec::new(),
        };
        let (mut last, mut machine_at_risk) = (None, None::<&Node>);
        for machine in &outdated {
            let id = settings_id(machine.node);
            let needs_health = machine.may_break && !machine.is_broken;
            if let Some(first) = machine_at_risk {
                let changes = &machine.changes;
                let why = format!("will be updated after {} is healthy: {changes}", first.id);
                self.draft.postpone(id, why);
            } else if let Some(why) = obstacle.clone().filter(|_| needs_health) {
                // A plan that has steps is always followed by another plan, so postponing the update is enough.
                if self.draft.is_empty() {
                    self.draft.block(&id, why)
                } else {
                    self.draft.postpone(id, why)
                }
            } else if let Some(step) = self.update_host_settings(machine.node) {
                if let Some(host) = self.draft.creating_step(&machine.node.id.child("host")) {
                    self.draft.after_end(step, host);
                }
                if let Some(previous) = last.replace(step) {
                    self.draft.after(step, previous);
                }
                machine_at_risk = machine.may_break.then_some(machine.node);
            }
        }
        let Some(mut last) = last else { return };
        if let Some(node) = machine_at_risk
            && (!disruptions.is_empty() || (outdated.len() > 1 && self.is_canary(node)))
        {
            let why = "until a failure of the machine would be visible";
            let target = (&settings_id(node), Kind::Host, "");
            let pause = self.draft.pause(target, why, FAILURE_DETECTION_TIME);
            self.draft.after(pause, last);
            last = pause;
        }
        for step in disruptions {
            self.draft.after_end(step, last);
        }
    }

    /// The outdated machines in the order of their updates: broken ones first, control plane nodes last.
    fn outdated_machines(&self) -> Vec<OutdatedMachine<'a>> {
        let desired = self.desired;
        let manifest = &desired.topology.manifest;
        let pools = manifest.spec.node_pools.iter();
        let target: Vec<_> = pools.map(|pool| host_settings(manifest, pool)).collect();
        let outdated = desired.topology.nodes.iter().filter_map(|node| {
            let (reported, target) = (self.reported_host_settings(node)?, &target[node.pool]);
            (reported != target && self.is_peer(node)).then(|| OutdatedMachine {
                node,
                changes: target.changes_since(reported).unwrap_or_default(),
                may_break: !differ_harmlessly(reported, target),
                is_broken: is_unfinished(reported) || !self.is_machine_healthy(node),
            })
        });
        let mut outdated: Vec<_> = outdated.collect();
        let is_member = |it: &OutdatedMachine<'_>| it.node.has_role(Role::ControlPlane);
        // If the cluster is down and only one control plane node differs, its update may be the cause. Treat that node
        // as broken, so that the update can be reverted.
        if self.cluster().is_none() && outdated.iter().filter(|it| is_member(it)).count() == 1 {
            for machine in &mut outdated {
                machine.is_broken |= is_member(machine);
            }
        }
        outdated.sort_by_key(|it| (!it.is_broken, it.may_break, is_member(it)));
        outdated
    }

    /// The step that gives a machine the settings of its pool, unless it already has them.
    fn update_host_settings(&mut self, node: &Node) -> Option<StepRef> {
        let (settings, none) = (self.desired_host_settings(node), NodeSettings::default());
        let reported = self.reported_host_settings(node).unwrap_or(&none);
        let changes = if is_unfinished(reported) {
            None
        } else {
            Some(settings.changes_since(reported)?)
        };
        let resource = Arc::new(Resource {
            id: settings_id(node),
            provider: node.provider.clone(),
            spec: ResourceSpec::HostSettings { settings },
        });
        Some(if changes.is_some() {
            self.draft
                .correction(Verb::Update, &resource, Deviation::Differs(changes))
        } else {
            self.draft
                .step(Verb::Update, &resource, "its last update did not finish")
        })
    }

    fn desired_host_settings(&self, node: &Node) -> NodeSettings {
        let manifest = &self.desired.topology.manifest;
        host_settings(manifest, &manifest.spec.node_pools[node.pool])
    }

    fn reported_host_settings(&self, node: &Node) -> Option<&'a NodeSettings> {
        let report = self.observed.machines.get(&node.id)?.as_ref().ok()?;
        (*self.condition(&node.id) == MachineCondition::Reachable).then_some(&*report.host_settings)
    }

    fn is_peer(&self, node: &Node) -> bool {
        let peer = self.installed(self.condition(&node.id), &node.id, Kind::Peer);
        peer.is_some()
    }

    /// Whether a machine is healthy, as far as the observation shows.
    pub(super) fn is_machine_healthy(&self, node: &Node) -> bool {
        let id = &node.id;
        // A service that has stopped has the fingerprint 0.
        let runs = |kind: &Kind| self.observed.installed(id, *kind) != Some(0);
        let services = [Kind::Host, Kind::ApiProxy, Kind::LoadBalancer, Kind::Worker];
        let is_node = node.has_role(Role::ControlPlane) || node.has_role(Role::Worker);
        let serves = self.cluster().filter(|_| is_node).is_none_or(|view| {
            self.index.node(id).is_some_and(|it| it.ready)
                && (view.members.iter()).all(|it| it.machine != *id || it.healthy)
        });
        self.is_peer(node) && services.iter().all(runs) && serves
    }

    /// Why no healthy machine may be put at risk now.
    fn rollout_obstacle(&self) -> Option<String> {
        let topology = &self.desired.topology;
        if let Some(node) = topology
            .nodes
            .iter()
            .find(|it| !self.is_machine_healthy(it))
        {
            return Some(format!(
                "will be updated once {} is healthy; if the new settings broke it, revert them",
                node.id
            ));
        }
        let has_unhealthy_member =
            topology.manifest.spec.kubernetes.is_some() && !self.all_members_healthy();
        let why = "will be updated once every etcd member has joined and is healthy";
        has_unhealthy_member.then(|| why.to_owned())
    }

    /// The steps that take a node or an etcd member out of service. They run after the settings are applied, so that
    /// their guards see any failure that the settings cause.
    fn disruptions(&self) -> Vec<StepRef> {
        let steps = self.draft.steps();
        let steps = steps.filter(|(_, it)| it.verb == Verb::Drain || it.change.is_some());
        steps.map(|(at, _)| at).collect()
    }

    /// Whether the rollout waits after this machine: it runs etcd, or is the first of its pool with the settings.
    fn is_canary(&self, node: &Node) -> bool {
        let target = self.desired_host_settings(node);
        let nodes = self.desired.topology.nodes.iter();
        let mut pool = nodes.filter(|it| it.pool == node.pool);
        node.has_role(Role::ControlPlane)
            || pool.all(|it| self.reported_host_settings(it) != Some(&target))
    }
}
