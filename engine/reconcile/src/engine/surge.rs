//! Surge nodes: extra nodes of a pool while its workers are upgraded to another Kubernetes version.
//!
//! The state has no record of an upgrade in progress. A pool is being upgraded as long as one of its nodes runs a
//! version other than the manifest's. So a restarted engine continues the upgrade, and the extra nodes are removed once
//! the last node has the new version.

use crate::plan::{same_version, upgrade_refusal};
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::TopologyInputs;
use std::collections::BTreeMap;

/// The number of surge nodes of each pool that has any.
pub(super) fn surge(
    manifest: &Manifest,
    inputs: &TopologyInputs,
    observed: &Observation,
) -> BTreeMap<String, u32> {
    let Some(kubernetes) = &manifest.spec.kubernetes else {
        return BTreeMap::new();
    };
    let max_surge = kubernetes.upgrade.max_surge;
    let extra = |pool: &NodePool| {
        let prefix = format!("{}/{}/", manifest.metadata.name, pool.name);
        let in_pool = |id: &ResourceId| id.as_str().starts_with(&prefix);
        let view = observed.cluster();
        match view.filter(|view| upgrade_refusal(view, &kubernetes.version).is_none()) {
            Some(view) => {
                let mut nodes = view.nodes.iter().filter(|node| in_pool(&node.machine));
                let outdated = nodes.any(|node| {
                    !node.version.is_empty() && !same_version(&node.version, &kubernetes.version)
                });
                if outdated { max_surge } else { 0 }
            }
            // The upgrade is refused, or the cluster is unreachable. Keep the existing surge nodes, and add none.
            None => {
                let remaining = inputs.existing.difference(&inputs.retired);
                let count = remaining.filter(|id| in_pool(id)).count() as u32;
                count.saturating_sub(inputs.size_of(pool)).min(max_surge)
            }
        }
    };
    let pools = manifest.spec.node_pools.iter().filter(|pool| {
        let is_worker_only = pool.roles == [Role::Worker];
        max_surge > 0 && is_worker_only && pool.hosts.is_empty() && pool.count != Some(0)
    });
    let extra = pools.map(|pool| (pool.name.clone(), extra(pool)));
    extra.filter(|(_, nodes)| *nodes > 0).collect()
}
