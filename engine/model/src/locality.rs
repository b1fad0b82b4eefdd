//! The inputs for keeping Service traffic within a provider: where calls come from, and a provider's topology hints.
//!
//! This module does not know Services or their endpoints.

use crate::kubelet::location_label;
use crate::location_labels::{PROVIDER, with_storage_labels};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{
    CniName, Kubernetes, LbKind, Manifest, PREFER_SAME_NODE_MINOR, Role,
};
use quorate_placement::label::{REGION, ZONE};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The API server accepts at most this many zones, and as many nodes, in the hints of one endpoint.
pub const MAX_HINT_NAMES: usize = 8;

const FULL_SHARE: u64 = 1_000_000;

/// Returns the largest share of a Service's calls that is expected from each provider, in parts per million.
///
/// Calls come either from pods, which are assumed to be spread over the worker nodes, or from an ingress listener. Each
/// provider gets the largest of these shares, so the sum can exceed a million.
#[must_use]
pub fn caller_shares(topology: &Topology) -> BTreeMap<&str, u32> {
    let workers = || topology.with_role(Role::Worker);
    let mut shares = node_shares(workers());
    for balancer in &topology.manifest.spec.load_balancers {
        let balancers = node_shares(topology.load_balancer_nodes(balancer));
        for listener in balancer
            .listeners
            .iter()
            .filter(|it| it.kind != LbKind::Api)
        {
            let pools = &listener.target_pools;
            let targets = node_shares(workers().filter(|node| {
                pools.is_empty() || pools.iter().any(|it| it == topology.pool_name(node))
            }));
            for (provider, share) in &mut shares {
                *share = ingress_share(provider, &balancers, &targets).max(*share);
            }
        }
    }
    let shares = shares.into_iter();
    shares.map(|(it, share)| (it, share as u32)).collect()
}

/// Returns each provider's share of these nodes, in parts per million.
fn node_shares<'a>(nodes: impl Iterator<Item = &'a Node>) -> BTreeMap<&'a str, u64> {
    let mut shares = BTreeMap::new();
    for node in nodes {
        *shares.entry(node.provider.as_str()).or_insert(0) += 1;
    }
    let total: u64 = shares.values().sum();
    for share in shares.values_mut() {
        *share = *share * FULL_SHARE / total;
    }
    shares
}

/// Returns the share of a listener's traffic that a provider's targets can receive, in parts per million. `balancers`
/// and `targets` are the results of [`node_shares`]. A provider can receive all traffic of its own load balancers, plus
/// a part of the traffic that other providers do not [reserve for their own
/// targets](crate::resource::LocalBackends::reserved_per_mille).
fn ingress_share(
    provider: &str,
    balancers: &BTreeMap<&str, u64>,
    targets: &BTreeMap<&str, u64>,
) -> u64 {
    let targets_at = |it: &str| targets.get(it).copied().unwrap_or(0);
    let own_targets = targets_at(provider);
    let reserved = |targets: u64| targets * FULL_SHARE / (FULL_SHARE - targets).max(1);
    let parts = balancers.iter().map(|(source, share)| {
        if *source == provider && own_targets > 0 {
            *share
        } else {
            share.saturating_sub(reserved(targets_at(source))) * own_targets / FULL_SHARE
        }
    });
    parts.sum()
}

/// The names by which a topology hint selects a set of nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HintNames {
    /// Values of the zone label.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub zones: BTreeSet<String>,
    /// Names of nodes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub nodes: BTreeSet<String>,
}

/// A Kubernetes node, as far as topology hints are concerned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HintedNode {
    /// The name of the node.
    pub name: String,
    /// The name of its provider.
    pub provider: String,
    /// The value of its zone label.
    pub zone: String,
}

impl HintedNode {
    /// Returns a node with the zone label that it gets at this provider, region and zone.
    #[must_use]
    pub fn at(manifest: &Manifest, name: String, [provider, region, zone]: [&str; 3]) -> Self {
        let labels = [(PROVIDER, provider), (REGION, region), (ZONE, zone)];
        let labels = labels.map(|(key, value)| (key.to_owned(), location_label(value)));
        let zone = with_storage_labels(manifest, labels.into()).remove(ZONE);
        Self {
            name,
            provider: provider.to_owned(),
            zone: zone.unwrap_or_default(),
        }
    }
}

