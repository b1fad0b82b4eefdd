//! Losses after which the table cannot say whether volumes work, so that a simulation may differ.

use crate::design::Design;
use crate::failures::ClusterImpact;
use crate::placement::RemainingMonitors;
use quorate_manifest::manifest::{Manifest, StorageEngine, Workload};
use quorate_model::domains::FailureDomain;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether it depends on the nodes that the storage chose, or on how long a rebuild takes.
pub(super) fn is_uncertain(
    manifest: &Manifest,
    lost: &FailureDomain,
    impact: &ClusterImpact,
) -> bool {
    impact
        .ceph_monitors
        .is_some_and(RemainingMonitors::is_uncertain)
        || impact.volumes.iter().any(|kept| kept.until_rebuilt)
        || may_take_all_copies(manifest, lost)
}

/// Whether the lost nodes may have all copies of a volume of Longhorn, and other nodes may have one.
fn may_take_all_copies(manifest: &Manifest, lost: &FailureDomain) -> bool {
    let spec = &manifest.spec;
    // A single copy is beside its pod.
    let storage = spec.storage.as_ref();
    let storage = storage.filter(|it| it.engine == StorageEngine::Longhorn && it.replicas > 1);
    let Some(storage) = storage else {
        return false;
    };
    let design = Design::of(&Arc::new(manifest.clone())).expect("it has a failure table");
    let nodes = design.nodes().iter().enumerate();
    let storing = nodes.filter(|(_, node)| spec.stores_volumes(&spec.node_pools[node.pool]));
    let (mut hit, mut left) = (BTreeSet::new(), BTreeSet::new());
    for (at, node) in storing {
        let places = if lost.nodes.contains(&at) {
            &mut hit
        } else {
            &mut left
        };
        places.insert(node.domain(storage.spread));
    }
    let copies = hit.union(&left).count().min(storage.replicas as usize);
    !left.is_empty() && hit.len() >= copies
}

/// Whether a workload has volumes, or calls one that has.
pub(super) fn uses_volumes(all: &[Workload], at: usize) -> bool {
    let needs = all[at].all_needs(all);
    let mut called = all
        .iter()
        .filter(|other| needs.iter().any(|need| other.is(*need)));
    all[at].is_stateful() || called.any(Workload::is_stateful)
}
