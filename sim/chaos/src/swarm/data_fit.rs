//! Decides whether a cluster's volumes fit on its workers, before and after a change.

use quorate_manifest::manifest::{CEPH_MONITORS, Manifest, NodePool, StorageEngine};
use quorate_model::topology::{Topology, TopologyInputs};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum total size of all volumes. Copying them takes a few minutes, during which faults can occur.
const MAX_TOTAL_BYTES: u64 = 24 << 30;

/// Returns the manifest with volumes that are small enough to be copied within a run.
pub(super) fn with_small_volumes(manifest: &Manifest) -> Manifest {
    let mut small = manifest.clone();
    let workloads = &mut small.spec.workloads;
    let stateful = workloads.iter().filter(|it| it.is_stateful());
    let volumes: u64 = stateful.map(|it| u64::from(it.replicas)).sum();
    for data in workloads.iter_mut().filter_map(|it| it.data.as_mut()) {
        data.size.0 = data.size.0.min(MAX_TOTAL_BYTES / volumes.max(1));
    }
    small
}

pub(super) fn has_data(manifest: &Manifest) -> bool {
    manifest.spec.workloads.iter().any(|it| it.is_stateful())
}

/// Whether the cluster has a failure domain for each volume replica, and a node for each Ceph monitor. Always false for
/// local volumes, which cannot be placed elsewhere.
pub(super) fn can_place_replicas(manifest: &Manifest) -> bool {
    let cluster = &manifest.spec;
    let Some(storage) = &cluster.storage else {
        return !has_data(manifest);
    };
    let resolved = Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default());
    let nodes = resolved.map(|topology| topology.nodes).unwrap_or_default();
    let nodes_where = |is_match: &dyn Fn(&NodePool) -> bool| {
        let nodes = nodes
            .iter()
            .filter(|node| is_match(&cluster.node_pools[node.pool]));
        nodes.collect::<Vec<_>>()
    };
    let storage_nodes = nodes_where(&|pool| cluster.stores_volumes(pool));
    let domains: BTreeSet<_> = storage_nodes
        .iter()
        .map(|it| it.domain(storage.spread))
        .collect();
    let monitors = match storage.engine {
        StorageEngine::Longhorn => 0,
        StorageEngine::RookCeph => CEPH_MONITORS as usize,
    };
    (domains.len() >= storage.replicas as usize || !has_data(manifest))
        && nodes_where(&NodePool::takes_pods).len() >= monitors
}

/// The number of nodes that take pods, with autoscaled pools at their minimum.
pub(super) fn fewest_workers(manifest: &Manifest) -> u64 {
    let pools = manifest.spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.takes_pods());
    pools.map(|pool| pool.node_range().0).sum()
}

/// Whether there is a worker for each replica of a database on local volumes. A node with two replicas cannot be
/// drained.
pub(super) fn keeps_replicas_apart(manifest: &Manifest) -> bool {
    let cluster = &manifest.spec;
    let workers = fewest_workers(manifest);
    let mut databases = cluster.workloads.iter().filter(|it| it.is_database());
    cluster.storage.is_some() || databases.all(|it| u64::from(it.replicas) <= workers)
}

/// Whether the data can be moved when the cluster changes from `old` to `new`.
pub(super) fn can_move_data(old: &Manifest, new: &Manifest) -> bool {
    let workers = |manifest: &Manifest| -> Vec<NodePool> {
        let pools = manifest.spec.node_pools.iter();
        pools.filter(|pool| pool.takes_pods()).cloned().collect()
    };
    workers(old) == workers(new) || can_place_replicas(new)
}

/// Whether the data still fits if `pool` is resized to `nodes`.
pub(super) fn can_shrink(manifest: &Manifest, pool: &str, nodes: u64) -> bool {
    let mut next = manifest.clone();
    for pool in next.spec.node_pools.iter_mut().filter(|it| it.name == pool) {
        (pool.count, pool.autoscale) = (Some(nodes as u32), None);
    }
    can_place_replicas(&next)
}
