//! Search worlds with local volumes that no database replicates, and that are copied to new workers under faults.

use super::data_fit::fewest_workers;
use crate::run::can_be_simulated;
use quorate_manifest::manifest::{Manifest, Workload};
use serde_json::json;

/// The workloads that are added, each with its number of replicas.
const WORKLOADS: [(&str, u32); 2] = [("search-members", 3), ("search-single", 1)];

/// Whether [`with_local_volumes`] added this workload, whose volumes are then known to be movable.
pub(super) fn is_added(workload: &Workload) -> bool {
    WORKLOADS.iter().any(|(name, _)| workload.name == *name)
}

/// Returns the manifest without replicated storage and its data, but with a StatefulSet and a single pod on local
/// volumes. The manifest is returned unchanged if it has too few workers.
pub(super) fn with_local_volumes(manifest: &Manifest) -> Manifest {
    let mut next = manifest.clone();
    next.spec.storage = None;
    for workload in &mut next.spec.workloads {
        workload.data = None;
    }
    for (name, replicas) in WORKLOADS {
        let workload = json!({
            "name": name,
            "replicas": replicas,
            // Without a spread constraint, the pods still fit after the cluster has left a provider.
            "object": {"kind": "StatefulSet", "name": name, "pod": {"namespace": "default", "labels": {"app": name}}},
            "data": {"size": "2Gi", "writes": "50/s"},
        });
        next.spec
            .workloads
            .push(serde_json::from_value(workload).expect("a valid workload"));
    }
    next.spec
        .volumes
        .may_interrupt
        .push("default/data-search-*".to_owned());
    if fewest_workers(manifest) > 1 && can_be_simulated(&next) {
        next
    } else {
        manifest.clone()
    }
}
