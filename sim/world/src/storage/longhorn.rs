//! Longhorn: an engine on the pod's node writes to all replicas, and one working replica is enough.

use super::nodes::StorageNodes;
use super::replicas::{ReplicaSet, VolumeReplica};
use super::{StorageEnv, StorageNote, VolumeUse};
use crate::ids::EndpointId;
use quorate_manifest::time::Span;

/// How long writes wait for an unresponsive replica (`engine-replica-timeout`).
pub(super) const TIMEOUT: Span = Span::from_secs(8);

/// Detects failed replicas and rebuilds them. Longhorn records both in the Kubernetes API, so neither happens without
/// the API. `written` is the number of bytes that the pod writes per interval.
pub(super) fn repair(
    set: &mut ReplicaSet,
    nodes: &mut StorageNodes,
    env: &impl StorageEnv,
    usage: &VolumeUse,
    written: u64,
) -> Option<StorageNote> {
    let now = env.now();
    let writer = usage.machine.filter(|_| usage.is_in_use);
    let is_reached = |at: usize, from: Option<EndpointId>| {
        let node = &nodes[at];
        let has_path = from.is_none_or(|from| env.reaches(from, node.spec.machine));
        node.works() && node.condition.is_ready && has_path
    };
    // A Longhorn engine that is cut off from the API cannot record which replicas it reaches.
    let engine_machine = writer.filter(|writer| env.reaches_api(*writer));
    set.update_reachability(now, |at| is_reached(at, engine_machine));
    let is_source = |good: &VolumeReplica| env.reaches_api(nodes[good.node].spec.machine);
    if set.is_settled(nodes) || !set.good().any(is_source) {
        return None;
    }
    if engine_machine.is_some() {
        set.write(now, nodes, TIMEOUT, written);
    }
    set.add_missing(now, nodes, engine_machine);
    let filled = set.fill(nodes, env);
    set.drop_surplus(nodes);
    filled.map(|node| StorageNote::Rebuilt(usage.id, nodes[node].spec.machine))
}

/// Whether a pod on the machine `client` reaches a complete replica; with `None`, whether such a replica works.
pub(super) fn serves(
    set: &ReplicaSet,
    nodes: &StorageNodes,
    env: &impl StorageEnv,
    client: Option<EndpointId>,
) -> bool {
    let mut working = set.holders(nodes).filter(|at| nodes[*at].works());
    working.any(|at| client.is_none_or(|client| env.reaches(client, nodes[at].spec.machine)))
}
