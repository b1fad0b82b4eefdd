//! What a manifest says about new machines of a pool, and what their specs do not have: a machine that exists
//! is not replaced when it changes.

use quorate_engine::manifest::{Manifest, NodePool, Role, StorageEngine};
use std::collections::BTreeMap;

const GIB: u64 = 1 << 30;

/// How the machines of one pool are made.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PoolOptions {
    /// Further machine types, for when that of the spec is sold out.
    pub machine_types: Vec<String>,
    /// The zones in which a machine may be; empty if its spec says where.
    pub zones: Vec<String>,
    /// The sizes of additional disks, in GiB.
    pub disks_gib: Vec<u64>,
    /// The first boot mounts the first of these disks for Longhorn.
    pub longhorn: bool,
}

impl PoolOptions {
    /// Those of a provider's pools, by the names of the pools.
    #[must_use]
    pub fn at(provider: &str, manifest: &Manifest) -> BTreeMap<String, Self> {
        let spec = &manifest.spec;
        let mut providers = spec.providers.iter();
        let adds_disks = providers.any(|it| it.name == provider && it.kind.adds_disks());
        let storage = spec.storage.as_ref();
        let longhorn = storage.is_some_and(|storage| storage.engine == StorageEngine::Longhorn);
        let of = |pool: &NodePool| {
            let disks = pool.disks.iter().filter(|_| adds_disks);
            let options = Self {
                machine_types: pool.machine_types.clone(),
                zones: pool.zones.clone(),
                disks_gib: disks.map(|disk| disk.size.0.div_ceil(GIB)).collect(),
                longhorn: longhorn && pool.roles.contains(&Role::Worker),
            };
            (pool.name.clone(), options)
        };
        let pools = spec.node_pools.iter();
        let here = pools.filter(|pool| pool.provider == provider);
        here.map(of).collect()
    }

    /// The size of the disk for Longhorn, in bytes.
    pub(crate) fn longhorn_bytes(&self) -> Option<u64> {
        let first = self.disks_gib.first().filter(|_| self.longhorn);
        first.map(|gib| gib.saturating_mul(GIB))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn disks_are_whole_gib_and_only_where_an_adapter_adds_them() {
        let pool = |name: &str, provider: &str, role: &str| {
            json!({"name": name, "provider": provider, "roles": [role], "count": 1,
                "disks": [{"size": "50G"}, {"size": "1Gi"}]})
        };
        let manifest = json!({
            "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
            "spec": {
                "providers": [{"name": "a", "type": "aws"}, {"name": "h", "type": "hetzner"}],
                "nodePools": [pool("w", "a", "worker"), pool("cp", "a", "control-plane"),
                    pool("x", "h", "worker")],
                "storage": {"engine": "longhorn"},
            },
        });
        let manifest: Manifest = serde_json::from_value(manifest).unwrap();
        let at_aws = PoolOptions::at("a", &manifest);
        assert_eq!(at_aws.keys().collect::<Vec<_>>(), ["cp", "w"]);
        assert_eq!(at_aws["w"].disks_gib, [47, 1]);
        assert_eq!(at_aws["w"].longhorn_bytes(), Some(47 << 30));
        assert_eq!(at_aws["cp"].longhorn_bytes(), None);
        assert_eq!(PoolOptions::at("h", &manifest)["x"].longhorn_bytes(), None);
    }
}
