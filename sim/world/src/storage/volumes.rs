//! Individual volumes: when they are provisioned, where their data is, and whether they are writable.

use super::replicas::ReplicaSet;
use super::{
    INTERVAL, SimStorage, StorageEnv, StorageNote, VolumeId, VolumeUse, ceph, local, longhorn,
};
use crate::ids::EndpointId;
use quorate_manifest::manifest::{DataSet, StorageEngine};
use quorate_manifest::time::{Span, Time};
use quorate_model::resource::ResourceId;

/// The volume that each pod of a workload claims.
#[derive(Debug, Clone)]
pub(super) struct VolumeTemplate {
    pub(super) workload: String,
    pub(super) data: DataSet,
    /// The storage system that has the volumes; `None` for local volumes on the pod's node.
    pub(super) engine: Option<StorageEngine>,
}

impl VolumeTemplate {
    pub(super) fn bytes_per_interval(&self) -> u64 {
        // Rates are in thousandths per second.
        let writes = self.data.writes.map_or(0, |rate| rate.0);
        let per_second = writes.saturating_mul(self.data.bytes_per_write().0) / 1_000;
        per_second.saturating_mul(INTERVAL.as_secs())
    }
}

/// Where the data of a volume is stored.
#[derive(Debug, Clone)]
pub(super) enum Backing {
    Local(ReplicaSet),
    Longhorn(ReplicaSet),
    /// In all placement groups of the pool.
    Ceph,
}

#[derive(Debug, Clone)]
pub(super) struct SimVolume {
    pub(super) backing: Backing,
    /// Whether a pod has the volume attached.
    pub(super) is_attached: bool,
    pub(super) is_writable: bool,
    /// When the pod's writes started to stall.
    stalled_since: Option<Time>,
}

impl SimVolume {
    /// The volume's replicas, unless it shares them with other volumes.
    pub(super) fn own_set(&self) -> Option<&ReplicaSet> {
        match &self.backing {
            Backing::Local(set) | Backing::Longhorn(set) => Some(set),
            Backing::Ceph => None,
        }
    }

    pub(super) fn own_set_mut(&mut self) -> Option<&mut ReplicaSet> {
        match &mut self.backing {
            Backing::Local(set) | Backing::Longhorn(set) => Some(set),
            Backing::Ceph => None,
        }
    }
}

impl SimStorage {
    /// Provisions the volume of a pod that has a node, if there is enough free space.
    pub(super) fn provision(&mut self, env: &impl StorageEnv, usage: &VolumeUse) {
        let Some(machine) = usage.machine else {
            return;
        };
        let template = &self.templates[&usage.id.workload];
        let bytes = template.data.size.0;
        let backing = match template.engine {
            None if self.provisioner.as_ref().is_some_and(|it| !it.works(env)) => None,
            None => local::create(&mut self.nodes, bytes, machine).map(Backing::Local),
            Some(StorageEngine::Longhorn) => {
                let desired = self.pool.map_or(1, |pool| pool.replicas);
                let mut set = ReplicaSet::new(usage.id.number(), bytes, desired);
                let is_placed = set.create(env.now(), &mut self.nodes, Some(machine));
                is_placed.then_some(Backing::Longhorn(set))
            }
            Some(StorageEngine::RookCeph) => self.ceph.has_quorum().then(|| {
                self.ceph.add_image(bytes);
                Backing::Ceph
            }),
        };
        let volume = backing.map(|backing| SimVolume {
            backing,
            is_attached: false,
            is_writable: true,
            stalled_since: None,
        });
        self.volumes.extend(volume.map(|it| (usage.id, it)));
    }

    pub(super) fn observe_volume(
        &mut self,
        env: &impl StorageEnv,
        usage: &VolumeUse,
        notes: &mut Vec<StorageNote>,
    ) {
        let Some(volume) = self.volumes.get_mut(&usage.id) else {
            return;
        };
        let nodes = &mut self.nodes;
        let client = usage
            .machine
            .filter(|machine| env.node(*machine).is_running);
        let (is_served, timeout) = match &mut volume.backing {
            Backing::Local(set) => {
                // A volume of the built-in provisioner cannot be mounted if its directory is missing, so it is not
                // recreated empty.
                if self.provisioner.is_none() {
                    notes.extend(local::refill(set, nodes, usage, client));
                }
                (local::serves(set, nodes, client), Span::ZERO)
            }
            Backing::Longhorn(set) => {
                let written = self.templates[&usage.id.workload].bytes_per_interval();
                notes.extend(longhorn::repair(set, nodes, env, usage, written));
                (longhorn::serves(set, nodes, env, client), longhorn::TIMEOUT)
            }
            Backing::Ceph => (self.ceph.serves(nodes, env, client), ceph::GRACE),
        };
        let now = env.now();
        let since = volume.stalled_since.unwrap_or(now);
        volume.stalled_since = (!is_served).then_some(since);
        volume.is_attached = usage.machine.is_some();
        let is_writable = is_served || (usage.is_in_use && now.since(since) < timeout);
        if std::mem::replace(&mut volume.is_writable, is_writable) != is_writable {
            notes.push(StorageNote::Writable(usage.id, is_writable));
        }
    }

    /// The name of the machine to which a volume is bound, if it is a local volume.
    #[must_use]
    pub fn local_machine(&self, id: VolumeId) -> Option<&ResourceId> {
        let Backing::Local(set) = &self.volumes.get(&id)?.backing else {
            return None;
        };
        set.nodes().next().map(|at| &self.nodes[at].spec.id)
    }

    /// Whether a volume was provisioned. It may have lost its data since.
    #[must_use]
    pub fn exists(&self, id: VolumeId) -> bool {
        self.volumes.contains_key(&id)
    }

    /// Whether a machine could take a new local volume of the same size as the volume `id`.
    #[must_use]
    pub fn has_space(&self, id: VolumeId, machine: EndpointId) -> bool {
        let bytes = self.templates[&id.workload].data.size.0;
        let node = self.nodes.index_of(machine);
        node.is_some_and(|at| self.nodes[at].has_local_space(bytes))
    }

    /// Deletes the claim of a local volume, and its data. The next pod gets an empty volume.
    #[cfg(test)]
    pub(super) fn delete_local(&mut self, id: VolumeId) {
        self.volumes.remove(&id);
    }
}
