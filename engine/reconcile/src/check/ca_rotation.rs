//! Checks CA rotations: any two nodes must trust each other at all times.

use super::PlanCheck;
use crate::plan::Step;
use crate::quorum::MemberChange;
use quorate_model::call::{ApiError, CaRotationStage, MachineReport, Verb};
use quorate_model::resource::{CaRotationStep, Kind, ResourceId};

type MachineResult = Result<MachineReport, ApiError>;

impl PlanCheck<'_> {
    /// No node uses the new CAs before all others trust them, or drops the old CAs before all others use the new ones.
    /// Control plane nodes take each step one at a time.
    pub(super) fn ca_rotation(&mut self, at: usize, step: &Step) {
        let Some(action) = ca_rotation_step(step) else {
            return;
        };
        let title = step.title();
        let needed = match action {
            CaRotationStep::Make | CaRotationStep::Trust => None,
            CaRotationStep::Use => Some(CaRotationStage::Trusted),
            CaRotationStep::Forget => Some(CaRotationStage::Used),
        };
        if let Some(other) = needed.and_then(|needed| self.lagging_node(needed, step.kind)) {
            let text = format!("{title} would cut off {other}");
            self.report(at, text);
        }
        if step.kind != Kind::ControlPlane || action == CaRotationStep::Make {
            return;
        }
        let restart = MemberChange::Restart(step.resource.machine());
        if action != CaRotationStep::Use && step.change != Some(restart) {
            self.report(at, format!("{title} bypasses the quorum guard"));
        }
        let is_same_action = |other: &Step| {
            other.kind == Kind::ControlPlane && ca_rotation_step(other) == Some(action)
        };
        let earlier = self.plan.steps[..at].iter().rposition(is_same_action);
        if let Some(earlier) = earlier.filter(|earlier| !self.depends_on(at, *earlier)) {
            let text = format!("{title} may run at the same time as step {}", earlier + 1);
            self.report(at, text);
        }
    }

    /// Finds a node that has not reached stage `needed` with the newest CAs, and that communicates with nodes of this
    /// `kind`. Worker nodes communicate only with control plane nodes.
    fn lagging_node(&self, needed: CaRotationStage, kind: Kind) -> Option<&ResourceId> {
        let members = &self.observed.cluster()?.members;
        let communicates = |machine: &ResourceId| {
            let mut members = members.iter();
            kind == Kind::ControlPlane || members.any(|member| member.machine == *machine)
        };
        let report = |report: &MachineResult| report.as_ref().ok()?.cas;
        let machines = self.observed.machines.iter();
        let reports = machines.filter_map(|(id, machine)| Some((id, report(machine)?)));
        let newest = reports.clone().map(|(_, report)| report.issued_s).max()?;
        let mut lagging = reports.filter(|(id, report)| {
            communicates(id) && (report.issued_s != newest || report.stage < needed)
        });
        lagging.next().map(|(id, _)| id)
    }
}

fn ca_rotation_step(step: &Step) -> Option<CaRotationStep> {
    let action = step.resource.ca_rotation_step();
    action.filter(|_| step.verb == Verb::Update)
}
