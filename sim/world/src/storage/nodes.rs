//! Workers as the storage system sees them: their disks, and where a new replica can go.
//!
//! A machine that returns under its old name with an empty disk gets a new entry.

use super::{INTERVAL, NodeCondition, SimStorage, StorageEnv};
use crate::ids::EndpointId;
use quorate_manifest::manifest::{DiskCapacity, Domain, StorageEngine};
use quorate_manifest::time::Time;
use quorate_model::random::{hash_name, mix};
use quorate_model::resource::ResourceId;
use std::ops::{Index, IndexMut};

/// The rate at which data is copied to one machine's disk, in bytes per second: the baseline of AWS's gp3.
pub const COPY_RATE: u64 = 125_000_000;

/// A worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageNodeSpec {
    /// The machine's resource ID.
    pub id: ResourceId,
    /// The machine's endpoint in the world.
    pub machine: EndpointId,
    /// The machine's provider, region and zone.
    pub location: [String; 3],
    /// Whether the node has no taint that repels the pods of the storage system.
    pub takes_pods: bool,
    /// The capacity for volumes in bytes; `None` means unlimited.
    pub capacity: Option<u64>,
    /// The capacity for local volumes, if they do not share `capacity`.
    pub local_capacity: Option<DiskCapacity>,
}

#[derive(Debug, Clone)]
pub(super) struct StorageNode {
    pub(super) spec: StorageNodeSpec,
    /// A hash that identifies the node's failure domain.
    pub(super) domain: u64,
    /// Whether the node's disk is gone.
    pub(super) is_wiped: bool,
    /// Whether the node is registered with the replicated storage.
    pub(super) is_enrolled: bool,
    /// Whether the node has joined a running Ceph cluster with an empty disk that Rook has not examined yet.
    pub(super) awaits_osd: bool,
    /// When the orchestrator started to move all replicas off the node.
    pub(super) evacuated_since: Option<Time>,
    pub(super) condition: NodeCondition,
    /// The total size of the replicas on the node, in bytes.
    pub(super) used_bytes: u64,
    /// The bytes that volumes use of the node's `local_capacity`.
    local_used_bytes: u64,
    /// The bytes that may still be copied to the node in this interval.
    pub(super) bandwidth: u64,
}

impl StorageNode {
    /// Whether the storage system's processes run on the node, and its disk exists.
    pub(super) fn works(&self) -> bool {
        let node = self.condition;
        node.is_running && node.is_registered && !node.is_drained && !self.is_wiped
    }

    /// Whether the storage system may place new data on the node.
    pub(super) fn is_schedulable(&self) -> bool {
        let accepts = self.condition.is_ready && !self.condition.is_cordoned;
        self.works() && accepts && self.is_enrolled && self.evacuated_since.is_none()
    }

    pub(super) fn has_space(&self, bytes: u64) -> bool {
        let capacity = self.spec.capacity;
        capacity.is_none_or(|capacity| {
            capacity > 0 && self.used_bytes.saturating_add(bytes) <= capacity
        })
    }

    pub(super) fn has_local_space(&self, bytes: u64) -> bool {
        let Some(capacity) = self.spec.local_capacity else {
            return self.has_space(bytes);
        };
        let used_bytes = self.local_used_bytes.saturating_add(bytes);
        capacity
            .bytes()
            .is_none_or(|capacity| used_bytes <= capacity)
    }

    pub(super) fn store(&mut self, bytes: u64, is_local: bool) {
        if is_local && self.spec.local_capacity.is_some() {
            self.local_used_bytes += bytes;
        } else {
            self.used_bytes += bytes;
        }
    }
}

/// All workers that have ever existed, by index.
#[derive(Debug, Clone, Default)]
pub(super) struct StorageNodes {
    all: Vec<StorageNode>,
    /// The installed storage system, and the failure domain over which it spreads replicas.
    system: Option<(StorageEngine, Domain)>,
}

impl Index<usize> for StorageNodes {
    type Output = StorageNode;
    fn index(&self, at: usize) -> &StorageNode {
        &self.all[at]
    }
}

impl IndexMut<usize> for StorageNodes {
    fn index_mut(&mut self, at: usize) -> &mut StorageNode {
        &mut self.all[at]
    }
}

