//! Storage failures: workers with data lose their disks or are stopped, and spot workers are reclaimed.

use super::domains::short_name;
use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::{Cluster, NodePool, Role, Workload};
use quorate_manifest::time::Span;
use quorate_model::topology::Topology;
use quorate_world::obstacle::format_names;
use quorate_world::storage::{COMPARE_SPEEDUP, COPY_RATE};
use serde_json::{Value, json};

/// Data that takes longer to copy is not moved: a run of simulated days shows nothing new, and takes minutes.
const LONGEST_MOVE: Span = Span::from_secs(6 * 3_600);

/// Copying between distant regions takes this many times as long as the disks' speed would allow.
const COPY_SLOWDOWN: u64 = 4;

/// The time limit for removing one machine, excluding the time to copy its data.
const REMOVAL_LIMIT: Span = Span::from_secs(900);

pub(super) fn failures(topology: &Topology) -> Vec<Failure> {
    let cluster = &topology.manifest.spec;
    // Use only pools whose machines Quorate creates, because existing hosts cannot be destroyed, stopped or replaced.
    let is_created = |pool: &&NodePool| pool.hosts.is_empty() && pool.node_range().0 > 0;
    let created = || cluster.node_pools.iter().filter(is_created);
    let has_data = cluster.workloads.iter().any(Workload::is_stateful);
    let pools: Vec<&NodePool> = created()
        .filter(|pool| has_data && pool.takes_pods())
        .collect();
    let on_demand: Vec<&NodePool> = pools.iter().copied().filter(|pool| !pool.spot).collect();
    let is_reclaimed =
        |pool: &&NodePool| pool.spot && (pool.roles == [Role::Worker] || pools.contains(pool));
    let spot: Vec<&NodePool> = created().filter(is_reclaimed).collect();
    // With fewer than three control plane nodes, losing one loses the quorum.
    let has_spare_member = topology.with_role(Role::ControlPlane).count() >= 3;
    let expendable_pools = pools
        .iter()
        .filter(|it| has_spare_member || it.roles == [Role::Worker]);
    let mut failures: Vec<Failure> = expendable_pools.map(|pool| lost_disk(pool)).collect();
    failures.extend(all_at_once(
        "workers-stopped",
        "all on-demand worker VMs stopped",
        FailureCourse::Survived,
        "node.stop",
        &on_demand,
    ));
    failures.extend(all_at_once(
        "spot-workers",
        "all spot worker nodes reclaimed",
        FailureCourse::DataKept,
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

/// Whether a workload's data can move despite local volumes, because a replica can be rebuilt from another replica.
pub(crate) fn can_move_replicas(workload: &Workload) -> bool {
    workload.is_database() && workload.replicas > 1
}

/// Returns the time that one disk needs to copy all volume replicas, or `None` if some data cannot move.
fn total_copy_time(cluster: &Cluster) -> Option<Span> {
    let can_move = !cluster.workloads.iter().any(|it| is_immovable(cluster, it));
    can_move.then(|| copy_time(cluster, cluster.workloads.iter()))
}

fn is_immovable(cluster: &Cluster, workload: &Workload) -> bool {
    cluster.has_local_volumes(workload) && !can_move_replicas(workload)
}

fn copy_time<'a>(cluster: &Cluster, workloads: impl Iterator<Item = &'a Workload>) -> Span {
    let sizes = workloads.filter_map(|it| {
        let replicas = cluster.storage_of(it).map_or(1, |storage| storage.replicas);
        let volumes = u64::from(it.replicas) * u64::from(replicas);
        Some(it.data?.size.0.saturating_mul(volumes))
    });
    let bytes = sizes.fold(0, u64::saturating_add);
    Span::from_secs((bytes / COPY_RATE).min(u32::MAX.into()))
}

/// Returns the reason why the suite does not move the workloads' data, or `None` if it does move it.
pub(super) fn why_data_is_not_moved(cluster: &Cluster) -> Option<String> {
    if let Some(duration) = total_copy_time(cluster) {
        return (duration >= LONGEST_MOVE).then(|| {
            format!(
                "copying the data takes at least {} hours",
                duration.as_secs() / 3_600
            )
        });
    }
    let immovable = cluster
        .workloads
        .iter()
        .filter(|it| is_immovable(cluster, it));
    let names = format_names(immovable.map(|it| &it.name));
    Some(format!(
        "the suite does not move the local volumes of {names}"
    ))
}

/// How long an upgrade may wait for the volume replicas on drained nodes to catch up, in multiples of ten minutes.
pub(super) fn catch_up_time(cluster: &Cluster) -> Span {
    let workloads = cluster.workloads.iter();
    let replicated = workloads.filter(|it| !cluster.has_local_volumes(it));
    let seconds = copy_time(cluster, replicated).as_secs() * COPY_SLOWDOWN / COMPARE_SPEEDUP;
    Span::from_secs(seconds - seconds % 600).min(LONGEST_MOVE)
}

/// Returns the time limit for removing this many machines and moving their data. Returns `None` if the data would take
/// too long or cannot move, as with a local volume without replicas.
pub(super) fn removal_time_limit(cluster: &Cluster, has_pods: bool, machines: u64) -> Option<Span> {
    let duration = if has_pods && cluster.workloads.iter().any(Workload::is_stateful) {
        total_copy_time(cluster).filter(|duration| *duration < LONGEST_MOVE)?
    } else {
        Span::ZERO
    };
    Some(duration.times(COPY_SLOWDOWN) + REMOVAL_LIMIT.times(machines + 1))
}
