//! Volumes and their copies on the disks of machines: Longhorn, Ceph, and volumes on one node.
//!
//! The model looks at the world at short intervals ([`SimStorage::observe`]). It notices copies that are
//! away, makes new ones, and says which volumes take writes. Must not know pods, providers or the
//! orchestrator.
//!
//! Left out: the seconds in which writes wait for a copy that has just failed, Ceph's moves to new disks
//! that nobody asked for, and the disruption budgets of the storage itself. Without those a run shows what
//! the orchestrator's guard does alone.

mod ceph;
mod env;
mod local;
mod longhorn;
mod losses;
mod monitors;
mod nodes;
mod replicas;
#[cfg(test)]
mod tests;
mod view;

pub use env::{NodeCondition, StorageEnv, StorageNote, VolumeId, VolumeUse};
pub use losses::{DiskLoss, LostData};
pub use nodes::{COPY_RATE, StorageNodeSpec};
pub use replicas::COMPARED;

use ceph::SimCeph;
use nodes::StorageNodes;
use quorate_engine::manifest::{DataSet, Domain, StorageEngine};
use quorate_engine::time::{Span, Time};
use replicas::ReplicaSet;
use std::collections::BTreeMap;

/// How often the model has to observe the world.
pub const INTERVAL: Span = Span::from_secs(2);

/// The replicated storage that is installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoragePool {
    /// The system.
    pub engine: StorageEngine,
    /// The copies of each new volume.
    pub replicas: u32,
    /// Copies are kept apart by this domain.
    pub spread: Domain,
    /// The fingerprint of its resource.
    pub fingerprint: u64,
}

/// What each pod of a workload claims.
#[derive(Debug, Clone)]
struct ClaimTemplate {
    workload: String,
    data: DataSet,
    /// What keeps the volumes; `None`: the node of the pod.
    engine: Option<StorageEngine>,
}

impl ClaimTemplate {
    /// Bytes that a pod writes in one interval.
    fn written(&self) -> u64 {
        // Rates are in thousandths per second.
        let writes = self.data.writes.map_or(0, |rate| rate.0);
        let per_second = writes.saturating_mul(self.data.bytes_per_write().0) / 1_000;
        per_second.saturating_mul(INTERVAL.as_secs())
    }
}

/// Where the data of a volume are.
#[derive(Debug, Clone)]
enum Backing {
    Local(ReplicaSet),
    Longhorn(ReplicaSet),
    /// In all placement groups of the pool.
    Ceph,
}

#[derive(Debug, Clone)]
struct SimVolume {
    backing: Backing,
    /// A pod has it.
    is_attached: bool,
    is_writable: bool,
    /// Since when the writes of its pod wait.
    stalled_since: Option<Time>,
}

/// All volumes of a cluster, and the disks that hold them.
#[derive(Debug, Clone, Default)]
pub struct SimStorage {
    pool: Option<StoragePool>,
    nodes: StorageNodes,
    templates: BTreeMap<u16, ClaimTemplate>,
    volumes: BTreeMap<VolumeId, SimVolume>,
    ceph: SimCeph,
    is_active: bool,
}

impl SimStorage {
    /// Installs the replicated storage, or changes its settings. Ceph's pool never gets fewer copies.
    pub fn install(&mut self, pool: StoragePool) {
        let ceph = self
            .pool
            .filter(|old| old.engine == StorageEngine::RookCeph);
        let replicas = ceph.map_or(0, |old| old.replicas).max(pool.replicas);
        self.pool = Some(StoragePool { replicas, ..pool });
        self.nodes.serve(pool.engine, pool.spread);
        self.is_active = true;
    }

    /// The cluster begins anew, without the replicated storage and its volumes.
    pub fn uninstall(&mut self) {
        (self.pool, self.ceph) = (None, SimCeph::default());
        self.nodes.unlist();
        self.volumes
            .retain(|_, it| matches!(it.backing, Backing::Local(_)));
    }

    /// The replicated storage that is installed.
    #[must_use]
    pub fn pool(&self) -> Option<StoragePool> {
        self.pool
    }

    /// The pods of a workload claim volumes from now on: of the replicated storage if that is installed.
    pub fn add_workload(&mut self, number: u16, name: &str, data: DataSet) {
        let template = ClaimTemplate {
            workload: name.to_owned(),
            data,
            engine: self.pool.map(|pool| pool.engine),
        };
        self.templates.insert(number, template);
        self.is_active = true;
    }

