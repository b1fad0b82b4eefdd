//! The accumulated `protect` settings of all manifests so far. A manifest that omits the field lifts no protection,
//! because it may be truncated, or from another branch.

use quorate_manifest::manifest::Manifest;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Which machines are protected.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Protection {
    /// Whether machines are protected, unless their pool is listed in `pools`.
    pub cluster: bool,
    /// The pools' own settings, by pool name.
    pub pools: BTreeMap<String, bool>,
}

impl Protection {
    /// Returns the protection after one more manifest. The setting of a pool that the manifest omits is kept for as
    /// long as `has_machines` is true for that pool.
    #[must_use]
    pub fn after(&self, manifest: &Manifest, has_machines: impl Fn(&str) -> bool) -> Self {
        let listed = &manifest.spec.node_pools;
        let mut pools = self.pools.clone();
        pools.retain(|name, protected| {
            // `protect: false` is forgotten once the pool omits the field. The pool then follows the cluster's setting,
            // which cannot protect less.
            if listed.iter().any(|pool| pool.name == *name) {
                *protected
            } else {
                has_machines(name)
            }
        });
        let declared = listed.iter();
        pools.extend(declared.filter_map(|pool| Some((pool.name.clone(), pool.protect?))));
        Self {
            cluster: manifest.spec.protect.unwrap_or(self.cluster),
            pools,
        }
    }

    /// Whether a resource is protected. A resource without a pool follows the cluster's setting.
    #[must_use]
    pub fn covers(&self, resource: &ResourceId) -> bool {
        let setting = self.pools.get(resource.pool());
        setting.copied().unwrap_or(self.cluster)
    }
}
