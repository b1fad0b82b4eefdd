//! Validates a pool's size: it must be set exactly once, be feasible, and be fixed unless the pool has only workers.

use crate::limits::NODES_MAX;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{NodePool, Role};

pub(super) fn check_size(path: &Path, pool: &NodePool, found: &mut Vec<Finding>) {
    let has_hosts = !pool.hosts.is_empty();
    let sources = [pool.count.is_some(), pool.autoscale.is_some(), has_hosts];
    match sources.into_iter().filter(|is_set| *is_set).count() {
        0 => found.push(
            Finding::error(
                "pool-size-missing",
                path,
                format!("`{}` has no size", pool.name),
            )
            .fix("add `count: 1`, `autoscale: { min: 1, max: 3 }` if it has only workers, or `hosts` if it is static"),
        ),
        1 => {}
        _ => found.push(
            Finding::error(
                "pool-size-twice",
                path,
                format!("the size of `{}` is set more than once", pool.name),
            )
            .why("`count`, `autoscale` and `hosts` are mutually exclusive")
            .fix("keep one of them"),
        ),
    }
    if pool.count == Some(0) {
        found.push(
            Finding::warning("pool-empty", &path.field("count"), "the pool has no nodes")
                .why("Quorate removes any machines that the pool still has")
                .fix("remove the pool when its machines are gone, or write at least 1"),
        );
    }
    if let Some(bounds) = pool.autoscale {
        let path = path.field("autoscale");
        if bounds.max == 0 {
            let message = "the pool can never have a node";
            found.push(
                Finding::error("pool-empty", &path.field("max"), message)
                    .fix("raise max to at least 1, or remove the pool"),
            );
        } else if bounds.min > bounds.max {
            let message = format!("min {} is more than max {}", bounds.min, bounds.max);
            found.push(Finding::error("autoscale-inverted", &path, message).fix("swap the two"));
        }
        let non_worker = pool.roles.iter().find(|role| **role != Role::Worker);
        if let Some(role) = non_worker {
            let problem = match role {
                Role::ControlPlane => "control plane pools cannot be autoscaled",
                Role::LoadBalancer => "load balancer pools cannot be autoscaled",
                Role::Worker => unreachable!("workers may be scaled"),
            };
            found.push(
                Finding::error("autoscale-not-of-workers", &path, problem)
                    .why(
                        "an etcd membership change needs a quorum, and clients notice new \
                         addresses only after the TTL expires",
                    )
                    .fix("write `count` for this pool"),
            );
        }
    }
    let max = pool.node_range().1;
    if max > NODES_MAX {
        let message = format!("{max} nodes are too many for one cluster");
        found.push(Finding::error("pool-too-large", path, message).fix(format!(
            "stay below {NODES_MAX} nodes in all pools together; Kubernetes itself supports 5000"
        )));
    }
}
