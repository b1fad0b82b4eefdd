//! Ceph's monitors: three on different workers, each with its data on the disk of its node. Rook replaces
//! one only while a majority has a quorum (Rook's documentation, "Monitor Health").

use super::nodes::StorageNodes;
use super::{StorageEnv, StorageNote};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::{Span, Time};
use quorate_model::storage::{MONITOR_REST, monitor_to_move};

/// The number of monitors.
pub(super) const MONITORS: usize = 3;

/// A monitor that is out of the quorum for so long fails over: Rook's `healthCheck.daemonHealth.mon.timeout`.
const FAILOVER: Span = Span::from_secs(600);

/// The same for one whose node is evacuated or deleted: one check of Rook, and the start of a pod.
const MOVE: Span = Span::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(super) struct Monitor {
    /// The index of its node.
    pub(super) node: usize,
    /// Since when it is out of the quorum.
    pub(super) out_since: Option<Time>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Monitors {
    /// Empty until there are nodes for all of them.
    pub(super) members: Vec<Monitor>,
    /// When a fault last took the disk of one.
    pub(super) struck_at: Option<Time>,
    /// When the youngest one has begun.
    newest_at: Time,
    /// When the orchestrator last removed one from Ceph's map.
    removed_at: Option<Time>,
}

impl Monitors {
    pub(super) fn majority(&self) -> usize {
        quorum(self.members.len() as u32) as usize
    }

    /// The nodes of those in the quorum.
    pub(super) fn in_quorum(&self) -> impl Iterator<Item = usize> {
        let members = self.members.iter().filter(|it| it.out_since.is_none());
        members.map(|monitor| monitor.node)
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.in_quorum().next().is_some()
    }

    /// The nodes of those that still have their data.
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
        let leaving = (0..self.members.len()).find(|at| self.is_leaving(*at, nodes, now));
        let is_noticed = self.removed_at.is_none_or(|at| now.since(at) >= MOVE);
        let is_due = leaving.is_some() || (self.members.len() < MONITORS && is_noticed);
        if is_due
            && self
                .in_quorum()
                .any(|at| env.reaches_api(nodes[at].spec.machine))
            && let Some(node) = self.add(nodes, leaving, now)
        {
            notes.push(StorageNote::MonitorMoved(nodes[node].spec.machine));
        }
    }

    /// The quorum is the first monitor that reaches a majority, with all that it reaches.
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

    fn is_leaving(&self, at: usize, nodes: &StorageNodes, now: Time) -> bool {
        let monitor = self.members[at];
        let node = &nodes[monitor.node];
        let lasts = |since: Option<Time>, span| since.is_some_and(|since| now.since(since) >= span);
        let timeout = if node.condition.is_registered {
            FAILOVER
        } else {
            MOVE
        };
        lasts(monitor.out_since, timeout) || lasts(node.evacuated_since, MOVE)
    }

    /// Whether the monitor on a node, if it has one, can move now.
    pub(super) fn can_leave(&self, nodes: &StorageNodes, node: usize) -> Result<(), &'static str> {
        let own = self.members.iter().position(|it| it.node == node);
        let mut others = self.members.iter().filter(|it| it.node != node);
        if own.is_none() {
            Ok(())
        } else if others.any(|other| other.out_since.is_some()) {
            Err("another monitor is out of the quorum")
        } else if self.free_node(nodes, own).is_none() {
            Err("no other node can take its monitor")
        } else {
            Ok(())
        }
    }

    /// The node of the monitor that could move now to a domain without one.
    pub(super) fn crowded(&self, nodes: &StorageNodes, now: Time) -> Option<usize> {
        let is_at_rest = self.in_quorum().count() == MONITORS
            && now.since(self.newest_at) >= MONITOR_REST
            && self.in_quorum().all(|at| nodes[at].is_open());
        if !is_at_rest {
            return None;
        }
        let domains: Vec<_> = self.in_quorum().map(|at| nodes[at].domain).collect();
        let open = nodes.iter().filter(|(_, node)| node.is_open());
        let at = monitor_to_move(&domains, open.map(|(_, node)| node.domain))?;
        Some(self.members[at].node)
    }

    /// Removes the monitor on a node from Ceph's map. The others are alone until Rook has replaced it.
    pub(super) fn remove(&mut self, node: usize, now: Time) {
        self.members.retain(|monitor| monitor.node != node);
        self.removed_at = Some(now);
    }

    /// The node for a new monitor in the place of the one at `leaving`: in a domain with few of the others.
    fn free_node(&self, nodes: &StorageNodes, leaving: Option<usize>) -> Option<usize> {
        let is_free = |at: usize| self.members.iter().all(|monitor| monitor.node != at);
        let crowd = |domain: u64| {
            let members = self.members.iter().enumerate();
            let others = members.filter(|(at, _)| Some(*at) != leaving);
            others
                .filter(|(_, it)| nodes[it.node].domain == domain)
                .count()
        };
        let free = nodes
            .iter()
            .filter(|(at, node)| node.is_open() && is_free(*at));
        let best = free.min_by_key(|(_, node)| (crowd(node.domain), &node.spec.id));
        best.map(|(at, _)| at)
    }

    /// Adds a monitor, in the place of the one at `leaving`. Returns its node.
    fn add(&mut self, nodes: &StorageNodes, leaving: Option<usize>, now: Time) -> Option<usize> {
        let node = self.free_node(nodes, leaving)?;
        self.newest_at = now;
        if let Some(at) = leaving {
            self.members.remove(at);
        }
        self.members.push(Monitor {
            node,
            out_since: None,
        });
        Some(node)
    }
}
