//! The replicas of one piece of data: a volume, or a Ceph placement group. Replicas fall behind, catch up, and are
//! rebuilt on other disks. This module does not depend on which storage system manages them.

use super::nodes::StorageNodes;
use super::{INTERVAL, StorageEnv};
use crate::ids::EndpointId;
use crate::net::FlowLimits;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;
use std::collections::BTreeSet;

/// A replica that is unreachable for this long is rebuilt elsewhere: Longhorn's `replica-replenishment-wait-interval`,
/// and Ceph's `mon_osd_down_out_interval`.
const REBUILD_AFTER: Span = Span::from_secs(600);

/// How many times faster it is to compare a returning replica's blocks than to copy them. This is an estimate, not a
/// measurement.
pub const COMPARE_SPEEDUP: u64 = 100;

#[derive(Debug, Clone, Copy)]
pub(super) struct VolumeReplica {
    /// The index of the replica's node.
    pub(super) node: usize,
    /// The bytes that the replica is missing; 0 if it has every acknowledged write.
    pub(super) missing_bytes: u64,
    /// When the replica became unreachable for the storage system.
    pub(super) down_since: Option<Time>,
}

impl VolumeReplica {
    /// Whether the replica is reachable and has every acknowledged write.
    pub(super) fn is_good(&self) -> bool {
        self.missing_bytes == 0 && self.down_since.is_none()
    }

    pub(super) fn is_down_for(&self, now: Time, span: Span) -> bool {
        self.down_since
            .is_some_and(|since| now.since(since) >= span)
    }
}

#[derive(Debug, Clone)]
pub(super) struct ReplicaSet {
    /// A random value that breaks ties between nodes.
    salt: u64,
    /// The size of one replica.
    pub(super) bytes: u64,
    pub(super) desired: u32,
    pub(super) replicas: Vec<VolumeReplica>,
    /// When a fault last affected a replica that had every write.
    pub(super) last_fault_at: Option<Time>,
    /// Whether a replica is missing because no node can take it.
    pub(super) needs_node: bool,
    pub(super) is_local: bool,
}

impl ReplicaSet {
    /// Creates a set without replicas.
    pub(super) fn new(seed: u64, bytes: u64, desired: u32) -> Self {
        Self {
            salt: mix(seed),
            is_local: false,
            bytes,
            desired,
            replicas: Vec::new(),
            last_fault_at: None,
            needs_node: false,
        }
    }