impl StorageNodes {
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, &StorageNode)> {
        self.all.iter().enumerate()
    }

    /// The node entry for a machine's current disk.
    pub(super) fn index_of(&self, machine: EndpointId) -> Option<usize> {
        let is_current = |node: &StorageNode| node.spec.machine == machine && !node.is_wiped;
        self.all.iter().position(is_current)
    }

    /// The nodes that the replicated storage knows by this name.
    pub(super) fn enrolled_as(&self, id: &ResourceId) -> Vec<usize> {
        let all = self.iter();
        let named = all.filter(|(_, node)| node.is_enrolled && node.spec.id == *id);
        named.map(|(at, _)| at).collect()
    }

    pub(super) fn enroll_all(&mut self, engine: StorageEngine, spread: Domain) {
        self.system = Some((engine, spread));
        for at in 0..self.all.len() {
            self.enroll(at);
        }
    }

    pub(super) fn unenroll_all(&mut self) {
        self.system = None;
        for node in &mut self.all {
            (node.is_enrolled, node.awaits_osd, node.evacuated_since) = (false, false, None);
        }
    }

    /// Registers a node with the replicated storage. Longhorn ties a node name to the disk that it first saw there
    /// (longhorn-manager, `DiskFilesystemChanged`), so a replacement stores nothing until the old node is removed.
    pub(super) fn enroll(&mut self, at: usize) {
        let Some((engine, spread)) = self.system else {
            return;
        };
        let node = &self.all[at];
        let is_taken =
            engine == StorageEngine::Longhorn && !self.enrolled_as(&node.spec.id).is_empty();
        let node = &mut self.all[at];
        node.is_enrolled |= node.spec.takes_pods && !node.is_wiped && !is_taken;
        let [provider, region, zone] = &node.spec.location;
        node.domain = hash_name(&match spread {
            Domain::Provider => provider.clone(),
            Domain::Region => format!("{provider}/{region}"),
            Domain::Zone => format!("{provider}/{region}/{zone}"),
            Domain::Node => node.spec.id.to_string(),
        });
    }

    /// Starts an interval: reads each node's condition, and resets its usage and bandwidth.
    pub(super) fn observe(&mut self, env: &impl StorageEnv) {
        for node in &mut self.all {
            node.condition = env.node(node.spec.machine);
            (node.used_bytes, node.local_used_bytes) = (0, 0);
            node.bandwidth = COPY_RATE * INTERVAL.as_secs();
        }
    }

    /// The node for a new replica: `preferred` if possible, otherwise the least used one. `salt` breaks ties.
    pub(super) fn best(
        &self,
        bytes: u64,
        fits: impl Fn(usize) -> bool,
        preferred: Option<EndpointId>,
        salt: u64,
    ) -> Option<usize> {
        let all = self.iter();
        let accepts =
            |node: &StorageNode| node.is_schedulable() && !node.awaits_osd && node.has_space(bytes);
        let usable = all.filter(|(at, node)| accepts(node) && fits(*at));
        let rank = |(_, node): &(usize, &StorageNode)| {
            let is_not_preferred = Some(node.spec.machine) != preferred;
            (
                is_not_preferred,
                node.used_bytes,
                mix(salt ^ node.spec.id.stable_hash()),
            )
        };
        usable.min_by_key(rank).map(|(at, _)| at)
    }
}

impl SimStorage {
    /// Adds a worker that has joined the cluster, or updates its spec.
    pub fn join(&mut self, spec: StorageNodeSpec) {
        let awaits_osd = self.has_ceph() && spec.capacity != Some(0);
        let nodes = &mut self.nodes;
        let at = nodes.index_of(spec.machine).unwrap_or_else(|| {
            nodes.all.push(StorageNode {
                spec: spec.clone(),
                domain: 0,
                is_wiped: false,
                is_enrolled: false,
                awaits_osd,
                evacuated_since: None,
                condition: NodeCondition::default(),
                used_bytes: 0,
                local_used_bytes: 0,
                bandwidth: 0,
            });
            nodes.all.len() - 1
        });
        // A machine keeps the disks with which it was created.
        let capacity = nodes[at].spec.capacity.filter(|_| nodes[at].is_enrolled);
        nodes[at].spec = StorageNodeSpec {
            capacity: capacity.or(spec.capacity),
            ..spec
        };
        nodes.enroll(at);
    }

    /// A replacement worker that stores nothing, because Longhorn still associates its name with the lost disk of its
    /// predecessor.
    #[must_use]
    pub fn blocked_successor(&self) -> Option<&ResourceId> {
        let nodes = self.nodes.iter().map(|(_, node)| node);
        let unused = nodes.filter(|it| it.spec.takes_pods && !it.is_wiped && !it.is_enrolled);
        let mut names = unused.map(|node| &node.spec.id);
        names.find(|id| !self.nodes.enrolled_as(id).is_empty())
    }

    /// Moves all replicas off a machine, starting at `since`. `None` cancels the evacuation.
    ///
    /// # Errors
    /// Why the storage cannot accept commands now.
    pub fn evacuate(&mut self, id: &ResourceId, since: Option<Time>) -> Result<(), &'static str> {
        self.check_accepts_commands()?;
        for at in self.nodes.enrolled_as(id) {
            if since.is_some() {
                self.ceph.monitors.check_can_move(&self.nodes, at)?;
            }
            let started = &mut self.nodes[at].evacuated_since;
            *started = since.map(|since| started.unwrap_or(since));
        }
        Ok(())
    }
}
