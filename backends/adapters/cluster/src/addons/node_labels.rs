//! The node labels by which replicated storage spreads replicas, where they differ from a node's real location.

use super::apply::REQUEST_TIMEOUT;
use crate::access::PublicAddresses;
use crate::api::{Pages, ResourceClient};
use crate::storage::osd_zones;
use crate::{ClusterAccess, names};
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::{Manifest, StorageEngine};
use quorate_model::call::ApiError;
use quorate_model::kubelet::location_label;
use quorate_model::resource::{NodeMetadata, ResourceId};
use quorate_model::scheduling::{PROVIDER, with_storage_labels};
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_node::region_and_zone;
use quorate_placement::label::{REGION, ZONE};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// With this many additional nodes, a pool has a node in each of the zones over which it is spread.
const MAX_ZONES: u32 = 6;

/// Pairs of region and zone label values.
pub(super) type Zones = BTreeSet<(String, String)>;

impl<R: JobRunner> ClusterAccess<R> {
    /// A node's metadata, with the labels that the storage needs.
    pub(crate) async fn storage_metadata(
        &self,
        addresses: &PublicAddresses,
        metadata: &NodeMetadata,
    ) -> Result<NodeMetadata, ApiError> {
        let renamed = self.zones_to_rename(addresses).await?;
        Ok(apply_storage_labels(&self.manifest, metadata, &renamed))
    }

    /// Returns the zones that get their region as a prefix, because Rook would reject their names. A zone with OSDs
    /// keeps its name in Ceph's CRUSH map, with or without the prefix. The exception is a name with OSDs in two
    /// regions: it forms a single CRUSH bucket, which serves neither region.
    async fn zones_to_rename(&self, addresses: &PublicAddresses) -> Result<Zones, ApiError> {
        let engine = self.manifest.spec.storage.as_ref().map(|it| it.engine);
        if engine != Some(StorageEngine::RookCeph) {
            return Ok(Zones::new());
        }
        let with_osds = osd_zones(&self.api(addresses).await?).await?;
        let mut renamed = ambiguous_zones(&self.manifest);
        renamed.retain(|zone_key| {
            !with_osds
                .iter()
                .filter(|it| it.1 == zone_key.1)
                .eq([zone_key])
        });
        renamed.extend(with_osds.iter().filter_map(|(region, zone)| {
            let plain = zone.strip_prefix(region)?.strip_prefix('-')?;
            Some((region.clone(), plain.to_owned()))
        }));
        Ok(renamed)
    }

    /// Sets the storage labels on existing nodes. These labels can change although the nodes' specs do not.
    pub(super) async fn label_for_storage(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let nodes = Pages::nodes(&client).await?;
        let api = ResourceClient::nodes(&client, REQUEST_TIMEOUT);
        let managed = |node| {
            let name = Node::name_any(node);
            Some((names::machine_of_node(self.cluster(), &name)?, node))
        };
        let nodes: BTreeMap<_, _> = nodes.iter().filter_map(managed).collect();
        let pools = self.manifest.spec.node_pools.iter();
        let inputs = TopologyInputs {
            existing: nodes.keys().cloned().collect(),
            sizes: pools
                .map(|it| (it.name.clone(), nodes.len() as u32))
                .collect(),
            ..TopologyInputs::default()
        };
        let renamed = self.zones_to_rename(addresses).await?;
        for (machine, location) in node_locations(&self.manifest, &inputs) {
            let Some(node) = nodes.get(&machine) else {
                continue;
            };
            let desired = apply_storage_labels(&self.manifest, &location, &renamed).labels;
            if has_moved(node, &location, &desired) {
                continue;
            }
            let differs = |(key, value): &(String, String)| node.labels().get(key) != Some(value);
            let labels: BTreeMap<_, _> = desired.into_iter().filter(differs).collect();
            if !labels.is_empty() {
                let patch = json!({"metadata": {"labels": labels}});
                api.merge(&node.name_any(), &patch).await?;
            }
        }
        Ok(())
    }
}

