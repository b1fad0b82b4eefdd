//! Ceph's monitors: three on different workers, each with its data on the disk of its node. Rook replaces a monitor
//! only while the others have a quorum (Rook's documentation, "Monitor Health").

use super::nodes::StorageNodes;
use super::{StorageEnv, StorageNote};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::{Span, Time};
use quorate_model::storage::{MONITOR_COOLDOWN, monitor_to_move};

pub(super) const MONITORS: usize = 3;

/// A monitor fails over after this time out of the quorum (Rook's `healthCheck.daemonHealth.mon.timeout`).
const FAILOVER_TIME: Span = Span::from_secs(600);

/// The failover time of a monitor whose node is evacuated or deleted: one health check, and the start of a pod.
const MOVE_TIME: Span = Span::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(super) struct Monitor {
    /// The index of the monitor's node.
    pub(super) node: usize,
    /// When the monitor left the quorum.
    pub(super) out_since: Option<Time>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Monitors {
    /// Empty until there are enough nodes for all monitors.
    pub(super) members: Vec<Monitor>,
    /// When a fault last destroyed a monitor's disk.
    pub(super) last_fault_at: Option<Time>,
    /// When the newest monitor started.
    newest_at: Time,
    /// When the orchestrator last removed a monitor from Ceph's monitor map.
    removed_at: Option<Time>,
}

impl Monitors {
    pub(super) fn majority(&self) -> usize {
        quorum(self.members.len() as u32) as usize
    }

    /// The nodes of the monitors in the quorum.
    pub(super) fn in_quorum(&self) -> impl Iterator<Item = usize> {
        let members = self.members.iter().filter(|it| it.out_since.is_none());
        members.map(|monitor| monitor.node)
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.in_quorum().next().is_some()
    }

    /// The nodes of the monitors that still have their data.
    pub(super) fn holders(&self, nodes: &StorageNodes) -> impl Iterator<Item = usize> {
        let members = self.members.iter().map(|monitor| monitor.node);
        members.filter(|at| !nodes[*at].is_wiped)
    }

    pub(super) fn observe(
        &mut self,
        nodes: &StorageNodes,
        env: &impl StorageEnv,
        notes: &mut Vec<StorageNote>,
    ) {
        let now = env.now();
        if self.members.is_empty() {
            while self.members.len() < MONITORS && self.add(nodes, None, now).is_some() {}
            if self.members.len() < MONITORS {
                self.members.clear();
            }
            return;
        }
        let had_quorum = self.has_quorum();
        self.elect(nodes, env);
        if self.has_quorum() != had_quorum {
            notes.push(StorageNote::MonitorQuorum(!had_quorum));
        }
        let replaced = (0..self.members.len()).find(|at| self.must_fail_over(*at, nodes, now));
        let has_noticed_removal = self.removed_at.is_none_or(|at| now.since(at) >= MOVE_TIME);
        let is_due = replaced.is_some() || (self.members.len() < MONITORS && has_noticed_removal);
        if is_due
            && self
                .in_quorum()
                .any(|at| env.reaches_api(nodes[at].spec.machine))
            && let Some(node) = self.add(nodes, replaced, now)
        {
            notes.push(StorageNote::MonitorMoved(nodes[node].spec.machine));
        }
    }

    /// The quorum consists of the first monitor that reaches a majority, and all monitors that it reaches.
    fn elect(&mut self, nodes: &StorageNodes, env: &impl StorageEnv) {
        let follows = |leader: usize, other: usize| {
            let [leader, other] = [&nodes[leader], &nodes[other]];
            leader.works() && other.works() && env.reaches(leader.spec.machine, other.spec.machine)
        };
        let members = || self.members.iter().map(|monitor| monitor.node);
        let leads =
            |at: &usize| members().filter(|it| follows(*at, *it)).count() >= self.majority();
        let leader = members().find(leads);
        for monitor in &mut self.members {
            let is_in = leader.is_some_and(|leader| follows(leader, monitor.node));
            monitor.out_since = (!is_in).then(|| monitor.out_since.unwrap_or(env.now()));
        }
    }

    fn must_fail_over(&self, index: usize, nodes: &StorageNodes, now: Time) -> bool {
        let monitor = self.members[index];
        let node = &nodes[monitor.node];
        let has_elapsed =
            |since: Option<Time>, span| since.is_some_and(|since| now.since(since) >= span);
        let timeout = if node.condition.is_registered {
            FAILOVER_TIME
        } else {
            MOVE_TIME
        };
        has_elapsed(monitor.out_since, timeout) || has_elapsed(node.evacuated_since, MOVE_TIME)
    }

    /// Checks that the monitor on a node, if it has one, can move now.
    pub(super) fn check_can_move(
        &self,
        nodes: &StorageNodes,
        node: usize,
    ) -> Result<(), &'static str> {
        let index = self.members.iter().position(|it| it.node == node);
        let mut others = self.members.iter().filter(|it| it.node != node);
        if index.is_none() {
            Ok(())
        } else if others.any(|other| other.out_since.is_some()) {
            Err("another monitor is out of the quorum")
        } else if self.free_node(nodes, index).is_none() {
            Err("no other node can take its monitor")
        } else {
            Ok(())
        }
    }

    /// The node of a monitor that could now move to a failure domain without a monitor.
    pub(super) fn node_to_vacate(&self, nodes: &StorageNodes, now: Time) -> Option<usize> {
        let is_at_rest = self.in_quorum().count() == MONITORS
            && now.since(self.newest_at) >= MONITOR_COOLDOWN
            && self.in_quorum().all(|at| nodes[at].is_schedulable());
        if !is_at_rest {
            return None;
        }
        let domains: Vec<_> = self.in_quorum().map(|at| nodes[at].domain).collect();
        let usable = nodes.iter().filter(|(_, node)| node.is_schedulable());
        let at = monitor_to_move(&domains, usable.map(|(_, node)| node.domain))?;
        Some(self.members[at].node)
    }

    /// Removes the monitor on a node from Ceph's monitor map. One monitor is missing until Rook has replaced it.
    pub(super) fn remove(&mut self, node: usize, now: Time) {
        self.members.retain(|monitor| monitor.node != node);
        self.removed_at = Some(now);
    }

    /// The node for a monitor that replaces the one at index `replaced`, in the domain with the fewest monitors.
    fn free_node(&self, nodes: &StorageNodes, replaced: Option<usize>) -> Option<usize> {
        let is_free = |at: usize| self.members.iter().all(|monitor| monitor.node != at);
        let monitors_in = |domain: u64| {
            let members = self.members.iter().enumerate();
            let others = members.filter(|(at, _)| Some(*at) != replaced);
            others
                .filter(|(_, it)| nodes[it.node].domain == domain)
                .count()
        };
        let free = nodes
            .iter()
            .filter(|(at, node)| node.is_schedulable() && is_free(*at));
        let best = free.min_by_key(|(_, node)| (monitors_in(node.domain), &node.spec.id));
        best.map(|(at, _)| at)
    }

    /// Adds a monitor in place of the one at index `replaced`. Returns its node.
    fn add(&mut self, nodes: &StorageNodes, replaced: Option<usize>, now: Time) -> Option<usize> {
        let node = self.free_node(nodes, replaced)?;
        self.newest_at = now;
        if let Some(at) = replaced {
            self.members.remove(at);
        }
        self.members.push(Monitor {
            node,
            out_since: None,
        });
        Some(node)
    }
}
