//! The state that the storage system reports about itself. It lags: a replica on a lost disk counts as good until the
//! storage system detects the loss.

use super::ceph::{self, POOL, min_size};
use super::losses::volume_name;
use super::monitors::MONITORS;
use super::replicas::ReplicaSet;
use super::{Backing, SimStorage, SimVolume, StorageEnv, VolumeId, all_sets, longhorn};
use quorate_manifest::time::Span;
use quorate_model::call::{
    DataView, StorageNodeView, VolumeReplicaState, VolumeReplicaView, VolumeSystem, VolumeView,
};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

impl SimStorage {
    /// The volumes and the nodes, as the cluster shows them.
    #[must_use]
    pub fn view(&self, env: &impl StorageEnv) -> DataView {
        let read_error = self.check_accepts_commands().err().map(str::to_owned);
        let has_started = !self.ceph.monitors.members.is_empty();
        DataView {
            engine: self.pool.map(|pool| pool.engine),
            volumes: self.volume_views(env, |_| true),
            nodes: self.node_views(),
            bytes_to_copy: self.bytes_to_copy(),
            unusable: read_error.clone().or_else(|| self.disk_shortage()),
            unread: read_error.filter(|_| has_started),
            details: self.ceph_details(env.now()),
            ..DataView::default()
        }
    }

    /// The volumes with their replicas: all of Ceph's, and the other volumes that `include` selects.
    pub(crate) fn volume_views(
        &self,
        env: &impl StorageEnv,
        include: impl Fn(VolumeId) -> bool,
    ) -> Vec<VolumeView> {
        let views = self.volumes.iter().filter(|(id, _)| include(**id));
        let views = views.filter_map(|(id, volume)| self.volume_view(env, *id, volume));
        let mut volumes: Vec<VolumeView> = views.collect();
        if !self.ceph.monitors.members.is_empty() {
            volumes.push(self.monitors_view(env));
        }
        if !self.ceph.groups.is_empty() && self.check_accepts_commands().is_ok() {
            volumes.extend(self.group_views(env));
        }
        volumes.sort_by(|one, other| (one.system, &one.name).cmp(&(other.system, &other.name)));
        volumes
    }

    fn volume_view(
        &self,
        env: &impl StorageEnv,
        id: VolumeId,
        volume: &SimVolume,
    ) -> Option<VolumeView> {
        let (system, set, needed, replicas) = match &volume.backing {
            Backing::Local(set) => (VolumeSystem::Local, set, 0, self.local_replica(env, set)),
            Backing::Longhorn(set) => {
                let replicas = self.replica_views(env, set, longhorn::TIMEOUT);
                (
                    VolumeSystem::Longhorn,
                    set,
                    volume.is_attached.into(),
                    replicas,
                )
            }
            Backing::Ceph => return None,
        };
        Some(VolumeView {
            system,
            name: volume_name(id),
            claims: vec![self.claim_name(id)],
            bytes: set.bytes,
            desired: set.desired,
            needed,
            unused: false,
            replicas,
        })
    }

    /// The replica of a local volume. Kubernetes knows only the name of the node, not what is on its disk.
    fn local_replica(&self, env: &impl StorageEnv, set: &ReplicaSet) -> Vec<VolumeReplicaView> {
        let replica = |at: usize| {
            let id = &self.nodes[at].spec.id;
            let mut named = self.nodes.iter().filter(|(_, node)| node.spec.id == *id);
            if named.any(|(_, node)| env.node(node.spec.machine).is_ready) {
                (at, VolumeReplicaState::Good)
            } else {
                (at, VolumeReplicaState::Unknown)
            }
        };
        self.by_machine(set.nodes().map(replica))
    }

    /// The reported replicas of a set. The storage system detects an unreachable replica after `timeout`.
    fn replica_views(
        &self,
        env: &impl StorageEnv,
        set: &ReplicaSet,
        timeout: Span,
    ) -> Vec<VolumeReplicaView> {
        self.by_machine(set.replicas.iter().map(|replica| {
            let is_up = env.node(self.nodes[replica.node].spec.machine).is_ready
                && !replica.is_down_for(env.now(), timeout);
            let state = match (is_up, replica.missing_bytes) {
                (true, 0) => VolumeReplicaState::Good,
                (true, _) => VolumeReplicaState::Rebuilding,
                (false, _) => VolumeReplicaState::Unknown,
            };
            (replica.node, state)
        }))
    }

