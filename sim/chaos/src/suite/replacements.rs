//! Planned replacements of many machines in one change: all control plane nodes, all workers, or a whole provider.

use super::scenario::{Failure, FailureCourse};
use super::storage::removal_time_limit;
use quorate_manifest::manifest::{Cluster, NodePool, Role, Workload};
use serde_json::{Value, json};

pub(super) fn failures(cluster: &Cluster) -> Vec<Failure> {
    // Use only pools whose machines Quorate creates, because existing hosts cannot be replaced.
    let is_created = |pool: &&NodePool| pool.hosts.is_empty() && pool.node_range().0 > 0;
    let created = || cluster.node_pools.iter().filter(is_created);
    let control_planes: Vec<_> = created()
        .filter(|it| it.roles.contains(&Role::ControlPlane))
        .collect();
    let workers: Vec<_> = created().filter(|pool| pool.takes_pods()).collect();
    let replace = |pools: &[&NodePool]| {
        let names: Vec<&str> = pools.iter().map(|pool| pool.name.as_str()).collect();
        json!({"at": "5s", "replace": names})
    };
    let data_suffix = if cluster.workloads.iter().any(Workload::is_stateful) {
        ", and their data moved"
    } else {
        ""
    };
    let mut failures = vec![
        failure(
            cluster,
            &control_planes,
            "control-planes-replaced",
            "all control plane nodes replaced".to_owned(),
            replace(&control_planes),
        ),
        failure(
            cluster,
            &workers,
            "workers-replaced",
            format!("all worker nodes replaced{data_suffix}"),
            replace(&workers),
        ),
    ];
    // Move away from the provider that has the most node pools.
    let pools_at = |provider: &str| {
        created()
            .filter(|it| it.provider == provider)
            .collect::<Vec<_>>()
    };
    let providers = created().rev().map(|pool| pool.provider.as_str());
    let providers = providers.filter(|it| {
        pools_at(it)
            .iter()
            .all(|pool| has_dns_records(cluster, pool))
    });
    failures.extend(
        providers
            .max_by_key(|it| pools_at(it).len())
            .map(|provider| {
                failure(
                    cluster,
                    &pools_at(provider),
                    "provider-left",
                    format!("all machines at {provider} moved to a second account"),
                    json!({"at": "5s", "leave": provider}),
                )
            }),
    );
    failures.into_iter().flatten().collect()
}

/// Whether clients would find new load balancers of this pool. Without a DNS record, they know only the old address.
fn has_dns_records(cluster: &Cluster, pool: &NodePool) -> bool {
    let mut balancers = cluster
        .load_balancers
        .iter()
        .filter(|it| it.pools.contains(&pool.name));
    balancers.all(|balancer| {
        cluster
            .dns
            .iter()
            .any(|dns| dns.load_balancer == balancer.name)
    })
}

/// Returns `None` if the pools have no machines, or if their data cannot be moved.
fn failure(
    cluster: &Cluster,
    pools: &[&NodePool],
    name: &str,
    title: String,
    change: Value,
) -> Option<Failure> {
    let machines: u64 = pools.iter().map(|pool| pool.node_range().0).sum();
    let has_pods = pools.iter().any(|pool| pool.takes_pods());
    let limit = removal_time_limit(cluster, has_pods, machines).filter(|_| machines > 0)?;
    Some(Failure {
        name: name.to_owned(),
        title,
        course: FailureCourse::Moved(limit),
        faults: Vec::new(),
        changes: vec![change],
    })
}
