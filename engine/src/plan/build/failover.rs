//! The failover agent of every machine. No other step waits for one.

use super::PlanBuilder;
use crate::call::Verb;
use crate::plan::draft::StepRef;
use crate::resource::Kind;
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Installs, updates and removes agents. They keep their old witnesses until new control planes have joined.
    pub(super) fn failover_agents(&mut self, init: Option<StepRef>) {
        let topology = Arc::clone(&self.desired.topology);
        let mut joins = self.draft.joins();
        joins.retain(|join| self.draft.get(*join).kind == Kind::ControlPlane);
        for node in &topology.nodes {
            let (id, kind) = (node.id.child("failover"), Kind::FailoverAgent);
            if self.desired.get(&id).is_none() {
                if self
                    .installed(self.condition(&node.id), &node.id, kind)
                    .is_some()
                {
                    let target = (&id, kind, node.provider.as_str());
                    self.draft.step_without_spec(
                        Verb::Delete,
                        target,
                        "the manifest has no failover",
                    );
                }
            } else if let Some(step) = self.install(&id, None) {
                for join in joins.iter().chain(&init) {
                    self.draft.after_end(step, *join);
                }
            }
        }
    }
}
