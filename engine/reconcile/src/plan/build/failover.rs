//! Quorate's own processes on machines: failover agents and standbys.

use super::PlanBuilder;
use crate::plan::draft::StepRef;
use quorate_model::call::{AgentKind, Verb};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use quorate_model::topology::Node;
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Installs, updates and removes agents. The agents keep their old list of witnesses until new control plane nodes
    /// have joined.
    pub(super) fn plan_failover_agents(&mut self, init: Option<StepRef>) {
        let mut joins = self.draft.joins();
        joins.retain(|join| self.draft.get(*join).kind == Kind::ControlPlane);
        let mut last_replaced = None;
        for node in &Arc::clone(&self.desired.topology).nodes {
            if let Some(step) = self.install_or_remove(node, Kind::FailoverAgent) {
                for join in joins.iter().chain(&init) {
                    self.draft.after_end(step, *join);
                }
                // The agent starts with the ports of its machine's load balancer.
                self.after_attempt(step, &node.id.child("balancer"));
                // Repairing an outdated agent (a broken one has the fingerprint 0) also replaces its binary. Such an
                // agent may still be a witness, so these repairs run one at a time.
                if self.observed.installed(&node.id, Kind::FailoverAgent) == Some(0)
                    && self
                        .outdated_agents(&node.id)
                        .contains(&AgentKind::Failover)
                    && let Some(previous) = last_replaced.replace(step)
                {
                    self.draft.after_end(step, previous);
                }
            }
        }
    }

    /// Installs, updates and removes standbys. A standby's step waits for the mesh peers of all machines, because the
    /// standby tests its credentials on those machines.
    pub(super) fn plan_standbys(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        for node in &topology.nodes {
            if let Some(step) = self.install_or_remove(node, Kind::Standby) {
                for other in &topology.nodes {
                    self.after_attempt(step, &other.id.child("peer"));
                }
            }
        }
    }

    /// Returns the step that installs or updates the process, or `None` if it is unchanged or removed.
    fn install_or_remove(&mut self, node: &Node, kind: Kind) -> Option<StepRef> {
        let id = node.id.child(kind.on_machine()?);
        if self.desired.get(&id).is_some() {
            return self.install(&id, None);
        }
        self.installed(self.condition(&node.id), &node.id, kind)?;
        let target = (&id, kind, node.provider.as_str());
        self.draft
            .step_without_spec(Verb::Delete, target, "not in the manifest");
        None
    }

    /// The resources that a load balancer needs before clients are sent to it.
    pub(super) fn parts_of_balancer(&self, machine: &ResourceId) -> Vec<ResourceId> {
        let mut parts = vec![machine.child("balancer")];
        if let Some(ResourceSpec::LoadBalancer { forwards }) =
            self.desired.get(&parts[0]).map(|it| &it.spec)
            && forwards.iter().any(|it| it.needs_agent())
        {
            parts.push(machine.child("failover"));
        }
        parts
    }
}
