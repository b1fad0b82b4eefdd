//! Lost disks, and the data whose last replica was on them. This is the ground truth, which the orchestrator does not
//! see.

use super::ceph::POOL;
use super::{Backing, SimStorage, SimVolume, VolumeId};
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_model::resource::ResourceId;

/// The cause of a disk's loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskLoss {
    /// A fault, or a person's action.
    Fault,
    /// An action of the orchestrator.
    Ordered,
}

/// Data that has no replica left with every acknowledged write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostData {
    /// The name of the PersistentVolume, or of Ceph's pool.
    pub name: String,
    /// The volumes that are lost with it.
    pub volumes: Vec<VolumeId>,
    /// When a fault last affected another replica of this data.
    pub last_fault_at: Option<Time>,
}

impl SimStorage {
    /// Records that the disk of a machine is gone. Returns the data whose last replica was on it.
    pub fn lose_disk(&mut self, now: Time, machine: EndpointId, cause: DiskLoss) -> Vec<LostData> {
        let node = self.nodes.index_of(machine);
        node.map(|node| self.wipe(now, node, cause))
            .unwrap_or_default()
    }

    fn wipe(&mut self, now: Time, node: usize, cause: DiskLoss) -> Vec<LostData> {
        let had_ceph = !self.is_ceph_lost();
        let mut lost = Vec::new();
        // If the node has the last replica, returns when a fault last affected another replica.
        let record_loss = |holders: Vec<usize>, fault_at: &mut Option<Time>| {
            let previous = *fault_at;
            if cause == DiskLoss::Fault && holders.contains(&node) {
                *fault_at = Some(now);
            }
            (holders == [node]).then_some(previous)
        };
        for (id, volume) in &mut self.volumes {
            let Some(set) = volume.own_set_mut() else {
                continue;
            };
            let loss = record_loss(set.holders(&self.nodes).collect(), &mut set.last_fault_at);
            lost.extend(loss.map(|fault_at| LostData {
                name: volume_name(*id),
                volumes: vec![*id],
                last_fault_at: fault_at,
            }));
        }
        let monitors = &mut self.ceph.monitors;
        let of_monitors = record_loss(
            monitors.holders(&self.nodes).collect(),
            &mut monitors.last_fault_at,
        );
        let groups = self.ceph.groups.iter_mut();
        let of_groups = groups
            .filter_map(|it| record_loss(it.holders(&self.nodes).collect(), &mut it.last_fault_at));
        let loss = of_groups.chain(of_monitors).min();
        let volumes = self.ceph_volumes();
        if let Some(fault_at) = loss.filter(|_| had_ceph && !volumes.is_empty()) {
            lost.push(LostData {
                name: POOL.to_owned(),
                volumes,
                last_fault_at: fault_at,
            });
        }
        self.nodes[node].is_wiped = true;
        lost
    }

    /// Removes a machine and its replicas from the replicated storage. Returns the data whose last replica was on it.
    ///
    /// # Errors
    /// Why the storage refuses the removal now.
    pub fn forget(&mut self, now: Time, id: &ResourceId) -> Result<Vec<LostData>, &'static str> {
        // A Ceph cluster that has not started has nothing to remove, so it needs no quorum.
        if !self.ceph.monitors.members.is_empty() {
            self.check_accepts_commands()?;
        }
        let mut entries = self.nodes.enrolled_as(id);
        let is_in_use = |at: &usize| {
            let node = &self.nodes[*at];
            !node.is_wiped && node.condition.is_registered
        };
        if !entries.is_empty() && entries.iter().all(is_in_use) {
            return Err("the machine is still a node");
        }
        entries.retain(|at| !is_in_use(at));
        let mut lost = Vec::new();
        for node in entries {
            lost.extend(self.wipe(now, node, DiskLoss::Ordered));
            self.nodes[node].is_enrolled = false;
            self.ceph.monitors.members.retain(|it| it.node != node);
            let volumes = self.volumes.values_mut();
            let replicated = volumes.filter(|it| !matches!(it.backing, Backing::Local(_)));
            let sets = replicated.filter_map(SimVolume::own_set_mut);
            for set in sets.chain(&mut self.ceph.groups) {
                set.replicas.retain(|replica| replica.node != node);
            }
        }
        let nodes = self.nodes.iter().filter(|(_, node)| node.spec.id == *id);
        if let Some((successor, _)) = nodes.last() {
            self.nodes.enroll(successor);
        }
        Ok(lost)
    }

    pub(super) fn ceph_volumes(&self) -> Vec<VolumeId> {
        let volumes = self.volumes.iter();
        let in_pool = volumes.filter(|(_, volume)| matches!(volume.backing, Backing::Ceph));
        in_pool.map(|(id, _)| *id).collect()
    }

    fn is_ceph_lost(&self) -> bool {
        let monitors = &self.ceph.monitors;
        self.ceph.groups.iter().any(|it| it.is_lost(&self.nodes))
            || (!monitors.members.is_empty() && monitors.holders(&self.nodes).next().is_none())
    }

    /// Whether a volume exists, and no disk has all its data.
    #[must_use]
    pub fn is_lost(&self, id: VolumeId) -> bool {
        self.volumes
            .get(&id)
            .is_some_and(|volume| match volume.own_set() {
                Some(set) => set.is_lost(&self.nodes),
                None => self.is_ceph_lost(),
            })
    }

    /// Whether the data of a lost volume is still in another volume, as each volume of a database has all data.
    #[must_use]
    pub fn is_replicated_elsewhere(&self, id: VolumeId) -> bool {
        let mut siblings = self.volumes.keys().filter(|it| it.workload == id.workload);
        let replicates = self.templates[&id.workload].data.replication.is_some();
        replicates && siblings.any(|other| !self.is_lost(*other))
    }

    /// Simulates an operator who deletes the lost volumes, and reinstalls Ceph if it has lost data or the majority of
    /// its monitors. The pods get new volumes with the data of a backup. Returns the deleted volumes.
    pub fn restore(&mut self) -> Vec<VolumeId> {
        let monitors = &self.ceph.monitors;
        let is_stuck = !monitors.members.is_empty()
            && monitors.holders(&self.nodes).count() < monitors.majority();
        let volumes = self.volumes.keys().copied();
        let mut lost: Vec<VolumeId> = volumes.filter(|id| self.is_lost(*id)).collect();
        if is_stuck || self.is_ceph_lost() {
            lost.extend(self.ceph_volumes());
            self.ceph = super::SimCeph::default();
            let wiped = self.nodes.iter().filter(|(_, node)| node.is_wiped);
            for at in wiped.map(|(at, _)| at).collect::<Vec<_>>() {
                self.nodes[at].is_enrolled = false;
            }
        }
        lost.retain(|id| self.volumes.remove(id).is_some());
        self.moves.retain(|id, _| !lost.contains(id));
        self.previous_replicas.retain(|(id, _)| !lost.contains(id));
        lost
    }
}

/// The name of a PersistentVolume.
pub(crate) fn volume_name(id: VolumeId) -> String {
    format!("pvc-{}-{}", id.workload, id.slot)
}
