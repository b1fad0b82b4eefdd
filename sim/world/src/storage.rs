//! Volumes and their replicas on the disks of machines: Longhorn, Ceph, and local volumes.
//!
//! The model polls the world at short intervals ([`SimStorage::observe`]). It detects unreachable replicas, creates new
//! ones, and reports which volumes are writable. This module does not depend on pods, providers or the orchestrator.
//!
//! Left out: the seconds in which writes wait for a replica that has just failed, Ceph's automatic rebalancing to new
//! disks, and the storage system's own disruption budgets. Without those budgets, a run shows what the data guard
//! achieves alone.

mod ceph;
mod env;
mod local;
mod longhorn;
mod losses;
mod monitors;
mod moves;
mod nodes;
mod provisioner;
mod replicas;
mod retained;
#[cfg(test)]
mod tests;
mod view;
mod volumes;

pub use env::{NodeCondition, StorageEnv, StorageNote, VolumeId, VolumeUse};
pub(crate) use losses::volume_name;
pub use losses::{DiskLoss, LostData};
pub(crate) use moves::{MoveEnd, SimMove};
pub use nodes::{COPY_RATE, StorageNodeSpec};
pub use replicas::COMPARE_SPEEDUP;

use crate::ids::EndpointId;
use ceph::SimCeph;
use nodes::StorageNodes;
use provisioner::Provisioner;
use quorate_manifest::manifest::{DataSet, Domain, StorageEngine};
use quorate_manifest::time::Span;
use replicas::ReplicaSet;
use std::collections::{BTreeMap, BTreeSet};
use volumes::{Backing, SimVolume, VolumeTemplate};

/// How often the model has to observe the world.
pub const INTERVAL: Span = Span::from_secs(2);

/// The replicated storage that is installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoragePool {
    /// The storage system.
    pub engine: StorageEngine,
    /// The number of replicas of each new volume.
    pub replicas: u32,
    /// The failure domain over which replicas are spread.
    pub spread: Domain,
    /// The fingerprint of the storage resource.
    pub fingerprint: u64,
}

/// All volumes of a cluster, and the disks that hold them.
#[derive(Debug, Clone, Default)]
pub struct SimStorage {
    pool: Option<StoragePool>,
    nodes: StorageNodes,
    /// The volume claim template of each workload, by workload number.
    templates: BTreeMap<u16, VolumeTemplate>,
    volumes: BTreeMap<VolumeId, SimVolume>,
    /// The volumes of removed database replicas, each with its machine.
    retained: BTreeMap<(VolumeId, EndpointId), SimVolume>,
    /// The moves of local volumes that have started.
    pub(crate) moves: BTreeMap<VolumeId, SimMove>,
    /// For each moved volume, the machine with its old copy. An entry is removed once the volume's pod is Ready again.
    pub(crate) previous_replicas: BTreeSet<(VolumeId, EndpointId)>,
    ceph: SimCeph,
    /// The built-in provisioner. With `None`, the user provides local volumes, which are available at any time.
    provisioner: Option<Provisioner>,
    is_active: bool,
}

impl SimStorage {
    /// Installs the replicated storage, or changes its settings. Ceph's pool never gets fewer replicas.
    pub fn install(&mut self, pool: StoragePool) {
        let old_ceph = self
            .pool
            .filter(|old| old.engine == StorageEngine::RookCeph);
        let replicas = old_ceph.map_or(0, |old| old.replicas).max(pool.replicas);
        self.pool = Some(StoragePool { replicas, ..pool });
        self.nodes.enroll_all(pool.engine, pool.spread);
        self.is_active = true;
    }

    /// Removes the replicated storage and its volumes, because the cluster is rebuilt from scratch.
    pub fn uninstall(&mut self) {
        (self.pool, self.ceph) = (None, SimCeph::default());
        self.nodes.unenroll_all();
        self.volumes
            .retain(|_, it| matches!(it.backing, Backing::Local(_)));
    }

    /// The replicated storage that is installed.
    #[must_use]
    pub fn pool(&self) -> Option<StoragePool> {
        self.pool
    }

    /// Makes the pods of a workload claim volumes from now on. The volumes come from the replicated storage if it is
    /// installed, unless they are local.
    pub fn add_workload(&mut self, workload: u16, name: &str, data: DataSet) {
        let template = VolumeTemplate {
            workload: name.to_owned(),
            data,
            engine: self.pool.filter(|_| !data.local).map(|pool| pool.engine),
        };
        self.templates.insert(workload, template);
        self.is_active = true;
    }

    /// Whether the model has to observe the world. Once true, this stays true.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// The numbers of the workloads that have volumes.
    pub fn workloads(&self) -> impl Iterator<Item = u16> {
        self.templates.keys().copied()
    }

    /// Whether the pod of a volume can use it.
    #[must_use]
    pub fn is_writable(&self, id: VolumeId) -> bool {
        self.volumes.get(&id).is_some_and(|it| it.is_writable)
    }

    /// The name of a volume's claim, as a StatefulSet generates it.
    #[must_use]
    pub fn claim_name(&self, id: VolumeId) -> String {
        let workload = &self.templates[&id.workload].workload;
        format!("default/data-{workload}-{}", id.slot)
    }

    /// Call this before [`Self::observe`] if the cluster has the built-in provisioner of local volumes. `nodes` are
    /// ordered by the preference of the provisioner's pod.
    pub fn observe_provisioner(&mut self, env: &impl StorageEnv, nodes: &[EndpointId]) {
        self.provisioner.get_or_insert_default().observe(env, nodes);
    }

    /// Whether the built-in provisioner was ever observed. The provisioner stays installed even if the manifest no
    /// longer lists it.
    #[must_use]
    pub fn has_provisioner(&self) -> bool {
        self.provisioner.is_some()
    }

    /// Call this once per [`INTERVAL`], with all volumes that pods have ever claimed.
    pub fn observe(&mut self, env: &impl StorageEnv, uses: &[VolumeUse]) -> Vec<StorageNote> {
        let mut notes = Vec::new();
        self.nodes.observe(env);
        let retained = self.retained.values().filter_map(SimVolume::own_set);
        for set in all_sets(&self.volumes, &self.ceph).chain(retained) {
            set.count_usage(&mut self.nodes);
        }
        for usage in uses {
            if !self.volumes.contains_key(&usage.id) {
                self.provision(env, usage);
            }
        }
        self.observe_ceph(env, uses, &mut notes);
        for usage in uses {
            self.observe_volume(env, usage, &mut notes);
            self.observe_move(env, usage);
        }
        notes
    }

    /// The bytes that are being copied, or are queued for copying.
    #[must_use]
    pub fn bytes_to_copy(&self) -> u64 {
        let sets = all_sets(&self.volumes, &self.ceph);
        sets.map(ReplicaSet::bytes_to_copy).sum()
    }
}

fn all_sets<'a>(
    volumes: &'a BTreeMap<VolumeId, SimVolume>,
    ceph: &'a SimCeph,
) -> impl Iterator<Item = &'a ReplicaSet> {
    let of_volumes = volumes.values().filter_map(SimVolume::own_set);
    of_volumes.chain(&ceph.groups)
}