/// Whether a node's labels show another location than the manifest gives its pool, so the node will be replaced.
fn has_moved(node: &Node, real: &NodeMetadata, desired: &[(String, String)]) -> bool {
    let expected = || real.labels.iter().chain(desired).map(|(_, value)| value);
    let current = [PROVIDER, REGION, ZONE].map(|key| node.labels().get(key));
    let mut current = current.into_iter().flatten();
    current.any(|value| !expected().any(|expected| expected == value))
}

/// Returns the real location of each desired node, as labels.
fn node_locations(
    manifest: &Arc<Manifest>,
    inputs: &TopologyInputs,
) -> Vec<(ResourceId, NodeMetadata)> {
    let resolve = |inputs| Topology::resolve(manifest, inputs).ok();
    // The mesh may have no free addresses for the additional nodes.
    let minimal = TopologyInputs::default();
    let nodes = resolve(inputs)
        .or_else(|| resolve(&minimal))
        .map(|it| it.nodes);
    let location = |node: quorate_model::topology::Node| {
        let labels = [
            (PROVIDER, node.provider),
            (REGION, node.region),
            (ZONE, node.zone),
        ];
        let location = NodeMetadata {
            labels: labels
                .map(|(key, value)| (key.to_owned(), location_label(&value)))
                .to_vec(),
            annotations: Vec::new(),
            taints: Vec::new(),
        };
        (node.id, location)
    };
    nodes.into_iter().flatten().map(location).collect()
}

/// Returns the zones that share their name with a region, or exist in two regions. If any node has such a zone, Rook
/// creates no OSD in a new cluster (`CheckTopologyConflicts`).
fn ambiguous_zones(manifest: &Arc<Manifest>) -> Zones {
    let pools = manifest.spec.node_pools.iter();
    let inputs = TopologyInputs {
        surge: pools.map(|it| (it.name.clone(), MAX_ZONES)).collect(),
        ..TopologyInputs::default()
    };
    let zone =
        |(_, location)| region_and_zone(&apply_storage_labels(manifest, &location, &Zones::new()));
    let all: Zones = node_locations(manifest, &inputs)
        .into_iter()
        .filter_map(zone)
        .collect();
    let is_ambiguous = |(region, zone): &&(String, String)| {
        let mut others = all.iter();
        others.any(|other| other.0 == *zone || (other.1 == *zone && other.0 != *region))
    };
    all.iter().filter(is_ambiguous).cloned().collect()
}

/// Returns a node's metadata with its storage labels. A zone in `renamed` is prefixed with its region.
pub(super) fn apply_storage_labels(
    manifest: &Manifest,
    real: &NodeMetadata,
    renamed: &Zones,
) -> NodeMetadata {
    let mut metadata = real.clone();
    if manifest.spec.storage.is_none() {
        return metadata;
    }
    let labels = with_storage_labels(manifest, real.labels.iter().cloned().collect());
    metadata.labels = labels.into_iter().collect();
    if let Some((region, zone)) = region_and_zone(&metadata).filter(|it| renamed.contains(it)) {
        set_label(&mut metadata, ZONE, &format!("{region}-{zone}"));
    }
    metadata
}

fn label<'a>(metadata: &'a NodeMetadata, key: &str) -> Option<&'a str> {
    let found = metadata.labels.iter().find(|(label, _)| label == key);
    found.map(|(_, value)| value.as_str())
}

fn set_label(metadata: &mut NodeMetadata, key: &str, value: &str) {
    metadata.labels.retain(|(label, _)| label != key);
    metadata.labels.push((key.to_owned(), value.to_owned()));
    metadata.labels.sort();
}

/// The annotation with Longhorn's node tags, by which its StorageClasses select nodes.
pub(crate) fn tags(manifest: &Manifest, metadata: &NodeMetadata) -> Option<(String, String)> {
    match manifest.spec.storage.as_ref()?.engine {
        StorageEngine::Longhorn => Some(super::longhorn::node_tags(label(metadata, PROVIDER)?)),
        StorageEngine::RookCeph => None,
    }
}
