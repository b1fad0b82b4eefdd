//! Replicated storage: which release supports which Kubernetes version, which providers can keep all replicas of a
//! volume, and which Ceph monitor has to move.
//!
//! This module does not know what a release consists of.

use crate::resource::LocalVolumes;
use quorate_manifest::manifest::{Domain, Manifest, Role, StorageEngine};
use quorate_manifest::time::Span;
use std::ops::RangeInclusive;

/// Supported releases, each with the minor versions of Kubernetes that it is used for.
type Releases = &'static [(RangeInclusive<u32>, &'static str)];

/// From `kubeVersion` of the charts; 1.11.3 from longhorn/longhorn#13576. The project names no
/// newest Kubernetes version.
const LONGHORN: Releases = &[
    (21..=24, "v1.7.2"),
    (25..=33, "v1.11.2"),
    (34..=u32::MAX, "v1.11.3"),
];

/// From "Kubernetes Version" of each release's prerequisites
/// (<https://rook.io/docs/rook/v1.20/Getting-Started/Prerequisites/prerequisites/>).
const ROOK: Releases = &[(26..=30, "v1.15.6"), (31..=36, "v1.20.6")];

/// Returns the supported releases of a storage engine, oldest first.
fn releases(engine: StorageEngine) -> Releases {
    match engine {
        StorageEngine::Longhorn => LONGHORN,
        StorageEngine::RookCeph => ROOK,
    }
}

/// Returns the release for a minor version of Kubernetes (the 35 of 1.35.2), and whether it supports that version. If
/// no release does, returns the nearest one.
#[must_use]
pub fn release(engine: StorageEngine, minor: u32) -> (&'static str, bool) {
    let all = releases(engine);
    let found = all.iter().find(|(minors, _)| minor <= *minors.end());
    let (minors, release) = found.unwrap_or(&all[all.len() - 1]);
    (release, minors.contains(&minor))
}

/// Returns the release of clusters that have recorded none: they were created when Quorate supported only this one.
#[must_use]
pub fn first_release(engine: StorageEngine) -> &'static str {
    releases(engine)[0].1
}

/// Returns the providers that can keep all replicas of a volume, in the manifest's order: those with workers. Ceph
/// supports this only if it spreads replicas over providers.
#[must_use]
pub fn local_volumes(manifest: &Manifest) -> Vec<LocalVolumes> {
    let Some(storage) = &manifest.spec.storage else {
        return Vec::new();
    };
    if storage.engine == StorageEngine::RookCeph && storage.spread != Domain::Provider {
        return Vec::new();
    }
    let mut by_provider: Vec<LocalVolumes> = Vec::new();
    for pool in &manifest.spec.node_pools {
        if !pool.roles.contains(&Role::Worker) {
            continue;
        }
        let nodes = pool.node_range().0 as u32;
        match by_provider
            .iter_mut()
            .find(|local| local.provider == pool.provider)
        {
            Some(local) => local.replicas = local.replicas.saturating_add(nodes),
            None => by_provider.push(LocalVolumes {
                provider: pool.provider.clone(),
                replicas: nodes,
                class: None,
            }),
        }
    }
    for local in &mut by_provider {
        local.replicas = storage.replicas.min(local.replicas.max(1));
        let provider = manifest
            .spec
            .providers
            .iter()
            .find(|it| it.name == local.provider);
        local.class = provider.and_then(|it| it.storage_class.clone());
    }
    by_provider
}

/// The name of Longhorn's StorageClass for the volumes at one provider.
#[must_use]
pub fn longhorn_class(local: &LocalVolumes) -> String {
    local
        .class
        .clone()
        .unwrap_or_else(|| format!("longhorn-{}", local.provider))
}

/// No Ceph monitor is moved until the youngest one has reached this age. Kubernetes' scheduler chooses the new node, so
/// the cooldown also limits the rate of attempts if the scheduler chooses an unexpected node.
pub const MONITOR_COOLDOWN: Span = Span::from_secs(15 * 60);

