//! The node and volume annotations that record which replicas Quorate has started to retire (remove).

use crate::api::{DRAINED, is_cordoned, node_of};
use crate::storage::node_lookup::NodeLookup;
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The annotation on the PersistentVolumes of a retired replica. A provisioner deletes released volumes, so the Node
/// also lists its retirements, in the [`DRAINED`] annotation, which is removed when the node is uncordoned.
pub(super) const RETIRED: &str = "quorate.dev/retired";

/// The marker of a replica that is being removed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Retirement {
    /// The UID of the database's object.
    pub(super) owner: String,
    pub(super) replica: String,
    pub(super) machine: ResourceId,
    /// The UIDs of the replica's claims.
    pub(super) claims: Vec<String>,
    pub(super) volumes: Vec<String>,
}

impl Retirement {
    pub(super) fn has_claim(&self, claim: &PersistentVolumeClaim) -> bool {
        claim.uid().is_some_and(|uid| self.claims.contains(&uid))
    }

    /// Whether a pod runs on a different node than the replica did.
    pub(super) fn is_elsewhere(&self, pod: &Pod) -> bool {
        node_of(pod).is_some_and(|node| node != node_name(&self.machine))
    }

    /// Returns a volume's marker, unless the volume has since been bound to another claim.
    pub(super) fn of_volume(volume: &PersistentVolume) -> Option<Self> {
        volume.spec.as_ref()?.claim_ref.as_ref()?;
        Self::last_of(volume)
            .filter(|it| claim_uid(volume).is_none_or(|uid| it.claims.contains(uid)))
    }

    /// Returns a volume's latest marker, regardless of its current claim.
    pub(super) fn last_of(volume: &PersistentVolume) -> Option<Self> {
        serde_json::from_str(volume.annotations().get(RETIRED)?).ok()
    }

    pub(super) fn of_node(node: &Node) -> Vec<Self> {
        let text = node.annotations().get(DRAINED);
        let text = text.filter(|_| is_cordoned(node));
        let markers = text.and_then(|text| serde_json::from_str(text).ok());
        markers.unwrap_or_default()
    }
}

/// The UID of a volume's claim, or `None` if the volume is only reserved for a claim's name.
pub(super) fn claim_uid(volume: &PersistentVolume) -> Option<&String> {
    volume.spec.as_ref()?.claim_ref.as_ref()?.uid.as_ref()
}

/// Returns all markers. A marker's value is true if it is on a cordoned node or on a retained volume.
pub(super) fn retirements(
    lookup: &NodeLookup,
    volumes: &[PersistentVolume],
) -> BTreeMap<Retirement, bool> {
    let of_nodes = lookup.nodes.iter().flat_map(Retirement::of_node);
    let mut markers: BTreeMap<_, _> = of_nodes.map(|marker| (marker, true)).collect();
    for volume in volumes {
        if let Some(marker) = Retirement::of_volume(volume) {
            *markers.entry(marker).or_default() |= is_retained(volume, lookup);
        }
    }
    markers
}

/// The annotation of a PersistentVolume whose reclaim policy Quorate has set to `Retain`.
pub(super) const RETAINED: &str = "quorate.dev/retained";

/// The value of the [`RETAINED`] annotation.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Retention {
    /// The reclaim policy that the volume had before it was set to `Retain`.
    pub(super) policy: Option<String>,
    /// The UID of the volume's Node. A later Node with the same name does not have the data.
    pub(super) node_uid: Option<String>,
    /// Whether the replica's pod was Ready when its removal started.
    pub(super) was_ready: bool,
}

impl Retention {
    pub(super) fn of_volume(volume: &PersistentVolume) -> Option<Self> {
        serde_json::from_str(volume.annotations().get(RETAINED)?).ok()
    }
}

/// Whether a volume is retained on a node that still exists.
pub(super) fn is_retained(volume: &PersistentVolume, lookup: &NodeLookup) -> bool {
    let node = Retirement::last_of(volume).and_then(|it| lookup.node(&node_name(&it.machine)));
    let both = Retention::of_volume(volume).zip(node);
    both.is_some_and(|(retention, node)| retention.node_uid == node.uid())
}