    /// The best replica state for each machine name, ordered by name.
    fn by_machine(
        &self,
        replicas: impl Iterator<Item = (usize, VolumeReplicaState)>,
    ) -> Vec<VolumeReplicaView> {
        let mut best: BTreeMap<&ResourceId, VolumeReplicaState> = BTreeMap::new();
        for (node, state) in replicas {
            let best_state = best.entry(&self.nodes[node].spec.id).or_insert(state);
            *best_state = state.min(*best_state);
        }
        let view = |(machine, state): (&ResourceId, VolumeReplicaState)| VolumeReplicaView {
            machine: machine.clone(),
            state,
        };
        best.into_iter().map(view).collect()
    }

    fn ceph_claims(&self) -> Vec<String> {
        let claims = self
            .ceph_volumes()
            .into_iter()
            .map(|id| self.claim_name(id));
        claims.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// One entry for all placement groups with the same replicas.
    fn group_views(&self, env: &impl StorageEnv) -> Vec<VolumeView> {
        let claims = self.ceph_claims();
        let mut views: Vec<VolumeView> = Vec::new();
        for group in &self.ceph.groups {
            let replicas = self.replica_views(env, group, ceph::GRACE);
            match views.iter_mut().find(|view| view.replicas == replicas) {
                Some(view) => view.bytes += group.bytes,
                None => views.push(VolumeView {
                    system: VolumeSystem::Ceph,
                    name: POOL.to_owned(),
                    claims: claims.clone(),
                    bytes: group.bytes,
                    desired: group.desired,
                    needed: min_size(group.desired),
                    unused: false,
                    replicas,
                }),
            }
        }
        views
    }

    fn monitors_view(&self, env: &impl StorageEnv) -> VolumeView {
        let monitors = &self.ceph.monitors;
        let replicas = monitors.members.iter().map(|monitor| {
            let is_ready = env.node(self.nodes[monitor.node].spec.machine).is_ready;
            if is_ready && monitor.out_since.is_none() {
                (monitor.node, VolumeReplicaState::Good)
            } else {
                (monitor.node, VolumeReplicaState::Unknown)
            }
        });
        VolumeView {
            system: VolumeSystem::CephMonitors,
            name: "monitors".to_owned(),
            claims: self.ceph_claims(),
            bytes: 0,
            desired: MONITORS as u32,
            needed: monitors.majority() as u32,
            unused: false,
            replicas: self.by_machine(replicas),
        }
    }

    fn node_views(&self) -> Vec<StorageNodeView> {
        let enrolled = self.nodes.iter().filter(|(_, node)| node.is_enrolled);
        let views = enrolled.map(|(at, node)| {
            let evacuating = node.evacuated_since.is_some();
            let view = StorageNodeView {
                machine: node.spec.id.clone(),
                evacuating,
                in_use: evacuating.then(|| self.evacuation_blocker(at)).flatten(),
            };
            (&node.spec.id, view)
        });
        views.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Why a replica or monitor cannot leave an evacuated node.
    fn evacuation_blocker(&self, node: usize) -> Option<String> {
        let mut sets = all_sets(&self.volumes, &self.ceph);
        let why = if sets.any(|set| set.needs_node && set.nodes().any(|at| at == node)) {
            Some("no other node can take a replica")
        } else {
            self.ceph.monitors.check_can_move(&self.nodes, node).err()
        };
        why.map(str::to_owned)
    }

    /// Why there are too few disks for a new volume, if there are.
    fn disk_shortage(&self) -> Option<String> {
        let pool = self.pool?;
        let needed = if self.has_ceph() {
            min_size(pool.replicas)
        } else {
            1
        };
        let nodes = self.nodes.iter().map(|(_, node)| node);
        let disks = nodes.filter(|it| it.is_enrolled && it.works() && it.spec.capacity != Some(0));
        let domains: BTreeSet<u64> = disks.map(|node| node.domain).collect();
        let found = domains.len();
        (found < needed as usize).then(|| {
            format!("{found} failure domains have working disks, but a volume needs {needed}")
        })
    }
}
