//! The labels by which the replicated storage spreads copies, where they differ from a node's real place.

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
use quorate_model::kubelet::place_label;
use quorate_model::resource::{NodeMetadata, ResourceId};
use quorate_model::scheduling::{PROVIDER, with_storage_labels};
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_node::region_and_zone;
use quorate_placement::label::{REGION, ZONE};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// So many more nodes of a pool reach all zones over which it is spread.
const MOST_ZONES: u32 = 6;

/// Values of the labels for region and zone.
pub(super) type Zones = BTreeSet<(String, String)>;

impl<R: JobRunner> ClusterAccess<R> {
    /// A node's metadata, with the labels that the storage needs.
    pub(crate) async fn storage_place(
        &self,
        addresses: &PublicAddresses,
        place: &NodeMetadata,
    ) -> Result<NodeMetadata, ApiError> {
        let renamed = self.zones_to_rename(addresses).await?;
        Ok(workplace(&self.manifest, place, &renamed))
    }

    /// Zones that Rook would refuse. A zone with OSDs keeps the name that it has in Ceph's CRUSH map,
    /// whether that is the plain one or not. But a name with OSDs in two regions is one bucket there,
    /// which is of use to neither.
    async fn zones_to_rename(&self, addresses: &PublicAddresses) -> Result<Zones, ApiError> {
        let engine = self.manifest.spec.storage.as_ref().map(|it| it.engine);
        if engine != Some(StorageEngine::RookCeph) {
            return Ok(Zones::new());
        }
        let used = osd_zones(&self.api(addresses).await?).await?;
        let mut renamed = ambiguous_zones(&self.manifest);
        renamed.retain(|place| !used.iter().filter(|it| it.1 == place.1).eq([place]));
        renamed.extend(used.iter().filter_map(|(region, zone)| {
            let plain = zone.strip_prefix(region)?.strip_prefix('-')?;
            Some((region.clone(), plain.to_owned()))
        }));
        Ok(renamed)
    }

    /// Gives existing nodes these labels, which may change while the specs of the nodes stay.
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
        for (machine, place) in places(&self.manifest, &inputs) {
            let Some(node) = nodes.get(&machine) else {
                continue;
            };
            let wanted = workplace(&self.manifest, &place, &renamed).labels;
            if has_moved(node, &place, &wanted) {
                continue;
            }
            let differs = |(key, value): &(String, String)| node.labels().get(key) != Some(value);
            let labels: BTreeMap<_, _> = wanted.into_iter().filter(differs).collect();
            if !labels.is_empty() {
                let patch = json!({"metadata": {"labels": labels}});
                api.merge(&node.name_any(), &patch).await?;
            }
        }
        Ok(())
    }
}

/// Whether the manifest has the pool of a node elsewhere than its labels say, so that it will be replaced.
fn has_moved(node: &Node, real: &NodeMetadata, wanted: &[(String, String)]) -> bool {
    let known = || real.labels.iter().chain(wanted).map(|(_, value)| value);
    let there = [PROVIDER, REGION, ZONE].map(|key| node.labels().get(key));
    let mut there = there.into_iter().flatten();
    there.any(|value| !known().any(|known| known == value))
}

/// The real place of each desired node, as labels.
fn places(manifest: &Arc<Manifest>, inputs: &TopologyInputs) -> Vec<(ResourceId, NodeMetadata)> {
    let resolve = |inputs| Topology::resolve(manifest, inputs).ok();
    // The mesh may have no room for the additional nodes.
    let least = TopologyInputs::default();
    let nodes = resolve(inputs)
        .or_else(|| resolve(&least))
        .map(|it| it.nodes);
    let place = |node: quorate_model::topology::Node| {
        let labels = [
            (PROVIDER, node.provider),
            (REGION, node.region),
            (ZONE, node.zone),
        ];
        let place = NodeMetadata {
            labels: labels
                .map(|(key, value)| (key.to_owned(), place_label(&value)))
                .to_vec(),
            annotations: Vec::new(),
            taints: Vec::new(),
        };
        (node.id, place)
    };
    nodes.into_iter().flatten().map(place).collect()
}

/// The zones that have the name of a region, or are in two regions. If one node has such a
/// zone, Rook makes no OSD in a new cluster (`CheckTopologyConflicts`).
fn ambiguous_zones(manifest: &Arc<Manifest>) -> Zones {
    let pools = manifest.spec.node_pools.iter();
    let inputs = TopologyInputs {
        surge: pools.map(|it| (it.name.clone(), MOST_ZONES)).collect(),
        ..TopologyInputs::default()
    };
    let zone = |(_, place)| region_and_zone(&workplace(manifest, &place, &Zones::new()));
    let all: Zones = places(manifest, &inputs)
        .into_iter()
        .filter_map(zone)
        .collect();
    let is_ambiguous = |(region, zone): &&(String, String)| {
        let mut others = all.iter();
        others.any(|other| other.0 == *zone || (other.1 == *zone && other.0 != *region))
    };
    all.iter().filter(is_ambiguous).cloned().collect()
}

/// The metadata of a node with the labels for its storage. A `renamed` zone gets its region before its name.
pub(super) fn workplace(manifest: &Manifest, real: &NodeMetadata, renamed: &Zones) -> NodeMetadata {
    let mut place = real.clone();
    if manifest.spec.storage.is_none() {
        return place;
    }
    let labels = with_storage_labels(manifest, real.labels.iter().cloned().collect());
    place.labels = labels.into_iter().collect();
    if let Some((region, zone)) = region_and_zone(&place).filter(|it| renamed.contains(it)) {
        set_label(&mut place, ZONE, &format!("{region}-{zone}"));
    }
    place
}

/// The value of a label.
fn label<'a>(place: &'a NodeMetadata, key: &str) -> Option<&'a str> {
    let found = place.labels.iter().find(|(label, _)| label == key);
    found.map(|(_, value)| value.as_str())
}

fn set_label(place: &mut NodeMetadata, key: &str, value: &str) {
    place.labels.retain(|(label, _)| label != key);
    place.labels.push((key.to_owned(), value.to_owned()));
    place.labels.sort();
}

/// The annotation with Longhorn's node tags, which its storage classes select by.
pub(crate) fn tags(manifest: &Manifest, place: &NodeMetadata) -> Option<(String, String)> {
    match manifest.spec.storage.as_ref()?.engine {
        StorageEngine::Longhorn => Some(super::longhorn::node_tags(label(place, PROVIDER)?)),
        StorageEngine::RookCeph => None,
    }
}
