//! The check of new certificate authorities: any two nodes trust each other at any time.

use super::PlanCheck;
use crate::plan::Step;
use crate::quorum::MemberChange;
use quorate_model::call::{ApiError, CaRotationStage, MachineReport, Verb};
use quorate_model::resource::{CaRotationStep, Kind, ResourceId};

type MachineResult = Result<MachineReport, ApiError>;

impl PlanCheck<'_> {
    /// No node uses new authorities before all others trust them, or forgets the old ones before all
    /// others use the new ones. Control planes take each step one after the other.
    pub(super) fn authorities(&mut self, at: usize, step: &Step) {
        let Some(part) = ca_rotation_step(step) else {
            return;
        };
        let title = step.title();
        let needed = match part {
            CaRotationStep::Make | CaRotationStep::Trust => None,
            CaRotationStep::Use => Some(CaRotationStage::Trusted),
            CaRotationStep::Forget => Some(CaRotationStage::Used),
        };
        if let Some(other) = needed.and_then(|needed| self.node_below(needed, step.kind)) {
            let text = format!("{title} would cut off {other}");
            self.report(at, text);
        }
        if step.kind != Kind::ControlPlane || part == CaRotationStep::Make {
            return;
        }
        let restart = MemberChange::Restart(step.resource.machine());
        if part != CaRotationStep::Use && step.change != Some(restart) {
            self.report(at, format!("{title} bypasses the quorum guard"));
        }
        let is_same = |other: &Step| {
            other.kind == Kind::ControlPlane && ca_rotation_step(other) == Some(part)
        };
        let earlier = self.plan.steps[..at].iter().rposition(is_same);
        if let Some(earlier) = earlier.filter(|earlier| !self.requires(at, *earlier)) {
            let text = format!("{title} may run at the same time as step {}", earlier + 1);
            self.report(at, text);
        }
    }

    /// A node that has not reached this stage with the newest authorities, and has a connection to one of
    /// this kind. Workers only have some with control planes.
    fn node_below(&self, needed: CaRotationStage, kind: Kind) -> Option<&ResourceId> {
        let members = &self.observed.cluster()?.members;
        let is_near = |machine: &ResourceId| {
            let mut members = members.iter();
            kind == Kind::ControlPlane || members.any(|member| member.machine == *machine)
        };
        let report = |report: &MachineResult| report.as_ref().ok()?.authorities;
        let machines = self.observed.machines.iter();
        let reports = machines.filter_map(|(id, machine)| Some((id, report(machine)?)));
        let newest = reports.clone().map(|(_, report)| report.issued_s).max()?;
        let mut below = reports.filter(|(id, report)| {
            is_near(id) && (report.issued_s != newest || report.stage < needed)
        });
        below.next().map(|(id, _)| id)
    }
}

fn ca_rotation_step(step: &Step) -> Option<CaRotationStep> {
    let part = step.resource.ca_rotation_step();
    part.filter(|_| step.verb == Verb::Update)
}
