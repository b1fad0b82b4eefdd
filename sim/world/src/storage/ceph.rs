//! Ceph: one pool whose placement groups are spread over one OSD on each node. Every volume has data in every group, so
//! it is writable only while all groups have `min_size` good replicas, and the monitors have a quorum.

mod operator;

use super::monitors::Monitors;
use super::nodes::StorageNodes;
use super::replicas::ReplicaSet;
use super::{SimStorage, StorageEnv, StorageNote, VolumeUse};
use crate::ids::EndpointId;
use operator::RookOperator;
use quorate_manifest::manifest::StorageEngine;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::StorageDetails;
use quorate_model::resource::ResourceId;

/// The name of the pool.
pub(super) const POOL: &str = "replicated";

/// How long writes wait for an unresponsive OSD (`osd_heartbeat_grace`).
pub(super) const GRACE: Span = Span::from_secs(20);

/// The number of placement groups that Ceph's PG autoscaler chooses for one pool on a few OSDs, given its target of 100
/// per OSD.
const GROUPS: u64 = 128;

#[derive(Debug, Clone, Default)]
pub(super) struct SimCeph {
    pub(super) monitors: Monitors,
    operator: RookOperator,
    /// The placement groups. There are none before the first volume.
    pub(super) groups: Vec<ReplicaSet>,
    /// The total size of all volumes.
    bytes: u64,
    /// Whether the replicas of all volumes exceed the capacity of the disks.
    is_full: bool,
}

/// The number of good replicas that a pool of this size needs for writes (`osd_pool_default_min_size`).
pub(super) fn min_size(size: u32) -> u32 {
    size - size / 2
}

impl SimCeph {
    pub(super) fn has_quorum(&self) -> bool {
        self.monitors.has_quorum()
    }

    /// Adds a volume to the pool.
    pub(super) fn add_image(&mut self, bytes: u64) {
        self.bytes += bytes;
    }

    /// Whether a pod on the machine `client` can write; with `None`, whether any pod can.
    pub(super) fn serves(
        &self,
        nodes: &StorageNodes,
        env: &impl StorageEnv,
        client: Option<EndpointId>,
    ) -> bool {
        let is_reachable =
            |at: usize| client.is_none_or(|client| env.reaches(client, nodes[at].spec.machine));
        let reachable: Vec<bool> = nodes
            .iter()
            .map(|(at, it)| it.works() && is_reachable(at))
            .collect();
        let is_active = |group: &ReplicaSet| {
            let good = group.good().filter(|good| reachable[good.node]);
            good.count() >= min_size(group.desired) as usize
        };
        let has_monitor = self.monitors.in_quorum().any(|at| reachable[at]);
        has_monitor && !self.is_full && !self.groups.is_empty() && self.groups.iter().all(is_active)
    }

    /// Updates the groups' size and replica count, and places the groups if they do not exist yet.
    fn resize(&mut self, nodes: &mut StorageNodes, env: &impl StorageEnv, size: u32) {
        let bytes = self.bytes / GROUPS;
        let osds = nodes.iter().filter(|(_, node)| node.is_enrolled);
        let capacity: Option<u64> = osds.map(|(_, node)| node.spec.capacity).sum();
        self.is_full =
            capacity.is_some_and(|capacity| self.bytes.saturating_mul(size.into()) > capacity);
        while self.bytes > 0 && (self.groups.len() as u64) < GROUPS {
            let mut group = ReplicaSet::new(self.groups.len() as u64, bytes, size);
            if !group.create(env.now(), nodes, None) {
                self.groups.clear();
                return;
            }
            self.groups.push(group);
        }
        for group in &mut self.groups {
            (group.bytes, group.desired) = (bytes, size);
        }
    }

