//! New keys, host firewalls, proxies and resolvers go to a canary machine first. The others wait until that succeeds.

use super::PlanBuilder;
use crate::plan::Step;
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceSpec};

impl PlanBuilder<'_> {
    /// Makes the updates of each kind depend on one canary. This must run after the rules that order those steps.
    pub(super) fn start_with_canaries(&mut self) {
        for kind in [Kind::Host, Kind::Peer] {
            let steps = self.draft.steps().filter(|(_, it)| it.kind == kind);
            let mut updates: Vec<_> = steps
                .filter_map(|(at, it)| Some((self.canary_rank(it)?, at)))
                .collect();
            updates.sort_unstable();
            let updates: Vec<_> = updates.into_iter().map(|it| it.1).collect();
            let Some(&canary) = updates
                .iter()
                .find(|it| !self.draft.waits_for_any(**it, &updates))
            else {
                continue;
            };
            for step in &updates {
                self.draft.after(*step, canary);
            }
        }
    }

    /// Ranks workers first and control plane nodes last. Returns `None` for a step that needs no canary, such as the
    /// repair of a broken machine.
    fn canary_rank(&self, step: &Step) -> Option<[bool; 2]> {
        let needs_confirmation = match &step.desired.as_ref()?.spec {
            ResourceSpec::Host { egress, .. } => !egress.is_default(),
            spec => spec.kind() == Kind::Peer,
        };
        if !needs_confirmation || step.verb != Verb::Update {
            return None;
        }
        let node = self.desired.topology.node(&step.resource.machine())?;
        let is_intact = self.observed.installed(&node.id, step.kind)? != 0;
        let rank = [Role::ControlPlane, Role::LoadBalancer].map(|it| node.has_role(it));
        (is_intact && self.is_machine_healthy(node)).then_some(rank)
    }
}
