//! Workers with data lose their disks or are stopped, and spot workers are taken back.

use super::domains::short_name;
use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::{Cluster, NodePool, Role, Workload};
use quorate_manifest::time::Span;
use quorate_model::topology::Topology;
use quorate_world::obstacle::some_names;
use quorate_world::storage::{COMPARED, COPY_RATE};
use serde_json::{Value, json};

/// Data that take longer to copy are not moved: a run of days says no more, and takes minutes.
const LONGEST_MOVE: Span = Span::from_secs(6 * 3_600);

/// Copies between distant regions take so many times as long as the disks allow.
const SLOWER: u64 = 4;

/// So long a machine may take to leave, beside the time for its copies.
const LEAVING: Span = Span::from_secs(900);

pub(super) fn failures(topology: &Topology) -> Vec<Failure> {
    let cluster = &topology.manifest.spec;
    // No provider can lose, stop or replace a machine that exists already.
    let is_created = |pool: &&NodePool| pool.hosts.is_empty() && pool.node_range().0 > 0;
    let created = || cluster.node_pools.iter().filter(is_created);
    let has_data = cluster.workloads.iter().any(Workload::is_stateful);
    let pools: Vec<&NodePool> = created()
        .filter(|pool| has_data && pool.takes_pods())
        .collect();
    let steady: Vec<&NodePool> = pools.iter().copied().filter(|pool| !pool.spot).collect();
    let is_taken =
        |pool: &&NodePool| pool.spot && (pool.roles == [Role::Worker] || pools.contains(pool));
    let spot: Vec<&NodePool> = created().filter(is_taken).collect();
    // Fewer control planes have no quorum without one.
    let has_spare_member = topology.with_role(Role::ControlPlane).count() >= 3;
    let losable = pools
        .iter()
        .filter(|it| has_spare_member || it.roles == [Role::Worker]);
    let mut failures: Vec<Failure> = losable.map(|pool| lost_disk(pool)).collect();
    failures.extend(all_at_once(
        "workers-stopped",
        "all on-demand worker VMs stopped",
        FailureCourse::Survived,
        "node.stop",
        &steady,
    ));
    failures.extend(all_at_once(
        "spot-workers",
        "all spot worker nodes reclaimed",
        FailureCourse::Kept,
        "node.destroy",
        &spot,
    ));
    failures
}

fn lost_disk(pool: &NodePool) -> Failure {
    Failure {
        name: format!("disk-{}", short_name(&pool.name)),
        title: format!("a node of {} lost with its disks, and replaced", pool.name),
        course: FailureCourse::Repaired,
        faults: vec![json!({"do": "node.destroy", "where": {"pool": pool.name, "pick": "one"}})],
        changes: Vec::new(),
    }
}

fn all_at_once(
    name: &str,
    title: &str,
    course: FailureCourse,
    verb: &str,
    pools: &[&NodePool],
) -> Option<Failure> {
    let fault = |pool: &&NodePool| json!({"do": verb, "where": {"pool": pool.name}});
    let faults: Vec<Value> = pools.iter().map(fault).collect();
    (!faults.is_empty()).then(|| Failure {
        name: name.to_owned(),
        title: title.to_owned(),
        course,
        faults,
        changes: Vec::new(),
    })
}

/// Whether the data of a workload can move although its volumes are local: one replica is made anew from another.
pub(crate) fn can_move_replicas(workload: &Workload) -> bool {
    workload.is_database() && workload.replicas > 1
}

/// The time that one disk takes for all copies of the data. None if some of them cannot move.
fn copying(cluster: &Cluster) -> Option<Span> {
    let can_move = !cluster.workloads.iter().any(|it| is_bound(cluster, it));
    can_move.then(|| copy_time(cluster, cluster.workloads.iter()))
}

fn is_bound(cluster: &Cluster, workload: &Workload) -> bool {
    cluster.has_local_volumes(workload) && !can_move_replicas(workload)
}

fn copy_time<'a>(cluster: &Cluster, workloads: impl Iterator<Item = &'a Workload>) -> Span {
    let sizes = workloads.filter_map(|it| {
        let copies = cluster.storage_of(it).map_or(1, |storage| storage.replicas);
        let volumes = u64::from(it.replicas) * u64::from(copies);
        Some(it.data?.size.0.saturating_mul(volumes))
    });
    let bytes = sizes.fold(0, u64::saturating_add);
    Span::from_secs((bytes / COPY_RATE).min(u32::MAX.into()))
}

/// Why the suite does not move the data of the workloads, if it does not.
pub(super) fn why_data_stay(cluster: &Cluster) -> Option<String> {
    if let Some(copying) = copying(cluster) {
        return (copying >= LONGEST_MOVE).then(|| {
            format!(
                "copying the data takes at least {} hours",
                copying.as_secs() / 3_600
            )
        });
    }
    let bound = cluster.workloads.iter().filter(|it| is_bound(cluster, it));
    let names = some_names(bound.map(|it| &it.name));
    Some(format!(
        "the suite does not move the local volumes of {names}"
    ))
}

/// How long an upgrade may wait for the copies on drained nodes to catch up, in whole tens of minutes.
pub(super) fn catching_up(cluster: &Cluster) -> Span {
    let workloads = cluster.workloads.iter();
    let replicated = workloads.filter(|it| !cluster.has_local_volumes(it));
    let seconds = copy_time(cluster, replicated).as_secs() * SLOWER / COMPARED;
    Span::from_secs(seconds - seconds % 600).min(LONGEST_MOVE)
}

/// The time in which so many machines may leave with their data. None if the data cannot move, as those of a
/// local volume without replicas, or would take too long.
pub(super) fn leaving_time(cluster: &Cluster, has_pods: bool, machines: u64) -> Option<Span> {
    let copying = if has_pods && cluster.workloads.iter().any(Workload::is_stateful) {
        copying(cluster).filter(|copying| *copying < LONGEST_MOVE)?
    } else {
        Span::ZERO
    };
    Some(copying.times(SLOWER) + LEAVING.times(machines + 1))
}
