//! Volume replicas: where the storage system places them, which remain after a loss, and what is rebuilt.
//!
//! Longhorn puts each volume's replicas on different nodes: the first beside the pod (best-effort data locality), and
//! the others in failure domains without a replica, least filled node first. A local volume stays on the node where its
//! pod first ran. The `ceph` module describes how Ceph differs. This module does not know how long a rebuild takes.

use super::replica_nodes::ReplicaNodes;
use super::{PodPlacement, RemainingMonitors, SchedulerInput};
use quorate_manifest::manifest::{Domain, StorageEngine};
use schemars::JsonSchema;
use serde::Serialize;

/// A pod's volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Volume")]
pub struct PlacedVolume {
    /// Index of its workload in the manifest.
    pub workload: usize,
    /// The number of its pod, from 0.
    pub number: usize,
    /// Its size in bytes.
    pub bytes: u64,
    /// Its copies; none: its pod never had a node, so there is no volume.
    #[serde(rename = "copies")]
    pub replicas: Option<VolumeReplicas>,
}

/// The copies of a volume, by index of their nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Copies")]
pub enum VolumeReplicas {
    /// A complete copy on each of these nodes.
    Whole(Vec<usize>),
    /// Divided over all nodes with storage.
    Parts,
    /// Outside the replicated storage: on its pod's first node only.
    Local(usize),
    /// No disk has room for it.
    #[serde(rename = "no-room")]
    NoCapacity,
}

impl PlacedVolume {
    /// The nodes with a full replica.
    pub(crate) fn nodes(&self) -> &[usize] {
        match &self.replicas {
            Some(VolumeReplicas::Whole(nodes)) => nodes,
            Some(VolumeReplicas::Local(node)) => std::slice::from_ref(node),
            Some(VolumeReplicas::Parts | VolumeReplicas::NoCapacity) | None => &[],
        }
    }
}

/// The state of a volume after a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct VolumeState {
    /// Index of its workload in the manifest.
    pub workload: usize,
    /// Copies that it should have.
    pub replicas: u32,
    /// Copies that are left; for divided volumes, of the worst placement group.
    pub left: u32,
    /// Whether a disk had room for it.
    pub fits: bool,
    /// Whether it can be read.
    pub readable: bool,
    /// Whether it can be written.
    pub writable: bool,
    /// Whether it cannot, but can again when the storage has rebuilt its copies.
    pub awaits_rebuild: bool,
}

/// What the storage system copies again after it has given up the lost copies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Rebuild")]
pub struct VolumeRebuild {
    /// Index in [`PodPlacement::volumes`].
    pub volume: usize,
    /// Bytes to copy.
    pub bytes: u64,
    /// The nodes that receive them; for divided volumes, all remaining nodes with storage.
    pub onto: Vec<usize>,
    /// Copies without a place until lost nodes come back.
    #[serde(rename = "homeless")]
    pub unplaced: u32,
}

impl SchedulerInput {
    /// The node's failure domain for spreading replicas, from the label that the storage system reads. If only the
    /// nodes have to differ, Longhorn still prefers another zone.
    pub(super) fn replica_domain(&self, node: usize) -> usize {
        let spread = self.storage.as_ref().map_or(Domain::Node, |it| it.spread);
        let domain = match spread {
            Domain::Node => Domain::Zone,
            Domain::Zone | Domain::Region | Domain::Provider => spread,
        };
        self.nodes[node].labels[domain as usize]
    }
}

impl PodPlacement {
    /// The volume of a pod, if its workload has data.
    #[must_use]
    pub fn volume(&self, workload: usize, ordinal: usize) -> Option<&PlacedVolume> {
        self.input.requests[workload].volume_bytes?;
        let earlier = self.input.requests[..workload].iter();
        let earlier = earlier.filter(|request| request.volume_bytes.is_some());
        let first: usize = earlier.map(|request| request.replicas as usize).sum();
        let found = &self.volumes[first + ordinal];
        assert_eq!((found.workload, found.number), (workload, ordinal));
        Some(found)
    }

    /// The remaining Ceph monitors, if Ceph is the storage engine.
    pub(crate) fn ceph_monitors(&self) -> Option<RemainingMonitors> {
        self.ceph.map(|ceph| ceph.monitors)
    }

    /// Creates volumes for pods that have a node for the first time.
    pub(super) fn provision(&mut self) {
        let mut volumes = std::mem::take(&mut self.volumes);
        if volumes.is_empty() {
            for (workload, request) in self.input.requests.iter().enumerate() {
                let Some(bytes) = request.volume_bytes else {
                    continue;
                };
                volumes.extend((0..request.replicas as usize).map(|number| PlacedVolume {
                    workload,
                    number,
                    bytes,
                    replicas: None,
                }));
            }
        }
        let new_node = |volume: &PlacedVolume| {
            let node = self.pods[volume.workload][volume.number];
            node.filter(|_| volume.replicas.is_none())
        };
        if volumes.iter().any(|volume| new_node(volume).is_some()) {
            let mut nodes = self.replica_nodes(&volumes);
            // When Ceph is full, no volume accepts writes.
            let replicated = volumes.iter();
            let replicated = replicated.filter(|it| !self.input.requests[it.workload].is_local);
            let bytes = replicated.map(|volume| volume.bytes);
            let fits_in_ceph = self.input.fits_in_ceph(bytes.fold(0, u64::saturating_add));
            for volume in &mut volumes {
                if let Some(node) = new_node(volume) {
                    volume.replicas =
                        Some(self.place_replicas(volume, node, &mut nodes, fits_in_ceph));
                }
            }
        }
        self.volumes = volumes;
        self.ceph = self.input.ceph_after(&self.lost);
    }

