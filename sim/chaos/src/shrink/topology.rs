//! Shrinks the cluster to the fewest nodes and workloads.
//!
//! A client or repair failure proves nothing in a cluster that could not survive the fault by design. For such
//! failures, every role keeps enough nodes to lose one, and every load balancer keeps a DNS record.

use super::{FailingRun, FailureKind};
use quorate_manifest::manifest::{Cluster, NodePool, Role};
use std::collections::BTreeSet;

/// Returns candidates that each remove one part of the cluster.
pub(super) fn with_smaller_cluster(run: &FailingRun, kind: &FailureKind) -> Vec<FailingRun> {
    let spec = &run.manifest().spec;
    let mut candidates = Vec::new();
    let mut add = |mut next: Cluster| {
        if kind.is_safety() || (can_lose_one(spec, &next) && keeps_dns_records(spec, &next)) {
            remove_unused(&mut next);
            let mut run = run.clone();
            for manifest in run.manifests.values_mut() {
                mirror_reduction(&mut manifest.spec, spec, &next);
            }
            candidates.push(run);
        }
    };
    for at in 0..spec.workloads.len() {
        add(without(spec, |spec| &mut spec.workloads, at));
    }
    if spec.storage.is_some() {
        let mut next = spec.clone();
        next.storage = None;
        next.workloads
            .iter_mut()
            .for_each(|workload| workload.data = None);
        add(next);
    }
    for at in 0..spec.load_balancers.len() {
        add(without(spec, |spec| &mut spec.load_balancers, at));
    }
    for at in 0..spec.dns.len() {
        add(without(spec, |spec| &mut spec.dns, at));
    }
    for at in 0..spec.node_pools.len() {
        add(without(spec, |spec| &mut spec.node_pools, at));
        for pool in fewer_nodes(&spec.node_pools[at]) {
            let mut next = spec.clone();
            next.node_pools[at] = pool;
            add(next);
        }
    }
    candidates
}

/// Applies the reduction of the first manifest to another manifest of the run. Otherwise a change that applies the
/// other manifest would add everything back.
fn mirror_reduction(other: &mut Cluster, before: &Cluster, after: &Cluster) {
    mirror_list(
        &mut other.node_pools,
        [&before.node_pools, &after.node_pools],
        |it| it.name.clone(),
    );
    mirror_list(
        &mut other.workloads,
        [&before.workloads, &after.workloads],
        |it| it.name.clone(),
    );
    mirror_list(
        &mut other.load_balancers,
        [&before.load_balancers, &after.load_balancers],
        |it| it.name.clone(),
    );
    mirror_list(&mut other.dns, [&before.dns, &after.dns], |it| {
        format!("{} {}", it.provider, it.full_name())
    });
    if other.storage == before.storage {
        other.storage.clone_from(&after.storage);
    }
    remove_unused(other);
}

/// Repeats in `other` the removals from `before` to `after`, and the changes to items that still equal `before`.
fn mirror_list<T: Clone + PartialEq>(
    other: &mut Vec<T>,
    [before, after]: [&[T]; 2],
    name: impl Fn(&T) -> String,
) {
    let find_in = |list: &[T], item: &T| list.iter().find(|it| name(it) == name(item)).cloned();
    other.retain(|item| find_in(before, item).is_none() || find_in(after, item).is_some());
    for item in other.iter_mut().filter(|item| before.contains(item)) {
        *item = find_in(after, item).expect("it was kept");
    }
}

/// Returns the cluster without the element at index `at` of `list`.
fn without<T>(
    spec: &Cluster,
    list: impl FnOnce(&mut Cluster) -> &mut Vec<T>,
    at: usize,
) -> Cluster {
    let mut next = spec.clone();
    list(&mut next).remove(at);
    next
}

/// Returns smaller versions of the pool: with one node, and with one node fewer.
fn fewer_nodes(pool: &NodePool) -> Vec<NodePool> {
    let size = pool.node_range().0;
    let mut sizes = vec![1, size.saturating_sub(1)];
    sizes.dedup();
    sizes.retain(|smaller| (1..size).contains(smaller));
    // An autoscaled pool also becomes smaller when it is fixed at its minimum size.
    if pool.autoscale.is_some() && size > 0 {
        sizes.insert(0, size);
    }
    let resized = |size: u64| {
        let mut smaller = pool.clone();
        if pool.hosts.is_empty() {
            (smaller.count, smaller.autoscale) = (u32::try_from(size).ok(), None)
        } else {
            smaller.hosts.truncate(size as usize)
        }
        smaller
    };
    sizes.into_iter().map(resized).collect()
}

/// Whether each role that could lose a node before still can.
fn can_lose_one(before: &Cluster, after: &Cluster) -> bool {
    let node_count = |spec: &Cluster, role: Role| -> u64 {
        let pools = spec.node_pools.iter();
        let pools = pools.filter(|pool| pool.roles.contains(&role));
        pools.map(|pool| pool.node_range().0).sum()
    };
    let roles = [
        (Role::ControlPlane, 3),
        (Role::Worker, 2),
        (Role::LoadBalancer, 2),
    ];
    let mut roles = roles.into_iter();
    roles.all(|(role, needed)| node_count(after, role) >= needed.min(node_count(before, role)))
}

/// Whether each load balancer that had a DNS record still has one. Without a record, clients know only one address.
fn keeps_dns_records(before: &Cluster, after: &Cluster) -> bool {
    let has_record =
        |spec: &Cluster, name: &str| spec.dns.iter().any(|dns| dns.load_balancer == name);
    let mut balancers = after.load_balancers.iter();
    balancers
        .all(|balancer| has_record(after, &balancer.name) || !has_record(before, &balancer.name))
}

/// Removes dangling references and unused providers.
fn remove_unused(spec: &mut Cluster) {
    let pools: BTreeSet<String> = spec
        .node_pools
        .iter()
        .map(|pool| pool.name.clone())
        .collect();
    for balancer in &mut spec.load_balancers {
        balancer.pools.retain(|pool| pools.contains(pool));
        for listener in &mut balancer.listeners {
            listener.target_pools.retain(|pool| pools.contains(pool));
        }
    }
    spec.load_balancers
        .retain(|balancer| !balancer.pools.is_empty());
    let balancers = spec.load_balancers.iter();
    let balancers: BTreeSet<String> = balancers.map(|balancer| balancer.name.clone()).collect();
    spec.dns
        .retain(|dns| balancers.contains(&dns.load_balancer));
    let workloads = spec.workloads.iter();
    let workloads: BTreeSet<String> = workloads.map(|workload| workload.name.clone()).collect();
    let used_providers = spec.node_pools.iter().map(|pool| pool.provider.clone());
    let used_providers: BTreeSet<String> = used_providers
        .chain(spec.dns.iter().map(|dns| dns.provider.clone()))
        .collect();
    for workload in &mut spec.workloads {
        let has_balancer = |through: &str| {
            let balancer = through.split('/').next().unwrap_or_default();
            balancers.contains(balancer)
        };
        let traffic = workload.traffic.take();
        workload.traffic = traffic.filter(|traffic| has_balancer(&traffic.through));
        let prefer = workload.prefer.take();
        workload.prefer = prefer.filter(|prefer| used_providers.contains(&prefer.provider));
        let is_known =
            |need: &String| ["api", "etcd"].contains(&&**need) || workloads.contains(need);
        workload.needs.retain(is_known);
        workload.operator.take_if(|it| !workloads.contains(it));
    }
    spec.providers
        .retain(|provider| used_providers.contains(&provider.name));
}
