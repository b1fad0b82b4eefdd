//! Rolling updates of the agents: one machine at a time, and control plane nodes last.
//!
//! An agent that restarts drops its relays and forgets which machines are lost, so updates wait for a healthy cluster.

use super::PlanBuilder;
use quorate_manifest::manifest::Role;
use quorate_model::call::AgentKind;
use quorate_model::resource::ResourceId;
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Updates the outdated agents of one machine. The next plan observes the health of the cluster again.
    pub(super) fn update_agents(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let mut nodes: Vec<_> = (topology.nodes.iter())
            .filter(|it| !self.outdated_agents(&it.id).is_empty())
            .collect();
        if nodes.is_empty() {
            return;
        }
        nodes.sort_by_key(|it| it.has_role(Role::ControlPlane));
        let mut obstacle = self.agent_update_obstacle();
        for node in nodes {
            let mut reports = self.observed.machines[&node.id].iter();
            let relay_wait = reports.any(|it| it.software.uses_relays);
            let relay_wait = relay_wait
                .then_some("once the machine needs no relay, which a restart would interrupt");
            if let Some(when) = relay_wait.or(obstacle.as_deref()) {
                let why = format!("outdated agents will be updated {when}");
                self.draft.postpone(node.id.agents(), why);
                continue;
            }
            let agents = self.outdated_agents(&node.id);
            let names: Vec<_> = agents.iter().map(ToString::to_string).collect();
            let why = format!("outdated {}", names.join(" and "));
            let failover = self.desired.get(&node.id.child("failover")).cloned();
            self.draft.agent_update(&node.id, failover, &why);
            obstacle = Some("after those of other machines".to_owned());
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
        if let Some(node) = topology
            .nodes
            .iter()
            .find(|it| !self.is_machine_healthy(it))
        {
            return Some(format!("once {} is healthy", node.id));
        }
        let has_unhealthy_member =
            topology.manifest.spec.kubernetes.is_some() && !self.all_members_healthy();
        has_unhealthy_member.then(|| "once every etcd member is healthy".to_owned())
    }
}
