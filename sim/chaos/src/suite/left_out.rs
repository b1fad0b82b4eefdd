//! The operations that a manifest's suite does not simulate, each with the reason.

use super::storage::why_data_is_not_moved;
use super::{settled_topology, suite};
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use std::sync::Arc;

const EXISTING_HOSTS: &str = "Quorate cannot replace existing hosts";

/// Returns one sentence for each replacement or move that the suite of a valid manifest omits.
#[must_use]
pub fn left_out(manifest: &Arc<Manifest>) -> Vec<String> {
    let failures = suite(manifest, "").unwrap_or_default();
    let Some(topology) = settled_topology(manifest)
        .ok()
        .filter(|_| !failures.is_empty())
    else {
        return Vec::new();
    };
    let cluster = &topology.manifest.spec;
    let pools = cluster.node_pools.iter();
    let created_pools = pools.filter(|it| it.hosts.is_empty() && it.node_range().0 > 0);
    let created_pools: Vec<&NodePool> = created_pools.collect();
    let reason = |is_affected: fn(&NodePool) -> bool, otherwise: &str| {
        let has_pods = created_pools
            .iter()
            .any(|it| is_affected(it) && it.takes_pods());
        let data = why_data_is_not_moved(cluster).filter(|_| has_pods);
        data.unwrap_or_else(|| otherwise.to_owned())
    };
    let provider_reason = match created_pools.len() {
        0 => EXISTING_HOSTS,
        _ => "clients cannot find a new load balancer without a DNS record",
    };
    let member_reason = match topology.with_role(Role::ControlPlane).count() {
        ..3 => "etcd has no quorum without it",
        _ => EXISTING_HOSTS,
    };
    let operations = [
        (
            "workers-replaced",
            "replacing all worker nodes",
            reason(NodePool::takes_pods, EXISTING_HOSTS),
        ),
        (
            "provider-left",
            "leaving a provider",
            reason(|_| true, provider_reason),
        ),
        (
            "control-planes-replaced",
            "replacing all control plane nodes",
            reason(
                |pool| pool.roles.contains(&Role::ControlPlane),
                EXISTING_HOSTS,
            ),
        ),
        (
            "control-plane-replaced",
            "replacing a lost control plane node",
            member_reason.to_owned(),
        ),
    ];
    operations
        .into_iter()
        .filter(|(name, ..)| failures.iter().all(|it| it.scenario.name != *name))
        .map(|(_, what, reason)| format!("{what} is not simulated, because {reason}"))
        .chain(old_cluster_note(manifest))
        .collect()
}

fn old_cluster_note(manifest: &Manifest) -> Option<String> {
    let sentence =
        "the old cluster is not simulated, so the results apply once all traffic is shifted";
    let mut listeners = manifest
        .spec
        .load_balancers
        .iter()
        .flat_map(|it| &it.listeners);
    let is_migrating = listeners.any(|it| it.old_cluster.is_some());
    is_migrating.then(|| sentence.to_owned())
}
