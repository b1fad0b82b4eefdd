//! The obstacles that currently keep the cluster from serving, according to the true state of the world. Read-only.
//! Obstacles that concern pods are found by `quorate-chaos` instead, which remembers where the pods were.

mod entries;
mod volumes;

use super::monitor::WorldMonitor;
use super::view::WorldView;
use crate::ids::EndpointId;
use crate::kube::PodProgress;
use crate::obstacle::{Obstacle, ObstacleKind, are_lost, spec_path};
use quorate_manifest::manifest::Role;
use quorate_manifest::quorum::quorum;
use quorate_manifest::text::count_text;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

impl WorldView<'_> {
    /// The machines that are off, paused, gone, or cut off by an outage of their provider.
    pub(super) fn lost_machines(&self) -> BTreeSet<EndpointId> {
        let is_lost = |endpoint: &EndpointId| {
            if self.shared.runs(*endpoint) {
                self.is_in_outage(*endpoint)
            } else {
                self.shared.machine(*endpoint).is_some()
            }
        };
        self.shared.endpoints().filter(is_lost).collect()
    }

    /// The obstacles on the path of clients' requests. They change only when machines change or the timeline grows.
    pub(super) fn obstacles_of_requests(&self, lost: &BTreeSet<EndpointId>) -> Vec<Obstacle> {
        let populations = 0..self.populations.count();
        let entries = populations.filter_map(|population| self.entry_obstacle(population, lost));
        entries.chain(self.network_obstacle(lost)).collect()
    }

    /// Why etcd has no leader, or `None` if it has one.
    pub(super) fn leader_obstacle(
        &self,
        monitor: &WorldMonitor,
        lost: &BTreeSet<EndpointId>,
    ) -> Option<Obstacle> {
        if monitor.leader().last()?.1.is_some() {
            return None;
        }
        let voters = self.etcd?.config().voters;
        let machines = voters.map(|member| self.shared.machine_of(member));
        let gone = machines.filter(|machine| lost.contains(machine));
        let gone: Vec<&str> = gone.map(|machine| self.shared.label(machine)).collect();
        let (total, remaining) = (voters.len(), voters.len() - gone.len());
        let pool_of = |label: &&str| label.split('/').next().unwrap_or_default().to_owned();
        let pools: Vec<String> = gone.iter().map(pool_of).collect();
        let size = |pool: &&String| pools.iter().filter(|other| other == pool).count();
        if remaining as u32 >= quorum(total as u32) {
            let machines = voters.map(|member| self.shared.machine_of(member));
            if let Some(obstacle) = self.relay_obstacle(&machines.collect::<Vec<_>>(), lost) {
                return Some(obstacle);
            }
            let text = match total {
                1 => "etcd has no leader: its only member is unreachable".to_owned(),
                _ => "etcd has no leader".to_owned(),
            };
            let field_path = match total {
                1 => self.pool_path(self.shared.label(self.shared.machine_of(voters.min()?))),
                _ => spec_path("kubernetes").field("etcd"),
            };
            return Some(Obstacle::new(ObstacleKind::Leader, text, field_path));
        }
        let text = format!(
            "etcd has no quorum: {}, which leaves {remaining} of {}",
            are_lost(&gone),
            count_text(total, "member")
        );
        let field_path = self.pool_path(pools.iter().rev().max_by_key(size)?);
        Some(Obstacle::new(ObstacleKind::Leader, text, field_path).persistent())
    }

    /// Finds two machines among `members` that cannot reach each other, because their relay node is lost.
    fn relay_obstacle(
        &self,
        members: &[EndpointId],
        lost: &BTreeSet<EndpointId>,
    ) -> Option<Obstacle> {
        let survivors = || members.iter().copied().filter(|it| !lost.contains(it));
        let mut pairs = survivors().flat_map(|a| survivors().map(move |b| (a, b)));
        let machines = pairs.find_map(|(a, b)| {
            let relay_node = self.shared.net.relay_node_between(a, b)?;
            (lost.contains(&relay_node) && !self.shared.reaches(a, b)).then_some([a, b, relay_node])
        })?;
        let [a, b, relay_node] = machines.map(|endpoint| self.shared.label(endpoint));
        let text = format!(
            "etcd has no leader: {a} and {b} cannot reach each other without their relay node {relay_node}"
        );
        Some(Obstacle::new(
            ObstacleKind::Leader,
            text,
            self.pool_path(relay_node),
        ))
    }

    /// The manifest path of a pool's size. `label` names the pool or one of its machines.
    fn pool_path(&self, label: &str) -> quorate_manifest::diagnostic::Path {
        let name = label.split('/').next().unwrap_or_default();
        let mut pools = self.manifest.spec.node_pools.iter().enumerate();
        let path = spec_path("nodePools");
        match pools.find(|(_, pool)| pool.name == name) {
            Some((at, pool)) if pool.hosts.is_empty() => path.index(at).field("count"),
            Some((at, _)) => path.index(at).field("hosts"),
            None => path,
        }
    }

    /// The current machines of the pools that a filter accepts.
    fn machines_of_pools(&self, is_selected: impl Fn(&str) -> bool) -> Vec<EndpointId> {
        let machines = self.shared.by_machine.iter();
        let selected = machines.filter(|(id, _): &(&ResourceId, _)| is_selected(id.pool()));
        selected.map(|(_, endpoint)| *endpoint).collect()
    }

    fn pool_has_role(&self, pool: &str, role: Role) -> bool {
        let mut pools = self.manifest.spec.node_pools.iter();
        pools.any(|it| it.name == pool && it.roles.contains(&role))
    }

    /// Finds two Ready workers that cannot reach each other. One worker represents all workers of its pool and zone.
    fn network_obstacle(&self, lost: &BTreeSet<EndpointId>) -> Option<Obstacle> {
        let mut workers = BTreeMap::new();
        for endpoint in self.machines_of_pools(|pool| self.pool_has_role(pool, Role::Worker)) {
            let machine = self.shared.machine(endpoint)?;
            if !lost.contains(&endpoint) && self.kube.readiness(endpoint) == Some(true) {
                let nat_key = self
                    .shared
                    .net
                    .endpoint(endpoint)
                    .behind_nat
                    .then_some(endpoint);
                workers
                    .entry((machine.id.pool(), &machine.place, nat_key))
                    .or_insert(endpoint);
            }
        }
        let mut pairs = workers
            .values()
            .flat_map(|a| workers.values().map(|b| (*a, *b)));
        let (a, b) = pairs.find(|(a, b)| a < b && !self.shared.reaches(*a, *b))?;
        let relay_node = self
            .shared
            .net
            .relay_node_between(a, b)
            .filter(|relay_node| lost.contains(relay_node));
        let [a, b] = [a, b].map(|endpoint| self.shared.label(endpoint));
        let (why, field_path) = match relay_node.map(|relay_node| self.shared.label(relay_node)) {
            Some(relay_node) => (
                format!(" without their relay node {relay_node}"),
                self.pool_path(relay_node),
            ),
            None => (String::new(), spec_path("providers")),
        };
        let text = format!(
            "{a} and {b} cannot reach each other{why}, but both are Ready, so requests still go \
             from one to the pods of the other"
        );
        Some(Obstacle::new(ObstacleKind::Network, text, field_path))
    }

    /// The drains that PodDisruptionBudgets block.
    pub(super) fn drain_obstacles(
        &self,
        drained: impl Iterator<Item = EndpointId>,
    ) -> Vec<Obstacle> {
        let mut obstacles = Vec::new();
        for node in drained {
            for (at, why) in self.blocking_budgets(node) {
                let workload = &self.manifest.spec.workloads[at];
                let field = match workload.min_available {
                    Some(_) => "minAvailable",
                    None => "replicas",
                };
                obstacles.push(Obstacle::new(
                    ObstacleKind::Drain(workload.name.clone()),
                    format!("the drain of {} waits: {why}", self.shared.label(node)),
                    spec_path("workloads").index(at).field(field),
                ));
            }
        }
        obstacles
    }

    /// Describes the first PodDisruptionBudget that blocks the drain of a node.
    pub(super) fn why_drain_waits(&self, node: EndpointId) -> Option<String> {
        self.blocking_budgets(node).next().map(|(_, why)| why)
    }

    /// Describes each PodDisruptionBudget that blocks the drain of a node, with the index of its workload.
    fn blocking_budgets(&self, node: EndpointId) -> impl Iterator<Item = (usize, String)> {
        let protected = self.kube.blocked_workloads(node).into_iter();
        protected.filter_map(|(id, budget)| {
            let mut workloads = self.manifest.spec.workloads.iter();
            let at = workloads.position(|it| it.name == self.kube.workload_name(id))?;
            let mut pods = self.kube.pod_statuses(id);
            let why = if pods.any(|pod| pod.progress == PodProgress::Unschedulable) {
                format!("{budget}, and no node can take the evicted pod")
            } else if let Some(refusal) = self.kube.webhook_refusal(id) {
                format!(
                    "{budget}, and the webhook {} refuses new pods",
                    refusal.webhook
                )
            } else {
                budget.to_string()
            };
            Some((at, why))
        })
    }
}
