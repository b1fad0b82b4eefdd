//! New certificate authorities: one control plane makes them, every node trusts them beside the old ones,
//! then uses them, and then trusts them alone.
//!
//! A plan takes one of these steps on all nodes, and the next step begins after a new observation. So any
//! two nodes trust each other at any time. The planner does not know the time: an observation says
//! whether the authorities have to be replaced. A member of etcd reads the authorities that it trusts only when it
//! starts, so two of the steps restart it under the quorum guard.

use super::PlanBuilder;
use crate::plan::condition::MachineCondition;
use quorate_manifest::manifest::Role;
use quorate_model::call::{CaReport, CaRotationStage, CertificateAge};
use quorate_model::resource::{CaRotationStep, Kind, ResourceId};
use quorate_model::topology::Node;
use std::cmp::Ordering;
use std::sync::Arc;

/// Why nothing can be done any more.
const ENDED: &str = "the CAs have expired, and with them all certificates of the cluster: recover the cluster \
     from an etcd backup, or create a new one";

impl PlanBuilder<'_> {
    /// Takes the next step towards new certificate authorities, when nothing else is to be done.
    pub(super) fn rotate_cas(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let nodes = topology.nodes.iter();
        let nodes = nodes.filter(|node| is_control_plane(node) || node.has_role(Role::Worker));
        let nodes: Vec<_> = nodes.collect();
        let Some(known) = self.known_cas(&nodes) else {
            return;
        };
        let id = topology.id("certificate-authorities");
        let step = match (known.next_step(), known.age) {
            (Some(step), _) => step,
            (None, CertificateAge::Fresh) => return,
            (None, CertificateAge::Due) => CaRotationStep::Make,
            (None, CertificateAge::Expired) => return self.draft.block(&id, ENDED),
        };
        if self.cluster().is_none() || !self.draft.is_empty() {
            return;
        }
        match self.ca_rotation_obstacle(&nodes) {
            None => self.take_ca_rotation_step(&known, step),
            Some(why) if step == CaRotationStep::Make => self.draft.postpone(id, why),
            Some(why) => self.draft.block(&id, why),
        }
    }

    /// What the nodes that answer do with the newest authorities. None: no control plane reports any.
    fn known_cas<'a>(&self, nodes: &[&'a Node]) -> Option<KnownCas<'a>> {
        let reports = nodes.iter();
        let reports = reports.filter_map(|node| Some((*node, self.authorities(&node.id)?)));
        let reports: Vec<_> = reports.collect();
        let of_control_planes = reports.iter().filter(|(node, _)| is_control_plane(node));
        let of_control_planes = of_control_planes.map(|(_, report)| report);
        let issued_s = of_control_planes.clone().map(|report| report.issued_s);
        let issued_s = issued_s.max()?;
        let stage = |report: CaReport| match report.issued_s.cmp(&issued_s) {
            Ordering::Less => None,
            Ordering::Equal => Some(report.stage),
            // A worker has joined through the only control plane that had newer ones, and that is lost.
            Ordering::Greater => Some(CaRotationStage::Alone),
        };
        Some(KnownCas {
            issued_s,
            age: of_control_planes.map(|report| report.age).max()?,
            stages: reports
                .iter()
                .map(|(node, report)| (*node, stage(*report)))
                .collect(),
        })
    }

    fn authorities(&self, machine: &ResourceId) -> Option<CaReport> {
        self.observed
            .machines
            .get(machine)?
            .as_ref()
            .ok()?
            .authorities
    }

    fn why_new_ones(&self, known: &KnownCas<'_>) -> String {
        let kubernetes = self.desired.topology.manifest.spec.kubernetes.as_ref();
        let wanted = kubernetes.and_then(|kubernetes| kubernetes.ca_issued_after);
        let why = match wanted.filter(|date| date.0 > known.issued_s) {
            Some(date) => format!("the manifest requires CAs issued after {date}"),
            None => "less than a third of the CAs' lifetime is left".to_owned(),
        };
        format!("{why}; existing kubeconfigs stop working when the old CAs are removed")
    }

    /// Why no node can take a step now: all of them have to, or some would no longer trust each other.
    fn ca_rotation_obstacle(&self, nodes: &[&Node]) -> Option<String> {
        let works = |id: &ResourceId| {
            let is_ready = self.index.node(id).is_some_and(|node| node.ready);
            *self.condition(id) == MachineCondition::Fine
                && is_ready
                && self.authorities(id).is_some()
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

    /// Lets all nodes take a step that have not: control planes one after the other, then workers. A
    /// member of etcd reads the authorities that it trusts only when it starts.
    fn take_ca_rotation_step(&mut self, known: &KnownCas<'_>, mut step: CaRotationStep) {
        let behind = known.behind(step);
        let (control_planes, workers): (Vec<_>, Vec<_>) =
            behind.into_iter().partition(|node| is_control_plane(node));
        let mut last = None;
        if let (CaRotationStep::Make, Some(first)) = (step, control_planes.first()) {
            let (target, why) = ((&first.id, Kind::ControlPlane), self.why_new_ones(known));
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
        // If the first kubelet does not work with them, the others are left as they are.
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

/// What nodes do with the newest authorities.
struct KnownCas<'a> {
    /// When these were issued.
    issued_s: u64,
    age: CertificateAge,
    /// The stage of each node. None: it does not have them.
    stages: Vec<(&'a Node, Option<CaRotationStage>)>,
}

impl<'a> KnownCas<'a> {
    /// The step that comes next. None: all nodes trust the newest ones alone.
    fn next_step(&self) -> Option<CaRotationStep> {
        let stages = self.stages.iter();
        let mut of_control_planes = stages.clone().filter(|(node, _)| is_control_plane(node));
        // Then a worker that is not has joined while they forgot the old ones.
        let last = of_control_planes.all(|(_, stage)| *stage == Some(CaRotationStage::Alone));
        match stages.map(|(_, stage)| *stage).min()? {
            Some(CaRotationStage::Alone) => None,
            _ if last => Some(CaRotationStep::Forget),
            None | Some(CaRotationStage::Known) => Some(CaRotationStep::Trust),
            Some(CaRotationStage::Trusted) => Some(CaRotationStep::Use),
            Some(CaRotationStage::Used) => Some(CaRotationStep::Forget),
        }
    }

    /// The nodes that have not taken a step.
    fn behind(&self, step: CaRotationStep) -> Vec<&'a Node> {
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
