//! CA rotation: one control plane node creates the new CAs, and every node first trusts them alongside the old ones,
//! then uses them, and finally trusts only them.
//!
//! A plan takes one of these steps on all nodes, and the next step starts after a new observation. So any two nodes
//! trust each other at all times. The planner has no clock: the observation says whether the CAs have to be replaced.
//! An etcd member reads its trusted CAs only when it starts, so two of the steps restart it under the quorum guard.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use quorate_manifest::manifest::Role;
use quorate_model::call::{CaReport, CaRotationStage, CertificateAge};
use quorate_model::resource::{CaRotationStep, Kind, ResourceId};
use quorate_model::topology::Node;
use std::cmp::Ordering;
use std::sync::Arc;

/// Why a rotation is no longer possible.
const CAS_EXPIRED: &str = "the CAs have expired, and with them all certificates of the cluster: recover the cluster \
     from an etcd backup, or create a new one";

impl PlanBuilder<'_> {
    /// Plans the next step of a CA rotation, if there is nothing else to do.
    pub(super) fn rotate_cas(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let nodes = topology.nodes.iter();
        let nodes = nodes.filter(|node| is_control_plane(node) || node.has_role(Role::Worker));
        let nodes: Vec<_> = nodes.collect();
        let Some(rotation) = self.rotation_state(&nodes) else {
            return;
        };
        let id = topology.id("certificate-authorities");
        let step = match (rotation.next_step(), rotation.age) {
            (Some(step), _) => step,
            (None, CertificateAge::Fresh) => return,
            (None, CertificateAge::Due) => CaRotationStep::Make,
            (None, CertificateAge::Expired) => return self.draft.block(&id, CAS_EXPIRED),
        };
        if self.cluster().is_none() || !self.draft.is_empty() {
            return;
        }
        match self.ca_rotation_obstacle(&nodes) {
            None => self.take_ca_rotation_step(&rotation, step),
            Some(why) if step == CaRotationStep::Make => self.draft.postpone(id, why),
            Some(why) => self.draft.block(&id, why),
        }
    }

    /// The rotation stage of each reachable node for the newest CAs. `None` if no control plane node reports any CAs.
    fn rotation_state<'a>(&self, nodes: &[&'a Node]) -> Option<RotationState<'a>> {
        let reports = nodes.iter();
        let reports = reports.filter_map(|node| Some((*node, self.ca_report(&node.id)?)));
        let reports: Vec<_> = reports.collect();
        let control_planes = reports.iter().filter(|(node, _)| is_control_plane(node));
        let control_planes = control_planes.map(|(_, report)| report);
        let issued_s = control_planes.clone().map(|report| report.issued_s);
        let issued_s = issued_s.max()?;
        let stage = |report: CaReport| match report.issued_s.cmp(&issued_s) {
            Ordering::Less => None,
            Ordering::Equal => Some(report.stage),
            // This worker joined through the only control plane node that had newer CAs, and that node is lost. The
            // worker counts as finished: `Alone` is the last stage, in which a node trusts only the new CAs.
            Ordering::Greater => Some(CaRotationStage::Alone),
        };
        Some(RotationState {
            issued_s,
            age: control_planes.map(|report| report.age).max()?,
            stages: reports
                .iter()
                .map(|(node, report)| (*node, stage(*report)))
                .collect(),
        })
    }

    fn ca_report(&self, machine: &ResourceId) -> Option<CaReport> {
        self.observed.machines.get(machine)?.as_ref().ok()?.cas
    }

    fn rotation_reason(&self, rotation: &RotationState<'_>) -> String {
        let kubernetes = self.desired.topology.manifest.spec.kubernetes.as_ref();
        let issued_after = kubernetes.and_then(|kubernetes| kubernetes.ca_issued_after);
        let why = match issued_after.filter(|date| date.0 > rotation.issued_s) {
            Some(date) => format!("the manifest requires CAs issued after {date}"),
            None => "less than a third of the CAs' lifetime is left".to_owned(),
        };
        format!("{why}; existing kubeconfigs stop working when the old CAs are removed")
    }

    /// Why the next rotation step cannot start now. All nodes have to take that step, or some would no longer trust
    /// each other.
    fn ca_rotation_obstacle(&self, nodes: &[&Node]) -> Option<String> {
        let works = |id: &ResourceId| {
            let is_ready = self.index.node(id).is_some_and(|node| node.ready);
            *self.condition(id) == MachineCondition::Reachable
                && is_ready
                && self.ca_report(id).is_some()
        };
        if let Some(broken) = nodes.iter().find(|node| !works(&node.id)) {
            return Some(format!("{} must be healthy first", broken.id));
        }
        let is_other = |machine: &ResourceId| nodes.iter().all(|node| node.id != *machine);
        let mut others = self.cluster()?.nodes.iter();
        if let Some(other) = others.find(|node| node.ready && is_other(&node.machine)) {
            return Some(format!("{} has to leave the cluster first", other.machine));
        }
        let healthy = self.all_members_healthy();
        (!healthy).then(|| "every etcd member must be healthy first".to_owned())
    }

    /// Plans a step for all nodes that have not taken it: control plane nodes one at a time, then worker nodes. An etcd
    /// member reads its trusted CAs only when it starts.
    fn take_ca_rotation_step(&mut self, rotation: &RotationState<'_>, mut step: CaRotationStep) {
        let lagging = rotation.lagging_nodes(step);
        let (control_planes, workers): (Vec<_>, Vec<_>) =
            lagging.into_iter().partition(|node| is_control_plane(node));
        let mut last = None;
        if let (CaRotationStep::Make, Some(first)) = (step, control_planes.first()) {
            let (target, why) = (
                (&first.id, Kind::ControlPlane),
                self.rotation_reason(rotation),
            );
            last = Some(self.draft.ca_rotation_step(target, step, &why));
            step = CaRotationStep::Trust;
        }
        for node in control_planes {
            let target = (&node.id, Kind::ControlPlane);
            let update = self.draft.ca_rotation_step(target, step, reason(step));
            if let Some(last) = last {
                self.draft.after(update, last);
            }
            if step != CaRotationStep::Use {
                self.restart_member(&node.id, update, last);
            }
            last = Some(update);
        }
        // The first worker is a canary: if its kubelet fails with the new CAs, the others are left unchanged.
        for (at, node) in workers.into_iter().enumerate() {
            let update = self
                .draft
                .ca_rotation_step((&node.id, Kind::Worker), step, reason(step));
            if let Some(last) = last {
                self.draft.after(update, last);
            }
            if at == 0 {
                last = Some(update);
            }
        }
    }
}

