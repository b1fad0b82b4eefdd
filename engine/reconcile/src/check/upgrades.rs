//! Checks node upgrades: pods are moved off a node before its kubelet gets a different minor version.

use super::{PlanCheck, node_id};
use crate::plan::Step;
use quorate_manifest::manifest::major_minor;
use quorate_model::call::Verb;
use quorate_model::resource::ResourceSpec;

impl PlanCheck<'_> {
    /// A ready node is drained before the update that changes its minor version.
    pub(super) fn upgrade(&mut self, at: usize, step: &Step) {
        let spec = step.desired.as_ref().map(|desired| &desired.spec);
        let Some(ResourceSpec::ControlPlane { version, .. } | ResourceSpec::Worker { version, .. }) =
            spec.filter(|_| step.verb == Verb::Update)
        else {
            return;
        };
        let Some(node) = self.ready_nodes.get(&step.resource.machine()).copied() else {
            return;
        };
        let running = major_minor(&node.version);
        if running.is_some() && running != major_minor(version) && node_id(node) == step.resource {
            self.must_follow(at, Verb::Drain, &step.resource);
        }
    }
}
