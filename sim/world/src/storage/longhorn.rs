//! Longhorn: an engine on the node of the pod writes to all replicas, and one of them is enough.

use super::nodes::StorageNodes;
use super::replicas::{ReplicaSet, VolumeReplica};
use super::{StorageEnv, StorageNote, VolumeUse};
use crate::ids::EndpointId;
use quorate_manifest::time::Span;

/// `engine-replica-timeout`: so long writes wait for a replica.
pub(super) const TIMEOUT: Span = Span::from_secs(8);

/// Notices replicas that fail, and rebuilds them. Longhorn records both in the Kubernetes API, so neither
/// happens without it. `written`: the bytes that a pod writes in an interval.
pub(super) fn repair(
    set: &mut ReplicaSet,
    nodes: &mut StorageNodes,
    env: &impl StorageEnv,
    claimed: &VolumeUse,
    written: u64,
) -> Option<StorageNote> {
    let now = env.now();
    let writer = claimed.machine.filter(|_| claimed.is_written);
    let is_reached = |at: usize, from: Option<EndpointId>| {
        let node = &nodes[at];
        let is_near = from.is_none_or(|from| env.reaches(from, node.spec.machine));
        node.works() && node.condition.is_ready && is_near
    };
    // What an engine sees that is cut off counts for nothing.
    let recorder = writer.filter(|writer| env.reaches_api(*writer));
    set.notice(now, |at| is_reached(at, recorder));
    let is_source = |good: &VolumeReplica| env.reaches_api(nodes[good.node].spec.machine);
    if set.is_settled(nodes) || !set.good().any(is_source) {
        return None;
    }
    if recorder.is_some() {
        set.write(now, nodes, TIMEOUT, written);
    }
    set.add_missing(now, nodes, recorder);
    let filled = set.fill(nodes, env);
    set.drop_surplus(nodes);
    filled.map(|node| StorageNote::Rebuilt(claimed.id, nodes[node].spec.machine))
}

/// Whether a pod on this machine reaches a replica with all data; without a machine, whether one works.
pub(super) fn serves(
    set: &ReplicaSet,
    nodes: &StorageNodes,
    env: &impl StorageEnv,
    user: Option<EndpointId>,
) -> bool {
    let mut working = set.holders(nodes).filter(|at| nodes[*at].works());
    working.any(|at| user.is_none_or(|user| env.reaches(user, nodes[at].spec.machine)))
}
