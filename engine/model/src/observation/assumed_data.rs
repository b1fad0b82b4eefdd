//! The assumed data of a cluster that exists only as a manifest: one volume for each pod of a workload with data.
//!
//! Replicas are assumed to be spread evenly over the workers, in separate failure domains as the storage system
//! requires.

use crate::call::{
    DataView, DatabaseView, ReplicaState, ReplicaView, StorageNodeView, VolumeGroupView,
    VolumePlacement, VolumeReplicaState, VolumeReplicaView, VolumeSystem, VolumeView,
};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{CEPH_MONITORS, Domain, NodePool, Role, Storage, StorageEngine};
use quorate_manifest::quorum::quorum;
use std::collections::BTreeSet;

/// The maximum number of a workload's pods that get a volume, because a manifest may request millions.
const MAX_PODS: u32 = 1_000;

/// Returns the volumes of the manifest's workloads, each with all its replicas.
pub(super) fn assumed_data(topology: &Topology) -> DataView {
    let spec = &topology.manifest.spec;
    let workers_in = |includes_pool: &dyn Fn(&NodePool) -> bool| -> Vec<&Node> {
        let workers = topology.with_role(Role::Worker);
        workers
            .filter(|node| includes_pool(&spec.node_pools[node.pool]))
            .collect()
    };
    let workers = workers_in(&|pool| spec.stores_volumes(pool));
    let untainted_workers = workers_in(&NodePool::takes_pods);
    let (mut volumes, mut databases, mut volume_groups) = (Vec::new(), Vec::new(), Vec::new());
    for workload in &spec.workloads {
        let storage = spec.storage_of(workload);
        let (system, desired, needed) = volume_replicas_of(storage);
        let spread = storage.map_or(Domain::Node, |storage| storage.spread);
        let workers = storage.map_or(&untainted_workers, |_| &workers);
        let Some(data) = workload.data.filter(|_| !workers.is_empty()) else {
            continue;
        };
        let start = volumes.len();
        for pod in 0..workload.replicas.min(MAX_PODS) {
            let name = format!("{}-{pod}", workload.name);
            volumes.push(VolumeView {
                system,
                claims: vec![format!("default/data-{name}")],
                name,
                bytes: data.size.0,
                desired,
                needed,
                unused: false,
                replicas: place_replicas(workers, volumes.len(), desired, spread),
            });
        }
        if storage.is_none() && data.replication.is_some() && workload.replicas > 1 {
            databases.push(database(&workload.name, &volumes[start..]));
        } else if storage.is_none() {
            volume_groups.extend(groups(&volumes[start..], workers));
        }
    }
    databases.sort_by(|a, b| a.name.cmp(&b.name));
    let storage = spec.storage.as_ref();
    let ceph = storage.filter(|it| it.engine == StorageEngine::RookCeph && !workers.is_empty());
    volumes.extend(ceph.map(|it| monitors(&untainted_workers, it.spread)));
    let node = |node: &&Node| StorageNodeView {
        machine: node.id.clone(),
        evacuating: false,
        in_use: None,
    };
    DataView {
        engine: storage.map(|storage| storage.engine),
        nodes: workers
            .iter()
            .filter(|_| storage.is_some())
            .map(node)
            .collect(),
        volumes,
        databases,
        volume_groups,
        ..DataView::default()
    }
}

/// Returns Ceph's monitors, each in its own failure domain if there are enough domains, or else on its own node.
fn monitors(workers: &[&Node], spread: Domain) -> VolumeView {
    let mut replicas = place_replicas(workers, 0, CEPH_MONITORS, spread);
    if replicas.len() < CEPH_MONITORS as usize {
        replicas = place_replicas(workers, 0, CEPH_MONITORS, Domain::Node);
    }
    VolumeView {
        system: VolumeSystem::CephMonitors,
        name: "monitors".to_owned(),
        claims: Vec::new(),
        bytes: 0,
        desired: CEPH_MONITORS,
        needed: quorum(CEPH_MONITORS),
        unused: false,
        replicas,
    }
}

/// Returns one group for each local volume of a workload. Each group can move to any worker.
fn groups(volumes: &[VolumeView], workers: &[&Node]) -> Vec<VolumeGroupView> {
    let group = |volume: &VolumeView| VolumeGroupView {
        machine: volume.replicas[0].machine.clone(),
        volumes: vec![volume.name.clone()],
        claims: volume.claims.iter().cloned().collect(),
        capacity: volume.bytes,
        usage: None,
        interrupts: volumes.len() == 1,
        placement: Ok(VolumePlacement {
            nodes: workers.iter().map(|node| node.id.clone()).collect(),
            pools: None,
        }),
        moving: None,
    };
    volumes.iter().map(group).collect()
}

/// A healthy database with a replica in each of these local volumes. The first one is the primary.
fn database(workload: &str, volumes: &[VolumeView]) -> DatabaseView {
    let replica = |(at, volume): (usize, &VolumeView)| ReplicaView {
        name: volume.name.clone(),
        machine: volume.replicas[0].machine.clone(),
        volumes: vec![volume.name.clone()],
        state: match at {
            0 => ReplicaState::Primary,
            _ => ReplicaState::Current,
        },
        no_successor: None,
        retained: None,
    };
    DatabaseView {
        name: format!("default/{workload}"),
        desired: volumes.len() as u32,
        needed: 1,
        unsettled: None,
        primary: None,
        lacks_readiness_probe: false,
        pod_problem: None,
        replicas: volumes.iter().enumerate().map(replica).collect(),
    }
}

/// Returns a volume's storage system, its number of replicas, and how many it needs to stay writable.
fn volume_replicas_of(storage: Option<&Storage>) -> (VolumeSystem, u32, u32) {
    let Some(storage) = storage else {
        return (VolumeSystem::Local, 1, 0);
    };
    let system = match storage.engine {
        StorageEngine::Longhorn => VolumeSystem::Longhorn,
        StorageEngine::RookCeph => VolumeSystem::Ceph,
    };
    (system, storage.replicas, storage.replicas_to_write())
}

/// Places up to `count` replicas in different failure domains, starting at the worker with index `first`.
fn place_replicas(
    workers: &[&Node],
    first: usize,
    count: u32,
    spread: Domain,
) -> Vec<VolumeReplicaView> {
    let mut domains = BTreeSet::new();
    let rotated = workers.iter().cycle().skip(first % workers.len());
    let distinct = (rotated.take(workers.len())).filter(|node| domains.insert(node.domain(spread)));
    let mut replicas: Vec<_> = (distinct.take(count as usize))
        .map(|node| VolumeReplicaView {
            machine: node.id.clone(),
            state: VolumeReplicaState::Good,
        })
        .collect();
    replicas.sort_by(|a, b| a.machine.cmp(&b.machine));
    replicas
}