/// The progress of all nodes in adopting the newest CAs.
struct RotationState<'a> {
    /// When the newest CAs were issued.
    issued_s: u64,
    age: CertificateAge,
    /// The stage of each node, or `None` if the node does not have the newest CAs.
    stages: Vec<(&'a Node, Option<CaRotationStage>)>,
}

impl<'a> RotationState<'a> {
    /// The next step, or `None` if all nodes trust only the newest CAs.
    fn next_step(&self) -> Option<CaRotationStep> {
        let stages = self.stages.iter();
        let mut control_planes = stages.clone().filter(|(node, _)| is_control_plane(node));
        // If all control plane nodes are done, a lagging worker must have joined while they dropped the old CAs.
        let is_last_step = control_planes.all(|(_, stage)| *stage == Some(CaRotationStage::Alone));
        match stages.map(|(_, stage)| *stage).min()? {
            Some(CaRotationStage::Alone) => None,
            _ if is_last_step => Some(CaRotationStep::Forget),
            None | Some(CaRotationStage::Known) => Some(CaRotationStep::Trust),
            Some(CaRotationStage::Trusted) => Some(CaRotationStep::Use),
            Some(CaRotationStage::Used) => Some(CaRotationStep::Forget),
        }
    }

    /// The nodes that have not taken this step yet.
    fn lagging_nodes(&self, step: CaRotationStep) -> Vec<&'a Node> {
        let is_behind = |stage: Option<CaRotationStage>| match step {
            CaRotationStep::Make => true,
            CaRotationStep::Trust => stage < Some(CaRotationStage::Trusted),
            CaRotationStep::Use => stage < Some(CaRotationStage::Used),
            CaRotationStep::Forget => stage < Some(CaRotationStage::Alone),
        };
        let behind = self.stages.iter().filter(|(_, stage)| is_behind(*stage));
        behind.map(|(node, _)| *node).collect()
    }
}

fn is_control_plane(node: &Node) -> bool {
    node.has_role(Role::ControlPlane)
}

fn reason(step: CaRotationStep) -> &'static str {
    match step {
        CaRotationStep::Make | CaRotationStep::Trust => {
            "CA rotation: trust the new CAs in addition to the old ones"
        }
        CaRotationStep::Use => "CA rotation: get certificates from the new CAs",
        CaRotationStep::Forget => "CA rotation: stop trusting the old CAs",
    }
}

#[cfg(test)]
mod tests;
