//! Checks `NoExecute` taints: pods are moved off a node before it gets one.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::Verb;
use quorate_model::resource::ResourceSpec;
use quorate_model::scheduling::evicting_taints;

impl PlanCheck<'_> {
    /// A ready node is drained before an update that adds a `NoExecute` taint to it.
    pub(super) fn taints(&mut self, at: usize, step: &Step) {
        let spec = step.desired.as_ref().map(|desired| &desired.spec);
        let Some(
            ResourceSpec::ControlPlane { metadata, .. } | ResourceSpec::Worker { metadata, .. },
        ) = spec.filter(|_| step.verb == Verb::Update)
        else {
            return;
        };
        let machine = step.resource.machine();
        let mut desired_taints = evicting_taints(&metadata.taints).into_iter();
        let node = self.ready_nodes.get(&machine);
        let Some(taint) =
            node.and_then(|node| desired_taints.find(|it| !node.evicting_taints.contains(it)))
        else {
            return;
        };
        let node_ids = ["control-plane", "worker"].map(|part| machine.child(part));
        let mut node_steps = node_ids
            .iter()
            .filter_map(|id| self.by_resource.get(id))
            .flatten();
        if !node_steps
            .any(|it| self.plan.steps[*it].verb == Verb::Drain && self.depends_on(at, *it))
        {
            let title = step.title();
            self.report(
                at,
                format!("{title} sets the taint {taint} without a drain"),
            );
        }
    }
}
