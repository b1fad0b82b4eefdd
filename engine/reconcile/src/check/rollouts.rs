//! Checks rollouts of host settings and agent updates: machines that are in service get them one at a time.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceSpec};

impl PlanCheck<'_> {
    /// Each update must depend on the success of the previous update.
    pub(super) fn rollouts(&mut self, at: usize, step: &Step) {
        if !self.reconfigures_peer(step) {
            return;
        }
        let mut earlier = self.plan.steps[..at].iter();
        if let Some(previous) = earlier.rposition(|it| self.reconfigures_peer(it))
            && !self.depends_on(at, previous)
        {
            let text = format!("{} does not wait for step {}", step.title(), previous + 1);
            self.report(at, text);
        }
    }

    /// Whether a step updates agents, or changes the host settings of a machine that is already in the mesh.
    fn reconfigures_peer(&self, step: &Step) -> bool {
        if step.resource.is_agents() {
            return true;
        }
        let spec = step.desired.as_ref().map(|it| &it.spec);
        if !matches!(spec, Some(ResourceSpec::HostSettings { .. })) {
            return false;
        }
        let machine = step.resource.machine();
        let peer_steps = self.by_resource.get(&machine.child("peer"));
        let creates = |at: &usize| self.plan.steps[*at].verb == Verb::Create;
        self.observed.installed(&machine, Kind::Peer).is_some()
            && !peer_steps.into_iter().flatten().any(creates)
    }
}