    /// Replaces all replicas with new, complete ones, as many as the nodes allow. Returns false if there are none.
    pub(super) fn create(
        &mut self,
        now: Time,
        nodes: &mut StorageNodes,
        preferred: Option<EndpointId>,
    ) -> bool {
        self.replicas.clear();
        self.add_missing(now, nodes, preferred);
        for replica in &mut self.replicas {
            replica.missing_bytes = 0;
        }
        !self.replicas.is_empty()
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = usize> {
        self.replicas.iter().map(|replica| replica.node)
    }

    /// Adds the size of each replica to the used space of its node.
    pub(super) fn count_usage(&self, nodes: &mut StorageNodes) {
        for node in self.nodes() {
            nodes[node].store(self.bytes, self.is_local);
        }
    }

    pub(super) fn good(&self) -> impl Iterator<Item = &VolumeReplica> {
        self.replicas.iter().filter(|replica| replica.is_good())
    }

    /// The nodes whose disks have every acknowledged write, whether they work or not.
    pub(super) fn holders(&self, nodes: &StorageNodes) -> impl Iterator<Item = usize> {
        let complete = self
            .replicas
            .iter()
            .filter(|replica| replica.missing_bytes == 0);
        complete.map(|it| it.node).filter(|at| !nodes[*at].is_wiped)
    }

    pub(super) fn is_lost(&self, nodes: &StorageNodes) -> bool {
        self.holders(nodes).next().is_none()
    }

    /// Records which replicas the storage system reaches now.
    pub(super) fn update_reachability(&mut self, now: Time, is_reached: impl Fn(usize) -> bool) {
        for replica in &mut self.replicas {
            let since = replica.down_since.unwrap_or(now);
            replica.down_since = (!is_reached(replica.node)).then_some(since);
        }
    }

    /// Records a write of `bytes`. Replicas that have been down for at least `timeout` miss it.
    pub(super) fn write(&mut self, now: Time, nodes: &StorageNodes, timeout: Span, bytes: u64) {
        for replica in &mut self.replicas {
            if !replica.is_down_for(now, timeout) {
                continue;
            }
            let node = &nodes[replica.node];
            if replica.missing_bytes == 0 && !node.is_wiped && !node.condition.is_drained {
                self.last_fault_at = Some(now);
            }
            let missing = replica.missing_bytes.max(self.bytes / COMPARE_SPEEDUP);
            replica.missing_bytes = missing.saturating_add(bytes).min(self.bytes).max(1);
        }
    }

    /// Adds an empty replica for each one that is missing, timed out or evacuated, in a domain without a replica.
    pub(super) fn add_missing(
        &mut self,
        now: Time,
        nodes: &mut StorageNodes,
        preferred: Option<EndpointId>,
    ) {
        loop {
            let stays = |replica: &&VolumeReplica| {
                nodes[replica.node].evacuated_since.is_none()
                    && !replica.is_down_for(now, REBUILD_AFTER)
            };
            let staying = self.replicas.iter().filter(stays);
            let domains: BTreeSet<u64> = staying.map(|it| nodes[it.node].domain).collect();
            self.needs_node = domains.len() < self.desired as usize;
            if !self.needs_node {
                return;
            }
            let fits = |at| !domains.contains(&nodes[at].domain) && self.nodes().all(|it| it != at);
            let Some(node) = nodes.best(self.bytes, fits, preferred, self.salt) else {
                return;
            };
            nodes[node].used_bytes += self.bytes;
            self.replicas.push(VolumeReplica {
                node,
                missing_bytes: self.bytes.max(1),
                down_since: None,
            });
        }
    }

    /// Whether the set needs no work: it has the desired replicas, all good and on nodes that are not evacuated.
    pub(super) fn is_settled(&self, nodes: &StorageNodes) -> bool {
        let stays = |it: &VolumeReplica| it.is_good() && nodes[it.node].evacuated_since.is_none();
        self.replicas.len() == self.desired as usize && self.replicas.iter().all(stays)
    }

    /// Copies one interval's data, limited by the disk and one TCP flow. Returns a node whose replica has just become
    /// complete, if any.
    pub(super) fn fill(
        &mut self,
        nodes: &mut StorageNodes,
        env: &impl StorageEnv,
    ) -> Option<usize> {
        let mut filled = None;
        for at in 0..self.replicas.len() {
            let replica = self.replicas[at];
            if replica.missing_bytes == 0 || replica.down_since.is_some() {
                continue;
            }
            let target = nodes[replica.node].spec.machine;
            let sources = self.good().map(|good| nodes[good.node].spec.machine);
            let sources = sources.filter(|source| env.reaches(target, *source));
            let Some(round_trip) = sources.map(|source| env.round_trip(source, target)).min()
            else {
                continue;
            };
            let bandwidth = &mut nodes[replica.node].bandwidth;
            let flow = FlowLimits::DEFAULT.bytes_in(INTERVAL, round_trip);
            let copied = replica.missing_bytes.min(flow).min(*bandwidth);
            *bandwidth -= copied;
            self.replicas[at].missing_bytes -= copied;
            filled = filled.or((copied == replica.missing_bytes).then_some(replica.node));
        }
        filled
    }

    /// Drops all other replicas once there are enough good ones in different domains, on nodes that are not evacuated.
    pub(super) fn drop_surplus(&mut self, nodes: &StorageNodes) {
        let mut domains = BTreeSet::new();
        let staying = self.good().filter(|replica| {
            let node = &nodes[replica.node];
            node.evacuated_since.is_none() && domains.insert(node.domain)
        });
        let kept: Vec<VolumeReplica> = staying.take(self.desired as usize).copied().collect();
        if kept.len() == self.desired as usize {
            self.replicas = kept;
        }
    }

    pub(super) fn bytes_to_copy(&self) -> u64 {
        let reached = self.replicas.iter().filter(|it| it.down_since.is_none());
        let has_source = self.good().next().is_some();
        reached
            .filter(|_| has_source)
            .map(|it| it.missing_bytes)
            .sum()
    }
}