/// Returns the index of the Ceph monitor to move: the youngest one that shares its failure domain with another,
/// provided that a free node is in a domain without a monitor. `monitors` lists their domains, oldest first.
///
/// Rook replaces a monitor that has been down for ten minutes, and never moves it back.
#[must_use]
pub fn monitor_to_move<D: PartialEq>(
    monitors: &[D],
    free_nodes: impl IntoIterator<Item = D>,
) -> Option<usize> {
    let is_shared = |at: &usize| monitors[..*at].contains(&monitors[*at]);
    let to_move = (0..monitors.len()).rfind(is_shared)?;
    let mut free = free_nodes.into_iter();
    free.any(|it| !monitors.contains(&it)).then_some(to_move)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Desired;
    use crate::resource::ResourceId;
    use crate::topology::{Topology, TopologyInputs};
    use quorate_fixtures::manifest;
    use serde_json::{Value, json};
    use std::sync::Arc;

    #[test]
    fn release_falls_back_to_the_nearest() {
        use StorageEngine::{Longhorn, RookCeph};
        for (engine, minor, expected) in [
            (Longhorn, 20, ("v1.7.2", false)),
            (Longhorn, 24, ("v1.7.2", true)),
            (Longhorn, 25, ("v1.11.2", true)),
            (Longhorn, 33, ("v1.11.2", true)),
            (Longhorn, 36, ("v1.11.3", true)),
            (RookCeph, 25, ("v1.15.6", false)),
            (RookCeph, 30, ("v1.15.6", true)),
            (RookCeph, 34, ("v1.20.6", true)),
            (RookCeph, 37, ("v1.20.6", false)),
        ] {
            assert_eq!(release(engine, minor), expected, "{engine:?} on 1.{minor}");
        }
    }

    #[test]
    fn monitor_moves_only_from_a_shared_domain_to_one_without_any() {
        for (monitors, free, expected) in [
            ("aba", "abc", Some(2)),
            ("aab", "c", Some(1)),
            ("aaa", "b", Some(2)),
            ("aab", "ab", None),
            ("aab", "", None),
            ("abc", "d", None),
        ] {
            let domains: Vec<_> = monitors.chars().collect();
            let found = monitor_to_move(&domains, free.chars());
            assert_eq!(found, expected, "{monitors} with {free}");
        }
    }

    type Pools<'a> = &'a [(&'a str, &'a str, u32, &'a [&'a str])];

    fn spec(pools: Pools<'_>, engine: &str, id: &str) -> Value {
        let mut manifest = Arc::unwrap_or_clone(manifest(pools));
        let storage = json!({"engine": engine, "replicas": 2});
        manifest.spec.storage = Some(serde_json::from_value(storage).unwrap());
        let topology = Topology::resolve(&Arc::new(manifest), &TopologyInputs::default()).unwrap();
        let desired = Desired::of(Arc::new(topology));
        let resource = desired.get(&ResourceId::new(id)).unwrap();
        serde_json::to_value(&resource.spec).unwrap()
    }

    #[test]
    fn storage_spec_changes_with_a_new_provider_only() {
        let storage = |pools| spec(pools, "longhorn", "shop/storage");
        let one = storage(&[
            ("w", "a", 2, &["worker"]),
            ("cp", "b", 1, &["control-plane"]),
        ]);
        assert_eq!(one["near"], json!([{"provider": "a", "copies": 2}]));
        let more = storage(&[("w", "a", 5, &["worker"])]);
        assert_eq!(more, one);
        let two = storage(&[("w", "a", 2, &["worker"]), ("x", "b", 1, &["worker"])]);
        assert_eq!(two["near"][1], json!({"provider": "b", "copies": 1}));
    }

    #[test]
    fn iscsi_is_set_only_for_longhorn_workers() {
        let pools: Pools<'_> = &[
            ("w", "a", 1, &["worker"]),
            ("cp", "a", 1, &["control-plane"]),
        ];
        let worker = |engine| spec(pools, engine, "shop/w/1/host");
        assert_eq!(worker("longhorn")["iscsi"], true);
        assert_eq!(worker("rook-ceph").get("iscsi"), None);
        let plane = spec(pools, "longhorn", "shop/cp/1/host");
        assert_eq!(plane.get("iscsi"), None, "others keep their fingerprints");
    }
}
