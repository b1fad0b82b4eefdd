//! What `protect` in manifests has said so far. A manifest that lacks the field lifts nothing: it may be
//! cut off, or from another branch.

use quorate_manifest::manifest::Manifest;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Which machines are protected.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Protection {
    /// All but those of `pools`.
    pub cluster: bool,
    /// Pools that have said so themselves, by name.
    pub pools: BTreeMap<String, bool>,
}

impl Protection {
    /// The protection after one more manifest. A pool that it lacks is remembered as long as it
    /// `has_machines`.
    #[must_use]
    pub fn after(&self, manifest: &Manifest, has_machines: impl Fn(&str) -> bool) -> Self {
        let named = &manifest.spec.node_pools;
        let mut pools = self.pools.clone();
        pools.retain(|name, protected| {
            // An exception ends with its field, because that only protects more.
            if named.iter().any(|pool| pool.name == *name) {
                *protected
            } else {
                has_machines(name)
            }
        });
        let said = named.iter();
        pools.extend(said.filter_map(|pool| Some((pool.name.clone(), pool.protect?))));
        Self {
            cluster: manifest.spec.protect.unwrap_or(self.cluster),
            pools,
        }
    }

    /// Whether a resource is protected. One of no pool goes by the cluster.
    #[must_use]
    pub fn covers(&self, resource: &ResourceId) -> bool {
        let own = self.pools.get(resource.pool());
        own.copied().unwrap_or(self.cluster)
    }
}