    /// Runs one interval of recovery, in which pods write `written` bytes, and returns whether recovery has just
    /// finished. An OSD is up while it reaches a monitor of the quorum.
    fn recover(&mut self, nodes: &mut StorageNodes, env: &impl StorageEnv, written: u64) -> bool {
        let now = env.now();
        let reaches_monitor = |machine: EndpointId| {
            let mut quorum = self.monitors.in_quorum();
            quorum.any(|monitor| env.reaches(machine, nodes[monitor].spec.machine))
        };
        let osds = nodes.iter();
        let up = osds.map(|(_, node)| node.works() && reaches_monitor(node.spec.machine));
        let up: Vec<bool> = up.collect();
        let mut has_filled = false;
        for group in &mut self.groups {
            group.update_reachability(now, |at| up[at]);
            let good = group.good().count();
            if good == 0 || group.is_settled(nodes) {
                continue;
            }
            if good >= min_size(group.desired) as usize {
                group.write(now, nodes, GRACE, written / GROUPS);
            }
            group.add_missing(now, nodes, None);
            has_filled |= group.fill(nodes, env).is_some();
            group.drop_surplus(nodes);
        }
        has_filled && self.groups.iter().all(|group| group.bytes_to_copy() == 0)
    }
}

impl SimStorage {
    pub(super) fn has_ceph(&self) -> bool {
        let engine = self.pool.map(|pool| pool.engine);
        engine == Some(StorageEngine::RookCeph)
    }

    /// Fails if the storage cannot accept commands, which is the case while Ceph's monitors have no quorum.
    pub(super) fn check_accepts_commands(&self) -> Result<(), &'static str> {
        if self.has_ceph() && !self.ceph.has_quorum() {
            Err("Ceph's monitors have no quorum")
        } else {
            Ok(())
        }
    }

    /// The problems of Rook that the orchestrator could fix.
    pub(super) fn ceph_details(&self, now: Time) -> StorageDetails {
        if !self.has_ceph() || !self.ceph.has_quorum() {
            return StorageDetails::default();
        }
        let name = |at: usize| self.nodes[at].spec.id.clone();
        let nodes_without_osd = self.ceph.operator.nodes_without_osd(&self.nodes);
        StorageDetails {
            monitor_to_move: self
                .ceph
                .monitors
                .node_to_vacate(&self.nodes, now)
                .map(name),
            without_osd: nodes_without_osd.map(name).collect(),
            ..StorageDetails::default()
        }
    }

    /// Lets Rook replace the monitor on a machine, if it should still move to a failure domain that has no monitor.
    ///
    /// # Errors
    /// Why the storage cannot accept commands now.
    pub fn move_monitor(&mut self, now: Time, machine: &ResourceId) -> Result<(), &'static str> {
        self.check_accepts_commands()?;
        let crowded = self.ceph.monitors.node_to_vacate(&self.nodes, now);
        if let Some(node) = crowded.filter(|at| self.nodes[*at].spec.id == *machine) {
            self.ceph.monitors.remove(node, now);
        }
        Ok(())
    }

    /// Restarts Rook's operator.
    ///
    /// # Errors
    /// Why the storage cannot accept commands now.
    pub fn restart_rook(&mut self) -> Result<(), &'static str> {
        if !self.ceph.monitors.members.is_empty() {
            self.check_accepts_commands()?;
        }
        self.ceph.operator = RookOperator::default();
        Ok(())
    }

    pub(super) fn observe_ceph(
        &mut self,
        env: &impl StorageEnv,
        uses: &[VolumeUse],
        notes: &mut Vec<StorageNote>,
    ) {
        let Some(pool) = self.pool.filter(|_| self.has_ceph()) else {
            return;
        };
        self.ceph.monitors.observe(&self.nodes, env, notes);
        if !self.ceph.has_quorum() {
            return;
        }
        let groups = &self.ceph.groups;
        self.ceph.operator.observe(&mut self.nodes, groups);
        let writers = uses.iter().filter(|it| it.is_in_use);
        let written = writers.map(|it| self.templates[&it.id.workload].bytes_per_interval());
        self.ceph.resize(&mut self.nodes, env, pool.replicas);
        if self.ceph.recover(&mut self.nodes, env, written.sum()) {
            notes.push(StorageNote::Recovered);
        }
    }
}
