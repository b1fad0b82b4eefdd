//! Taints that evict: pods move away before their node gets one.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::Verb;
use quorate_model::resource::ResourceSpec;
use quorate_model::scheduling::evicting_taints;

impl PlanCheck<'_> {
    /// A ready node is drained before an update that gives it a NoExecute taint which it does not have.
    pub(super) fn taints(&mut self, at: usize, step: &Step) {
        let spec = step.desired.as_ref().map(|desired| &desired.spec);
        let Some(ResourceSpec::ControlPlane { place, .. } | ResourceSpec::Worker { place, .. }) =
            spec.filter(|_| step.verb == Verb::Update)
        else {
            return;
        };
        let machine = step.resource.machine();
        let mut wanted = evicting_taints(&place.taints).into_iter();
        let node = self.nodes.get(&machine);
        let Some(taint) =
            node.and_then(|node| wanted.find(|it| !node.evicting_taints.contains(it)))
        else {
            return;
        };
        let parts = ["control-plane", "worker"].map(|part| machine.child(part));
        let mut own = parts
            .iter()
            .filter_map(|id| self.by_resource.get(id))
            .flatten();
        if !own.any(|it| self.plan.steps[*it].verb == Verb::Drain && self.requires(at, *it)) {
            let title = step.title();
            self.report(
                at,
                format!("{title} sets the taint {taint} without a drain"),
            );
        }
    }
}