    /// Whether it has to observe the world. That never ends.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// The numbers of the workloads with volumes.
    pub fn workloads(&self) -> impl Iterator<Item = u16> {
        self.templates.keys().copied()
    }

    /// Whether the pod of a volume can use it.
    #[must_use]
    pub fn is_writable(&self, id: VolumeId) -> bool {
        self.volumes.get(&id).is_some_and(|it| it.is_writable)
    }

    /// The name of a volume's claim, as a StatefulSet gives it.
    #[must_use]
    pub fn claim(&self, id: VolumeId) -> String {
        let workload = &self.templates[&id.workload].workload;
        format!("default/data-{workload}-{}", id.slot)
    }

    /// To be called once in each [`INTERVAL`], with all volumes that pods have ever claimed.
    pub fn observe(&mut self, env: &impl StorageEnv, uses: &[VolumeUse]) -> Vec<StorageNote> {
        let mut notes = Vec::new();
        self.nodes.observe(env);
        for set in all_sets(&self.volumes, &self.ceph) {
            self.nodes.count_in(set);
        }
        for claimed in uses {
            if !self.volumes.contains_key(&claimed.id) {
                self.provision(env, claimed);
            }
        }
        self.observe_ceph(env, uses, &mut notes);
        for claimed in uses {
            self.observe_volume(env, claimed, &mut notes);
        }
        notes
    }

    /// Makes the volume of a pod that has a node, if there is room for it.
    fn provision(&mut self, env: &impl StorageEnv, claimed: &VolumeUse) {
        let Some(machine) = claimed.machine else {
            return;
        };
        let template = &self.templates[&claimed.id.workload];
        let bytes = template.data.size.0;
        let backing = match template.engine {
            None => local::create(&mut self.nodes, bytes, machine).map(Backing::Local),
            Some(StorageEngine::Longhorn) => {
                let wanted = self.pool.map_or(1, |pool| pool.replicas);
                let mut set = ReplicaSet::new(claimed.id.number(), bytes, wanted);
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
        self.volumes.extend(volume.map(|it| (claimed.id, it)));
    }

    fn observe_volume(
        &mut self,
        env: &impl StorageEnv,
        claimed: &VolumeUse,
        notes: &mut Vec<StorageNote>,
    ) {
        let Some(volume) = self.volumes.get_mut(&claimed.id) else {
            return;
        };
        let nodes = &mut self.nodes;
        let user = claimed.machine.filter(|machine| env.node(*machine).runs);
        let (is_served, patience) = match &mut volume.backing {
            Backing::Local(set) => {
                notes.extend(local::refill(set, nodes, claimed, user));
                (local::serves(set, nodes, user), Span::ZERO)
            }
            Backing::Longhorn(set) => {
                let written = self.templates[&claimed.id.workload].written();
                notes.extend(longhorn::repair(set, nodes, env, claimed, written));
                (longhorn::serves(set, nodes, env, user), longhorn::TIMEOUT)
            }
            Backing::Ceph => (self.ceph.serves(nodes, env, user), ceph::GRACE),
        };
        let now = env.now();
        let since = volume.stalled_since.unwrap_or(now);
        volume.stalled_since = (!is_served).then_some(since);
        volume.is_attached = claimed.machine.is_some();
        let is_writable = is_served || (claimed.is_written && now.since(since) < patience);
        if std::mem::replace(&mut volume.is_writable, is_writable) != is_writable {
            notes.push(StorageNote::Writable(claimed.id, is_writable));
        }
    }

    /// Bytes that are being copied, or wait for their turn.
    #[must_use]
    pub fn bytes_to_copy(&self) -> u64 {
        let sets = all_sets(&self.volumes, &self.ceph);
        sets.map(ReplicaSet::bytes_to_copy).sum()
    }
}

impl SimVolume {
    /// Its copies, unless it shares them with other volumes.
    fn own_set(&self) -> Option<&ReplicaSet> {
        match &self.backing {
            Backing::Local(set) | Backing::Longhorn(set) => Some(set),
            Backing::Ceph => None,
        }
    }

    fn own_set_mut(&mut self) -> Option<&mut ReplicaSet> {
        match &mut self.backing {
            Backing::Local(set) | Backing::Longhorn(set) => Some(set),
            Backing::Ceph => None,
        }
    }
}

fn all_sets<'a>(
    volumes: &'a BTreeMap<VolumeId, SimVolume>,
    ceph: &'a SimCeph,
) -> impl Iterator<Item = &'a ReplicaSet> {
    let own = volumes.values().filter_map(SimVolume::own_set);
    own.chain(&ceph.groups)
}
