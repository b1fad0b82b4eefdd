//! Workers and their data: operations that move copies, and the faults that meet them.
//!
//! An operation that the orchestrator has to hold by design is never drawn: it would not end.

use super::SwarmWorld;
use super::faults::FaultDraws;
use super::operations::next_versions;
use super::routines::{FIRST_HOST_LEAVES, OLD, OPEN_WINDOW, Routine};
use quorate_manifest::manifest::{
    CEPH_MONITORS, Manifest, NodePool, Role, StorageEngine, Workload,
};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::SeededRng;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_world::fault::{Fault, FaultVerb};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The size of all volumes together: a copy of them takes some minutes, in which faults can come.
const MOST_BYTES: u64 = 24 << 30;

/// Faults begin within this time of an operation on workers.
pub(super) const MOVING: Span = Span::from_secs(600);

/// The manifest with volumes that are copied within a run.
pub(super) fn with_small_volumes(manifest: &Manifest) -> Manifest {
    let mut small = manifest.clone();
    let workloads = &mut small.spec.workloads;
    let stateful = workloads.iter().filter(|it| it.is_stateful());
    let volumes: u64 = stateful.map(|it| u64::from(it.replicas)).sum();
    for data in workloads.iter_mut().filter_map(|it| it.data.as_mut()) {
        data.size.0 = data.size.0.min(MOST_BYTES / volumes.max(1));
    }
    small
}

pub(super) fn has_data(manifest: &Manifest) -> bool {
    manifest.spec.workloads.iter().any(|it| it.is_stateful())
}

/// Whether a cluster has a place for each copy of a volume, and for each monitor of Ceph. A local volume
/// has none but its own.
pub(super) fn has_room_for_copies(manifest: &Manifest) -> bool {
    let cluster = &manifest.spec;
    let Some(storage) = &cluster.storage else {
        return !has_data(manifest);
    };
    let resolved = Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default());
    let nodes = resolved.map(|topology| topology.nodes).unwrap_or_default();
    let with = |is: &dyn Fn(&NodePool) -> bool| {
        let nodes = nodes
            .iter()
            .filter(|node| is(&cluster.node_pools[node.pool]));
        nodes.collect::<Vec<_>>()
    };
    let storing = with(&|pool| cluster.stores_volumes(pool));
    let places: BTreeSet<_> = storing.iter().map(|it| it.domain(storage.spread)).collect();
    let monitors = match storage.engine {
        StorageEngine::Longhorn => 0,
        StorageEngine::RookCeph => CEPH_MONITORS as usize,
    };
    (places.len() >= storage.replicas as usize || !has_data(manifest))
        && with(&NodePool::takes_pods).len() >= monitors
}

/// The number of nodes that take pods, with autoscaled pools at their minimum.
pub(super) fn fewest_workers(manifest: &Manifest) -> u64 {
    let pools = manifest.spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.takes_pods());
    pools.map(|pool| pool.node_range().0).sum()
}

/// Whether there is a worker for each replica of a database on local volumes. A node with two of them cannot be drained.
pub(super) fn keeps_replicas_apart(manifest: &Manifest) -> bool {
    let cluster = &manifest.spec;
    let workers = fewest_workers(manifest);
    let mut databases = cluster.workloads.iter().filter(|it| it.is_database());
    cluster.storage.is_some() || databases.all(|it| u64::from(it.replicas) <= workers)
}

/// Whether the data can follow a cluster from one manifest to another.
pub(super) fn can_follow(old: &Manifest, new: &Manifest) -> bool {
    let workers = |manifest: &Manifest| -> Vec<NodePool> {
        let pools = manifest.spec.node_pools.iter();
        pools.filter(|pool| pool.takes_pods()).cloned().collect()
    };
    workers(old) == workers(new) || has_room_for_copies(new)
}

/// Whether the data can follow if a pool has only so many nodes.
pub(super) fn can_shrink(manifest: &Manifest, pool: &str, nodes: u64) -> bool {
    let mut next = manifest.clone();
    for pool in next.spec.node_pools.iter_mut().filter(|it| it.name == pool) {
        (pool.count, pool.autoscale) = (Some(nodes as u32), None);
    }
    has_room_for_copies(&next)
}