    /// The remaining nodes with storage, and the space that `volumes` use on them.
    fn replica_nodes(&self, volumes: &[PlacedVolume]) -> ReplicaNodes {
        let mut stored = vec![0; self.input.nodes.len()];
        let mut local_free = Vec::from_iter(self.input.nodes.iter().map(|it| it.local_capacity));
        for volume in volumes {
            let is_local = self.input.requests[volume.workload].is_local;
            for node in volume.nodes() {
                match &mut local_free[*node] {
                    Some(free) if is_local => *free = free.saturating_sub(volume.bytes),
                    _ => stored[*node] += volume.bytes,
                }
            }
        }
        let storage = self.input.storage.as_ref();
        let spread = storage.map_or(Domain::Node, |storage| storage.spread);
        let domain = |node: usize| {
            let is_available = self.input.nodes[node].stores_volumes && self.lost.spares(node);
            is_available.then(|| self.input.replica_domain(node))
        };
        let domains = (0..stored.len()).map(domain).collect();
        let capacities = self
            .input
            .nodes
            .iter()
            .map(|it| it.volume_capacity)
            .collect();
        ReplicaNodes::new(
            stored,
            capacities,
            local_free,
            domains,
            spread == Domain::Node,
        )
    }

    fn place_replicas(
        &self,
        volume: &PlacedVolume,
        pod_node: usize,
        nodes: &mut ReplicaNodes,
        fits_in_ceph: bool,
    ) -> VolumeReplicas {
        let bytes = volume.bytes;
        let placed = match self.input.storage_of(volume.workload) {
            None => nodes
                .store_locally(pod_node, bytes)
                .then_some(VolumeReplicas::Local(pod_node)),
            Some(storage) if storage.engine == StorageEngine::RookCeph => {
                fits_in_ceph.then_some(VolumeReplicas::Parts)
            }
            Some(storage) => {
                let mut replica_nodes = Vec::new();
                if storage.replicas > 0 && nodes.store(pod_node, bytes) {
                    replica_nodes.push(pod_node);
                }
                let missing = storage.replicas as usize - replica_nodes.len();
                let other_nodes = nodes.choose(&replica_nodes, missing, bytes);
                replica_nodes.extend(other_nodes);
                (!replica_nodes.is_empty()).then_some(VolumeReplicas::Whole(replica_nodes))
            }
        };
        placed.unwrap_or(VolumeReplicas::NoCapacity)
    }

    /// The state of a volume, before anything is rebuilt.
    #[must_use]
    pub fn state(&self, volume: &PlacedVolume) -> VolumeState {
        let storage = self.input.storage_of(volume.workload);
        let ceph = self.ceph.filter(|_| storage.is_some());
        let left = match ceph.filter(|_| volume.replicas == Some(VolumeReplicas::Parts)) {
            Some(ceph) => ceph.replicas_left,
            None => volume
                .nodes()
                .iter()
                .filter(|node| self.lost.spares(**node))
                .count() as u32,
        };
        let has_quorum = ceph.is_none_or(|ceph| ceph.monitors.left >= ceph.monitors.needed);
        let works = has_quorum && left >= storage.map_or(1, |storage| storage.replicas_to_write());
        VolumeState {
            workload: volume.workload,
            replicas: storage.map_or(1, |storage| storage.replicas),
            left,
            fits: volume.replicas != Some(VolumeReplicas::NoCapacity),
            readable: works,
            writable: works,
            awaits_rebuild: !works
                && has_quorum
                && left > 0
                && ceph.is_some_and(|ceph| ceph.can_rebuild),
        }
    }

    /// The rebuilds that the storage system starts on the remaining nodes, for each volume that is missing replicas but
    /// has at least one left.
    #[must_use]
    pub fn rebuilds(&self) -> Vec<VolumeRebuild> {
        let Some(storage) = &self.input.storage else {
            return Vec::new();
        };
        let mut nodes_left = self.replica_nodes(&self.volumes);
        let (surviving, target) = self.input.surviving_replicas(&self.lost, storage.replicas);
        let ceph_is_damaged = self.ceph.is_some_and(|ceph| ceph.is_damaged);
        let remaining = || {
            let nodes = 0..self.input.nodes.len();
            nodes.filter(|node| self.input.nodes[*node].stores_volumes && self.lost.spares(*node))
        };
        let mut rebuilds = Vec::new();
        for (at, volume) in self.volumes.iter().enumerate() {
            let state = self.state(volume);
            let (bytes, onto, unplaced) = match &volume.replicas {
                Some(VolumeReplicas::Whole(nodes))
                    if state.left > 0 && state.left < state.replicas =>
                {
                    let live_replicas = nodes.iter().copied().filter(|n| self.lost.spares(*n));
                    let live_replicas: Vec<usize> = live_replicas.collect();
                    let missing = state.replicas - state.left;
                    let onto = nodes_left.choose(&live_replicas, missing as usize, volume.bytes);
                    let copied = onto.len() as u32;
                    (volume.bytes * u64::from(copied), onto, missing - copied)
                }
                Some(VolumeReplicas::Parts) if state.left > 0 && ceph_is_damaged => {
                    let share = (f64::from(target) - surviving).max(0.0);
                    let bytes = libm::round(volume.bytes as f64 * share) as u64;
                    (bytes, remaining().collect(), storage.replicas - target)
                }
                Some(
                    VolumeReplicas::Whole(_)
                    | VolumeReplicas::Parts
                    | VolumeReplicas::Local(_)
                    | VolumeReplicas::NoCapacity,
                )
                | None => continue,
            };
            rebuilds.push(VolumeRebuild {
                volume: at,
                bytes,
                onto,
                unplaced,
            });
        }
        rebuilds
    }
}
