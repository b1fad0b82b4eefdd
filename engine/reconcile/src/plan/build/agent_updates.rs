//! Rolling updates of the agents: one machine at a time, and control plane nodes last.
//!
//! An agent that restarts drops its relays and forgets which machines are lost, so updates wait for a healthy cluster.

use super::PlanBuilder;
use quorate_manifest::manifest::Role;
use quorate_model::call::AgentKind;
use quorate_model::resource::ResourceId;
use std::sync::Arc;

/// The most machines in one plan, because nothing is repaired while a plan runs.
const MAX_UPDATES: usize = 10;

impl PlanBuilder<'_> {
    /// Updates outdated agents. Each update requires the one before it, so an agent that does not start reaches one machine.
    pub(super) fn update_agents(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let mut nodes: Vec<_> = (topology.nodes.iter())
            .filter(|it| !self.outdated_agents(&it.id).is_empty())
            .collect();
        if nodes.is_empty() {
            return;
        }
        nodes.sort_by_key(|it| it.has_role(Role::ControlPlane));
        let (obstacle, mut last) = (self.agent_update_obstacle(), None);
        for (at, node) in nodes.into_iter().enumerate() {
            let turn = (at >= MAX_UPDATES).then_some("after those of other machines");
            if let Some(when) = obstacle.as_deref().or(turn) {
                let why = format!("outdated agents will be updated {when}");
                self.draft.postpone(node.id.agents(), why);
                continue;
            }
            let agents = self.outdated_agents(&node.id);
            let names: Vec<_> = agents.iter().map(ToString::to_string).collect();
            let why = format!("outdated {}", names.join(" and "));
            let failover = self.desired.get(&node.id.child("failover")).cloned();
            let step = self.draft.agent_update(&node.id, failover, &why);
            if let Some(before) = last.replace(step) {
                self.draft.after(step, before);
            }
        }
    }

    pub(super) fn outdated_agents(&self, machine: &ResourceId) -> Vec<AgentKind> {
        let reports = self.observed.machines.get(machine).into_iter().flatten();
        reports
            .flat_map(|it| it.software.outdated_agents())
            .collect()
    }

    fn agent_update_obstacle(&self) -> Option<String> {
        let topology = &self.desired.topology;
        if !self.draft.is_empty() {
            return Some("after the other changes".to_owned());
        }
        if let Some(node) = topology.nodes.iter().find(|it| !self.machine_works(it)) {
            return Some(format!("once {} is healthy", node.id));
        }
        let lacks_member =
            topology.manifest.spec.kubernetes.is_some() && !self.all_members_healthy();
        lacks_member.then(|| "once every etcd member is healthy".to_owned())
    }
}
