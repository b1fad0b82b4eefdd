//! Checks reboots: a plan reboots at most one machine, drains it first, and consults the quorum guard if the machine
//! has an etcd member.

use super::{PlanCheck, node_id};
use crate::plan::Step;
use crate::quorum::MemberChange;
use quorate_model::call::Verb;

impl PlanCheck<'_> {
    /// A ready node reboots only after its drain. A node whose maintenance has started was already drained.
    pub(super) fn reboot(&mut self, at: usize, step: &Step) {
        if !is_reboot(step) {
            return;
        }
        let (title, machine) = (step.title(), step.resource.machine());
        if let Some(earlier) = self.plan.steps[..at].iter().position(is_reboot) {
            let text = format!(
                "{title} reboots a second machine besides step {}",
                earlier + 1
            );
            self.report(at, text);
        }
        let members = self
            .observed
            .cluster()
            .map_or(&[][..], |view| &view.members);
        let is_member = members.iter().any(|member| member.machine == machine);
        if is_member && step.change != Some(MemberChange::Restart(machine.clone())) {
            self.report(at, format!("{title} bypasses the quorum guard"));
        }
        let report = self.observed.machines.get(&machine);
        let report = report.and_then(|report| report.as_ref().ok()?.maintenance);
        let started = report.is_some_and(|report| report.reboot_started);
        let node = self.ready_nodes.get(&machine).copied();
        if let Some(node) = node.filter(|node| !started && !node.drained) {
            self.must_follow(at, Verb::Drain, &node_id(node));
        }
    }
}

fn is_reboot(step: &Step) -> bool {
    step.verb == Verb::Update && step.resource.is_system()
}
