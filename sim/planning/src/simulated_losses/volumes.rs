//! Losses after which the failure table cannot predict whether volumes work, so a simulation may differ.

use crate::design::Design;
use crate::failures::ClusterImpact;
use crate::placement::RemainingMonitors;
use quorate_manifest::manifest::{Manifest, StorageEngine, Workload};
use quorate_model::domains::FailureDomain;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether the outcome depends on where the storage system placed replicas, or on how long a rebuild takes.
pub(super) fn is_uncertain(
    manifest: &Manifest,
    lost: &FailureDomain,
    impact: &ClusterImpact,
) -> bool {
    impact
        .ceph_monitors
        .is_some_and(RemainingMonitors::is_uncertain)
        || impact.volumes.iter().any(|volume| volume.until_rebuilt)
        || may_lose_all_replicas(manifest, lost)
}

/// Whether the lost nodes may have all replicas of a Longhorn volume, while other nodes could also have one.
fn may_lose_all_replicas(manifest: &Manifest, lost: &FailureDomain) -> bool {
    let spec = &manifest.spec;
    // A single replica is on the same node as its pod.
    let storage = spec.storage.as_ref();
    let storage = storage.filter(|it| it.engine == StorageEngine::Longhorn && it.replicas > 1);
    let Some(storage) = storage else {
        return false;
    };
    let design = Design::of(&Arc::new(manifest.clone())).expect("it has a failure table");
    let nodes = design.nodes().iter().enumerate();
    let storing = nodes.filter(|(_, node)| spec.stores_volumes(&spec.node_pools[node.pool]));
    let (mut lost_domains, mut remaining_domains) = (BTreeSet::new(), BTreeSet::new());
    for (at, node) in storing {
        let domains = if lost.nodes.contains(&at) {
            &mut lost_domains
        } else {
            &mut remaining_domains
        };
        domains.insert(node.domain(storage.spread));
    }
    let replicas = lost_domains
        .union(&remaining_domains)
        .count()
        .min(storage.replicas as usize);
    !remaining_domains.is_empty() && lost_domains.len() >= replicas
}

/// Whether a workload has volumes, or calls a workload that has volumes.
pub(super) fn uses_volumes(workloads: &[Workload], at: usize) -> bool {
    let needs = workloads[at].all_needs(workloads);
    let mut called = workloads
        .iter()
        .filter(|other| needs.iter().any(|need| other.satisfies(*need)));
    workloads[at].is_stateful() || called.any(Workload::is_stateful)
}
