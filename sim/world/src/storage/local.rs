//! Local volumes, which are on the disk of one node. The storage system neither replicates nor moves them.

use super::nodes::StorageNodes;
use super::replicas::{ReplicaSet, VolumeReplica};
use super::{StorageNote, VolumeUse};
use crate::ids::EndpointId;

/// Creates a volume on this machine, if it has enough free space.
pub(super) fn create(
    nodes: &mut StorageNodes,
    bytes: u64,
    machine: EndpointId,
) -> Option<ReplicaSet> {
    let node = nodes.index_of(machine);
    let node = node.filter(|at| nodes[*at].has_local_space(bytes))?;
    nodes[node].store(bytes, true);
    let mut set = ReplicaSet::new(0, bytes, 1);
    set.is_local = true;
    set.replicas.push(VolumeReplica {
        node,
        missing_bytes: 0,
        down_since: None,
    });
    Some(set)
}

/// Recreates a lost volume as an empty one on the machine `client`. A volume is bound to its node's name, so a
/// replacement node with that name has an empty directory for it. Only a database replica can use an empty volume.
pub(super) fn refill(
    set: &mut ReplicaSet,
    nodes: &mut StorageNodes,
    usage: &VolumeUse,
    client: Option<EndpointId>,
) -> Option<StorageNote> {
    let successor = client.filter(|_| usage.has_primary && set.is_lost(nodes))?;
    *set = create(nodes, set.bytes, successor)?;
    Some(StorageNote::Emptied(usage.id))
}

/// Whether a pod on the machine `client` has the data; with `None`, whether the data exists.
pub(super) fn serves(set: &ReplicaSet, nodes: &StorageNodes, client: Option<EndpointId>) -> bool {
    let mut holders = set.holders(nodes);
    holders.any(|at| client.is_none_or(|client| client == nodes[at].spec.machine))
}