impl HintNames {
    /// Returns the names that select the nodes of each provider. If providers share a zone label, its nodes are named
    /// individually. The label itself must not change, because volumes and pods can have an affinity to it.
    #[must_use]
    pub fn by_provider(nodes: &[HintedNode]) -> BTreeMap<&str, Self> {
        let mut by_zone = BTreeMap::<_, BTreeSet<_>>::new();
        for node in nodes {
            by_zone
                .entry(&node.zone)
                .or_default()
                .insert(&node.provider);
        }
        let mut providers = BTreeMap::<_, Self>::new();
        for node in nodes {
            let names = providers.entry(node.provider.as_str()).or_default();
            match by_zone[&node.zone].len() {
                1 => names.zones.insert(node.zone.clone()),
                _ => names.nodes.insert(node.name.clone()),
            };
        }
        providers
    }

    /// Returns whether the hints of one endpoint can hold these names.
    #[must_use]
    pub fn fits(&self) -> bool {
        self.zones.len().max(self.nodes.len()) <= MAX_HINT_NAMES
    }
}

/// The reason why topology hints cannot keep traffic within its provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HintObstacle {
    /// The Kubernetes version has no hints for nodes.
    Version,
    /// Cilium routes the connections of pods itself, and ignores hints that a Service has not requested.
    Cilium,
    /// The names of this provider do not fit into a hint.
    TooManyNames(String),
}

/// Returns why a cluster with these nodes cannot use topology hints, if it cannot.
#[must_use]
pub fn hint_obstacle(manifest: &Manifest, nodes: &[HintedNode]) -> Option<HintObstacle> {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    if kubernetes.and_then(Kubernetes::minor) < Some(PREFER_SAME_NODE_MINOR) {
        return Some(HintObstacle::Version);
    }
    if kubernetes.is_some_and(|it| it.cni.name == CniName::Cilium) {
        return Some(HintObstacle::Cilium);
    }
    let mut providers = HintNames::by_provider(nodes).into_iter();
    let (provider, _) = providers.find(|(_, names)| !names.fits())?;
    Some(HintObstacle::TooManyNames(provider.to_owned()))
}

/// Returns whether Services get topology hints: the manifest asks for them, and there is no obstacle.
#[must_use]
pub fn has_hints(topology: &Topology) -> bool {
    let manifest = &topology.manifest;
    if !manifest.spec.prefers_same_provider() {
        return false;
    }
    let nodes = topology.nodes.iter();
    let nodes = nodes.filter(|it| it.has_role(Role::Worker) || it.has_role(Role::ControlPlane));
    let nodes: Vec<_> = nodes
        .map(|it| {
            HintedNode::at(
                manifest,
                it.id.to_string(),
                [&it.provider, &it.region, &it.zone],
            )
        })
        .collect();
    hint_obstacle(manifest, &nodes).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::TopologyInputs;
    use quorate_fixtures::manifest;
    use serde_json::{from_value, json};
    use std::sync::Arc;

    /// All providers have the same region.
    fn topology(workers: [u32; 2], entry: &str) -> Topology {
        let mut manifest = Arc::unwrap_or_clone(manifest(&[
            ("wa", "a", workers[0], &["worker"]),
            ("wb", "b", workers[1], &["worker"]),
            ("lb", entry, 1, &["load-balancer"]),
        ]));
        let listeners = json!([{"name": "http", "kind": "ingress", "port": 80}]);
        let balancers = json!([{"name": "web", "pools": ["lb"], "roles": listeners}]);
        manifest.spec.kubernetes.as_mut().unwrap().cni.name = CniName::Bridge;
        manifest.spec.load_balancers = from_value(balancers).unwrap();
        manifest.spec.traffic_distribution = from_value(json!("PreferSameProvider")).unwrap();
        Topology::resolve(&Arc::new(manifest), &TopologyInputs::default()).unwrap()
    }

    #[test]
    fn all_calls_can_come_from_the_only_provider_with_a_load_balancer() {
        for (entry, at_a) in [("a", 1_000_000), ("c", 250_000)] {
            let expected = BTreeMap::from([("a", at_a), ("b", 750_000)]);
            assert_eq!(caller_shares(&topology([1, 3], entry)), expected);
        }
    }

    #[test]
    fn a_provider_can_have_eight_nodes_in_a_shared_zone() {
        let found = [[8, 8], [9, 1], [9, 0]].map(|it| has_hints(&topology(it, "a")));
        assert_eq!(found, [true, false, true]);
    }
}
