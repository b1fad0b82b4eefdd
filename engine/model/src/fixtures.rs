//! Small manifests for the tests of this crate, and of the crates that build on it.

use quorate_manifest::manifest::Manifest;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A cluster of `pools`, each `(name, provider, count, roles)`.
pub fn manifest(pools: &[(&str, &str, u32, &[&str])]) -> Arc<Manifest> {
    let names: BTreeSet<&str> = pools.iter().map(|pool| pool.1).collect();
    let providers: Vec<_> = names
        .iter()
        .map(|name| json!({"name": name, "type": "hetzner"}))
        .collect();
    let pools: Vec<_> = pools
        .iter()
        .map(|(name, provider, count, roles)| {
            json!({"name": name, "provider": provider, "region": "fsn1", "count": count,
                   "machineType": "cx33", "image": format!("image-of-{name}"), "roles": roles})
        })
        .collect();
    let text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"kubernetes": {"version": "1.35.2"}, "providers": providers,
                 "nodePools": pools}
    });
    Arc::new(serde_json::from_value(text).expect("a valid manifest"))
}

/// One control plane, workers in these pools, and a database of one pod. No engine: its volume is local.
pub fn with_data(engine: Option<&str>, pools: &[(&str, u32)]) -> Manifest {
    let mut all = vec![("cp", "a", 1, &["control-plane"][..])];
    all.extend(
        pools
            .iter()
            .map(|(name, count)| (*name, "a", *count, &["worker"][..])),
    );
    let mut manifest = Manifest::clone(&manifest(&all));
    let storage = engine.map(|engine| json!({"engine": engine, "replicas": 3, "spread": "node"}));
    manifest.spec.storage = storage.map(|storage| serde_json::from_value(storage).unwrap());
    manifest.spec.providers[0].kind = quorate_manifest::manifest::ProviderKind::Aws;
    for pool in &mut manifest.spec.node_pools {
        pool.disks = serde_json::from_value(json!([{"size": "200Gi"}])).unwrap();
    }
    let workloads = json!([{"name": "db", "data": {"size": "60Gi"}}]);
    manifest.spec.workloads = serde_json::from_value(workloads).unwrap();
    manifest
}

/// Three control plane nodes and two workers, with two built-in add-ons and then `web` and `app`.
pub fn with_addons() -> Manifest {
    let mut manifest = Manifest::clone(&manifest(&[
        ("cp", "a", 3, &["control-plane"]),
        ("w", "a", 2, &["worker"]),
    ]));
    let kubernetes = json!({"version": "1.35.2", "networkPolicy": {}, "localStorage": {}});
    manifest.spec.kubernetes = serde_json::from_value(kubernetes).unwrap();
    let addons = ["web", "app"].map(|name| json!({"name": name, "files": ["a.yaml"]}));
    manifest.spec.addons = serde_json::from_value(json!(addons)).unwrap();
    manifest
}
