//! The fewest nodes and workloads.
//!
//! A failure of clients or of a repair is no smaller in a cluster that could not survive the fault by design:
//! there every role keeps as many nodes as it takes to lose one, and every load balancer a name.

use super::{FailingRun, FailureKind};
use quorate_manifest::manifest::{Cluster, NodePool, Role};
use std::collections::BTreeSet;

/// The run with a smaller cluster, in each way that is left.
pub(super) fn with_less(run: &FailingRun, kind: &FailureKind) -> Vec<FailingRun> {
    let spec = &run.manifest().spec;
    let mut smaller = Vec::new();
    let mut add = |mut next: Cluster| {
        if kind.is_safety() || (can_lose_one(spec, &next) && keeps_names(spec, &next)) {
            remove_unused(&mut next);
            let mut run = run.clone();
            for manifest in run.manifests.values_mut() {
                reduce_alike(&mut manifest.spec, spec, &next);
            }
            smaller.push(run);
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
        for less in fewer_nodes(&spec.node_pools[at]) {
            let mut next = spec.clone();
            next.node_pools[at] = less;
            add(next);
        }
    }
    smaller
}

/// Takes from any manifest of a run what was taken from the first one. Otherwise a change that applies it would
/// add all that again.
fn reduce_alike(other: &mut Cluster, before: &Cluster, after: &Cluster) {
    follow(
        &mut other.node_pools,
        [&before.node_pools, &after.node_pools],
        |it| it.name.clone(),
    );
    follow(
        &mut other.workloads,
        [&before.workloads, &after.workloads],
        |it| it.name.clone(),
    );
    follow(
        &mut other.load_balancers,
        [&before.load_balancers, &after.load_balancers],
        |it| it.name.clone(),
    );
    follow(&mut other.dns, [&before.dns, &after.dns], |it| {
        format!("{} {}", it.provider, it.full_name())
    });
    if other.storage == before.storage {
        other.storage.clone_from(&after.storage);
    }
    remove_unused(other);
}

/// What is gone from one list goes from another. What has changed does so there, unless it differs already.
fn follow<T: Clone + PartialEq>(
    other: &mut Vec<T>,
    [before, after]: [&[T]; 2],
    name: impl Fn(&T) -> String,
) {
    let same = |list: &[T], item: &T| list.iter().find(|it| name(it) == name(item)).cloned();
    other.retain(|item| same(before, item).is_none() || same(after, item).is_some());
    for item in other.iter_mut().filter(|item| before.contains(item)) {
        *item = same(after, item).expect("it was kept");
    }
}

/// The cluster without one element of a list.
fn without<T>(
    spec: &Cluster,
    list: impl FnOnce(&mut Cluster) -> &mut Vec<T>,
    at: usize,
) -> Cluster {
    let mut next = spec.clone();
    list(&mut next).remove(at);
    next
}

/// The pool with one node, and with one less.
fn fewer_nodes(pool: &NodePool) -> Vec<NodePool> {
    let size = pool.node_range().0;
    let mut sizes = vec![1, size.saturating_sub(1)];
    sizes.dedup();
    sizes.retain(|less| (1..size).contains(less));
    // The least that an autoscaled pool may have is also smaller than what it may become.
    if pool.autoscale.is_some() && size > 0 {
        sizes.insert(0, size);
    }
    let with = |size: u64| {
        let mut less = pool.clone();
        if pool.hosts.is_empty() {
            (less.count, less.autoscale) = (u32::try_from(size).ok(), None)
        } else {
            less.hosts.truncate(size as usize)
        }
        less
    };
    sizes.into_iter().map(with).collect()
}

/// Whether each role that could lose a node before still can.
fn can_lose_one(before: &Cluster, after: &Cluster) -> bool {
    let nodes = |spec: &Cluster, role: Role| -> u64 {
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
    roles.all(|(role, needed)| nodes(after, role) >= needed.min(nodes(before, role)))
}

/// Whether each load balancer that had a name still has one: without it, clients know only one address.
fn keeps_names(before: &Cluster, after: &Cluster) -> bool {
    let has_name =
        |spec: &Cluster, name: &str| spec.dns.iter().any(|dns| dns.load_balancer == name);
    let mut balancers = after.load_balancers.iter();
    balancers.all(|balancer| has_name(after, &balancer.name) || !has_name(before, &balancer.name))
}

/// Removes what refers to something that is gone, and providers that nothing needs.
fn remove_unused(spec: &mut Cluster) {
    let pools: BTreeSet<String> = spec
        .node_pools
        .iter()
        .map(|pool| pool.name.clone())
        .collect();
    for balancer in &mut spec.load_balancers {
        balancer.pools.retain(|pool| pools.contains(pool));
        for role in &mut balancer.roles {
            role.target_pools.retain(|pool| pools.contains(pool));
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
    let used = spec.node_pools.iter().map(|pool| pool.provider.clone());
    let used: BTreeSet<String> = used
        .chain(spec.dns.iter().map(|dns| dns.provider.clone()))
        .collect();
    for workload in &mut spec.workloads {
        let is_there = |through: &str| {
            let balancer = through.split('/').next().unwrap_or_default();
            balancers.contains(balancer)
        };
        let traffic = workload.traffic.take();
        workload.traffic = traffic.filter(|traffic| is_there(&traffic.through));
        let prefer = workload.prefer.take();
        workload.prefer = prefer.filter(|prefer| used.contains(&prefer.provider));
        let is_known =
            |need: &String| ["api", "etcd"].contains(&&**need) || workloads.contains(need);
        workload.needs.retain(is_known);
        workload.operator.take_if(|it| !workloads.contains(it));
    }
    spec.providers
        .retain(|provider| used.contains(&provider.name));
}