/// The faults of a run, but for workers that are destroyed while another part stays broken, if clients
/// need data. A cluster is designed for one of the two losses: the rest and the copies may be no majority.
pub(super) fn without_second_loss<'a>(world: &SwarmWorld, faults: &'a [Fault]) -> Vec<&'a Fault> {
    let all = &world.manifest().spec.workloads;
    let mut used = all.iter().filter(|workload| workload.traffic.is_some());
    let is_at_risk = faults.iter().any(|fault| fault.lasts_until.is_some())
        && used.any(|workload| workload.reaches(all, Workload::is_stateful));
    let workers = world.topology.with_role(Role::Worker);
    let workers: Vec<String> = workers.map(|node| world.label(node)).collect();
    let is_second_loss = |fault: &&Fault| {
        let name = fault.target.as_ref().and_then(|it| it.name.as_ref());
        fault.verb == FaultVerb::NodeDestroy
            && fault.lasts_until.is_none()
            && name.is_some_and(|name| workers.contains(name))
    };
    let kept = faults
        .iter()
        .filter(|it| !(is_at_risk && is_second_loss(it)));
    kept.collect()
}

/// Pools of workers that the orchestrator creates, and that have no member of etcd.
pub(super) fn created_pools(manifest: &Manifest) -> Vec<&NodePool> {
    let pools = manifest.spec.node_pools.iter();
    let created = pools.filter(|pool| pool.hosts.is_empty() && pool.roles == [Role::Worker]);
    created.filter(|pool| pool.node_range().0 > 0).collect()
}

/// One operation on workers, or none. Some are taken back half-way.
pub(super) fn routine(world: &SwarmWorld, rng: &mut SeededRng) -> Routine {
    let manifest = world.manifest();
    let pools = created_pools(manifest);
    let mut all: Vec<Option<Value>> = vec![None];
    all.extend(next_versions(manifest).map(|version| Some(json!({"upgrade": version}))));
    let others = world.next.iter().filter(|(name, next)| {
        *name == OPEN_WINDOW || created_pools(next) != pools || hosts(next) < hosts(manifest)
    });
    let others = others.filter(|(name, _)| *name != FIRST_HOST_LEAVES);
    all.extend(others.map(|(name, _)| Some(json!({"apply": name}))));
    if has_room_for_copies(manifest) && !pools.is_empty() {
        let names: Vec<&str> = pools.iter().map(|pool| pool.name.as_str()).collect();
        let one = names[rng.below(names.len() as u64) as usize];
        all.extend(
            [json!([one]), json!(names), json!(names)].map(|it| Some(json!({"replace": it}))),
        );
    }
    for pool in &pools {
        let nodes = pool.node_range().0.div_ceil(2);
        if nodes < pool.node_range().0 && can_shrink(manifest, &pool.name, nodes) {
            all.push(Some(json!({"resize": {"pool": pool.name, "nodes": nodes}})));
        }
    }
    let mut routine = Routine::default();
    let Some(change) = all.swap_remove(rng.below(all.len() as u64) as usize) else {
        return routine;
    };
    if change["apply"] == OPEN_WINDOW {
        let reboots = json!({"do": "node.reboot-required", "where": {"role": "worker"}});
        routine.faults.push(reboots);
    }
    let is_taken_back = change.get("upgrade").is_none() && rng.chance(0.25);
    routine.changes.push(change);
    if is_taken_back {
        let at = Duration(Span::from_secs(20 + rng.below(MOVING.as_secs() - 20)));
        routine.changes.push(json!({"at": at, "apply": OLD}));
    }
    routine
}

fn hosts(manifest: &Manifest) -> usize {
    let pools = manifest.spec.node_pools.iter();
    pools.map(|pool| pool.hosts.len()).sum()
}

/// Workers are off, hang or are cut off: one, most or all of them, also those that an operation adds.
pub(super) fn silent_workers(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verbs = [
        "node.kill",
        "node.stop",
        "node.pause",
        "node.reboot",
        "net.partition",
    ];
    let verb = draws.pick(&verbs)?;
    let pick = draws.pick(&["one", "one", "one", "majority", "all"])?;
    Some(json!({"do": verb, "where": {"role": "worker", "pick": pick}}))
}

/// A worker is lost with its disks.
pub(super) fn lost_worker(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let pool = draws.pick(&created_pools(draws.world.manifest()))?;
    Some(json!({"do": "node.destroy", "where": {"pool": pool.name, "pick": "one"}}))
}

/// A worker runs, and a part of it does not work: Kubernetes and the storage see different things.
pub(super) fn sick_worker(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let target = json!({"role": "worker", "pick": "one"});
    Some(match draws.rng.chance(0.5) {
        true => json!({"do": "pods.partition", "where": target}),
        false => json!({"do": "process.pause", "process": "kubelet", "where": target}),
    })
}
