//! The operations that a manifest's suite does not simulate, each with the reason.

use super::storage::why_data_stay;
use super::{settled_topology, suite};
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use std::sync::Arc;

const EXISTING: &str = "Quorate cannot replace existing hosts";

/// One sentence for each replacement or move that the suite of a valid manifest leaves out.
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
    let created = pools.filter(|it| it.hosts.is_empty() && it.node_range().0 > 0);
    let created: Vec<&NodePool> = created.collect();
    let why = |is_meant: fn(&NodePool) -> bool, otherwise: &str| {
        let has_pods = created.iter().any(|it| is_meant(it) && it.takes_pods());
        let data = why_data_stay(cluster).filter(|_| has_pods);
        data.unwrap_or_else(|| otherwise.to_owned())
    };
    let of_provider = match created.len() {
        0 => EXISTING,
        _ => "clients cannot find a new load balancer without a DNS record",
    };
    let of_member = match topology.with_role(Role::ControlPlane).count() {
        ..3 => "etcd has no quorum without it",
        _ => EXISTING,
    };
    let all = [
        (
            "workers-replaced",
            "replacing all worker nodes",
            why(NodePool::takes_pods, EXISTING),
        ),
        (
            "provider-left",
            "leaving a provider",
            why(|_| true, of_provider),
        ),
        (
            "control-planes-replaced",
            "replacing all control plane nodes",
            why(|pool| pool.roles.contains(&Role::ControlPlane), EXISTING),
        ),
        (
            "control-plane-replaced",
            "replacing a lost control plane node",
            of_member.to_owned(),
        ),
    ];
    all.into_iter()
        .filter(|(name, ..)| failures.iter().all(|it| it.scenario.name != *name))
        .map(|(_, what, why)| format!("{what} is not simulated, because {why}"))
        .chain(old_cluster(manifest))
        .collect()
}

fn old_cluster(manifest: &Manifest) -> Option<String> {
    let sentence =
        "the old cluster is not simulated, so the results apply once all traffic is shifted";
    let mut listeners = manifest.spec.load_balancers.iter().flat_map(|it| &it.roles);
    let is_migrating = listeners.any(|it| it.old_cluster.is_some());
    is_migrating.then(|| sentence.to_owned())
}
