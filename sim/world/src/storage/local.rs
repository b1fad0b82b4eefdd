//! Volumes on the disk of one node. The storage neither copies nor moves them.

use super::nodes::StorageNodes;
use super::replicas::{Replica, ReplicaSet};
use super::{Backing, SimStorage, StorageNote, VolumeId, VolumeUse};
use crate::ids::EndpointId;
use quorate_model::resource::ResourceId;

impl SimStorage {
    /// The name of the machine to which a volume is bound, if it is a local one.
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

    /// Whether a machine could take a new local volume of the same size as this one.
    #[must_use]
    pub fn has_room(&self, like: VolumeId, machine: EndpointId) -> bool {
        let bytes = self.templates[&like.workload].data.size.0;
        let node = self.nodes.on(machine);
        node.is_some_and(|at| self.nodes[at].has_room(bytes))
    }

    /// The claim of a local volume is deleted, and its data with it. The next pod gets an empty one.
    pub fn delete_local(&mut self, id: VolumeId) {
        self.volumes.remove(&id);
    }
}

/// A volume on this machine, if that has room.
pub(super) fn create(
    nodes: &mut StorageNodes,
    bytes: u64,
    machine: EndpointId,
) -> Option<ReplicaSet> {
    let node = nodes.on(machine).filter(|at| nodes[*at].has_room(bytes))?;
    nodes[node].used += bytes;
    let mut set = ReplicaSet::new(0, bytes, 1);
    set.replicas.push(Replica {
        node,
        lacks: 0,
        away_since: None,
    });
    Some(set)
}

/// The volume is bound to the name of its node, so a successor of that name has an empty directory for
/// it. That is of use only to the replica of a database.
pub(super) fn refill(
    set: &mut ReplicaSet,
    nodes: &mut StorageNodes,
    claimed: &VolumeUse,
    user: Option<EndpointId>,
) -> Option<StorageNote> {
    let successor = user.filter(|_| claimed.has_primary && set.is_lost(nodes))?;
    *set = create(nodes, set.bytes, successor)?;
    Some(StorageNote::Emptied(claimed.id))
}

/// Whether a pod on this machine has the data; without a machine, whether they exist.
pub(super) fn serves(set: &ReplicaSet, nodes: &StorageNodes, user: Option<EndpointId>) -> bool {
    let mut holders = set.holders(nodes);
    holders.any(|at| user.is_none_or(|user| user == nodes[at].spec.machine))
}
