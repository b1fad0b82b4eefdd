//! Validates node pools: their size, machines and roles.
//!
//! Does not check whether the region and machine type exist, or where control plane nodes are placed.

mod gpus;
mod size;
mod system_disk;
#[cfg(test)]
pub(crate) mod tests;

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{NodePool, ProviderKind, Resources, Role};
use size::check_size;
use std::collections::BTreeSet;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        check_size(&path, pool, found);
        check_roles(&path, pool, view.spec.kubernetes.is_some(), found);
        if let Some(kind) = view.kind(pool) {
            found.extend(gpus::problem(kind, &path, pool));
            if kind == ProviderKind::Static {
                check_static_pool(&path, pool, found);
            } else if kind.has_machines() {
                check_machine_pool(&path, pool, found);
                found.extend(system_disk::problem(view, &path, pool));
            }
        }
        check_zero_amounts(&path, pool, found);
    }
    if view.spec.kubernetes.is_none() {
        return;
    }
    let list_path = view.spec_path("nodePools");
    if view.pools_with_role(Role::ControlPlane).next().is_none() {
        let message = "no node has the role control-plane";
        found.push(
            Finding::error("no-control-plane", &list_path, message)
                .why("without API servers and etcd there is no cluster")
                .fix(
                    "give pools this role: three pools with one node each, at three providers, are \
                     best",
                ),
        );
    }
    if view.pools_with_role(Role::Worker).next().is_none() {
        found.push(
            Finding::warning("no-worker", &list_path, "no node has the role worker")
                .why("control plane nodes are tainted, so no workload could run")
                .fix("add a pool with the role worker"),
        );
    }
}

fn check_roles(path: &Path, pool: &NodePool, has_kubernetes: bool, found: &mut Vec<Finding>) {
    let path = path.field("roles");
    if !has_kubernetes && !pool.roles.is_empty() {
        let message = format!(
            "`{}` has roles, and there is no `spec.kubernetes`",
            pool.name
        );
        found.push(
            Finding::error("roles-without-kubernetes", &path, message)
                .why("without `spec.kubernetes`, Quorate only connects machines with a mesh")
                .fix("remove the roles, or add `spec.kubernetes`"),
        );
    } else if has_kubernetes && pool.roles.is_empty() {
        let message = format!("`{}` has no role", pool.name);
        found.push(
            Finding::error("roles-missing", &path, message)
                .fix("write `roles: [worker]`, or control-plane, or load-balancer"),
        );
    }
    let mut seen = BTreeSet::new();
    for (path, role) in with_paths(path.clone(), &pool.roles) {
        if !seen.insert(role) {
            found.push(
                Finding::error("role-twice", &path, "the role is listed twice")
                    .fix("remove one of the two"),
            );
        }
    }
    if pool.spot && pool.roles.contains(&Role::ControlPlane) {
        let message = "etcd members must not run on spot machines";
        found.push(
            Finding::error("spot-control-plane", &path, message)
            .why(
                "the provider may reclaim all spot machines within a minute, and etcd would lose \
                 its quorum",
            )
            .fix("remove `spot` here, and use it for workers only"),
        );
    } else if pool.spot && pool.roles.contains(&Role::LoadBalancer) {
        let message = "load balancers should not run on spot machines";
        found.push(
            Finding::warning("spot-load-balancer", &path, message)
            .why("each time a machine is reclaimed, clients use its address until the TTL expires")
            .fix("remove `spot` here, and use it for workers only"),
        );
    }
}

fn check_machine_pool(path: &Path, pool: &NodePool, found: &mut Vec<Finding>) {
    if !pool.hosts.is_empty() {
        let message = format!(
            "`{}` creates its machines and cannot use `hosts`",
            pool.provider
        );
        found.push(
            Finding::error("hosts-outside-static", &path.field("hosts"), message)
                .fix("use `count`, or move the hosts to a provider of type static"),
        );
    }
    if pool.zone.is_some() && !pool.zones.is_empty() {
        let message = format!("`{}` has both `zone` and `zones`", pool.name);
        found.push(
            Finding::error("zone-twice", &path.field("zones"), message)
                .fix("keep `zone` for one zone, or `zones` for several"),
        );
    }
    let required_fields = [
        ("region-missing", "region", pool.region.is_some()),
        (
            "machine-type-missing",
            "machineType",
            pool.machine_type.is_some(),
        ),
        ("image-missing", "image", pool.image.is_some()),
    ];
    for (code, field, is_set) in required_fields {
        if !is_set {
            let message = format!("`{}` has no `{field}`", pool.name);
            found.push(
                Finding::error(code, path, message)
                    .why("the provider needs it to create a machine")
                    .fix(format!("add `{field}:` with the provider's name for it")),
            );
        }
    }
}

fn check_static_pool(path: &Path, pool: &NodePool, found: &mut Vec<Finding>) {
    if pool.hosts.is_empty() && (pool.count.is_some() || pool.autoscale.is_some()) {
        let message = format!(
            "`{}` is static, so `hosts` must list its machines",
            pool.provider
        );
        found.push(
            Finding::error("hosts-missing", path, message)
                .why("Quorate cannot create machines there")
                .fix("write `hosts: [{ address: 203.0.113.11 }]` instead of a node count"),
        );
    }
    let ignored_fields = [
        ("machineType", pool.machine_type.is_some()),
        ("machineTypes", !pool.machine_types.is_empty()),
        ("zones", !pool.zones.is_empty()),
        ("image", pool.image.is_some()),
        ("spot", pool.spot),
        ("systemDisk", pool.system_disk.is_some()),
    ];
    for (field, is_set) in ignored_fields {
        if is_set {
            let message = format!("`{field}` has no effect on existing hosts");
            found.push(
                Finding::warning("static-field-ignored", &path.field(field), message)
                    .fix("remove it"),
            );
        }
    }
    for (path, host) in with_paths(path.field("hosts"), &pool.hosts) {
        if host.behind_nat && pool.roles.contains(&Role::LoadBalancer) {
            let message = format!(
                "clients cannot connect to {}, which is behind NAT",
                host.address
            );
            let path = path.field("behindNat");
            found.push(
                Finding::error("load-balancer-behind-nat", &path, message)
                    .why("a load balancer must be reachable from outside")
                    .fix("use a host with a public address as load balancer"),
            );
        }
    }
}

fn check_zero_amounts(path: &Path, pool: &NodePool, found: &mut Vec<Finding>) {
    for (path, disk) in with_paths(path.field("disks"), &pool.disks) {
        let path = path.field("size");
        require_positive(&path, "the disk has size 0", disk.size.0, found);
    }
    if let Some(Resources { cpu, memory }) = pool.capacity {
        let path = |field| path.field("capacity").field(field);
        require_positive(&path("cpu"), "the nodes have no CPU", cpu.0, found);
        require_positive(&path("memory"), "the nodes have no memory", memory.0, found);
    }
}

/// Reports an error if `amount` is 0.
pub(super) fn require_positive(path: &Path, message: &str, amount: u64, found: &mut Vec<Finding>) {
    if amount == 0 {
        found.push(Finding::error("zero", path, message).fix("write a value above 0"));
    }
}
