//! The annotations of nodes and volumes that record which replicas Quorate has begun to remove.

use crate::api::{DRAINED, node_of, unschedulable};
use crate::storage::places::Places;
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The annotation of the PersistentVolumes of such a replica. A provisioner deletes those once they are released, so
/// the node lists its retirements, too: in the value of [`DRAINED`], which ends with the cordon.
pub(super) const RETIRED: &str = "quorate.dev/retired";

/// The mark of a replica that is given up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Retirement {
    /// The UID of the database's object.
    pub(super) owner: String,
    pub(super) replica: String,
    pub(super) machine: ResourceId,
    /// The UIDs of its claims.
    pub(super) claims: Vec<String>,
    pub(super) volumes: Vec<String>,
}

impl Retirement {
    pub(super) fn has(&self, claim: &PersistentVolumeClaim) -> bool {
        claim.uid().is_some_and(|uid| self.claims.contains(&uid))
    }

    /// Whether a pod runs on another node than the replica did.
    pub(super) fn is_elsewhere(&self, pod: &Pod) -> bool {
        node_of(pod).is_some_and(|node| node != node_name(&self.machine))
    }

    /// The mark of a volume, unless the volume has been given to another claim since.
    pub(super) fn of_volume(volume: &PersistentVolume) -> Option<Self> {
        volume.spec.as_ref()?.claim_ref.as_ref()?;
        Self::last_of(volume)
            .filter(|it| claim_uid(volume).is_none_or(|uid| it.claims.contains(uid)))
    }

    /// The mark that a volume got last, whichever claim has the volume now.
    pub(super) fn last_of(volume: &PersistentVolume) -> Option<Self> {
        serde_json::from_str(volume.annotations().get(RETIRED)?).ok()
    }

    pub(super) fn of_node(node: &Node) -> Vec<Self> {
        let text = node.annotations().get(DRAINED);
        let text = text.filter(|_| unschedulable(node));
        let marks = text.and_then(|text| serde_json::from_str(text).ok());
        marks.unwrap_or_default()
    }
}

/// None if the volume is only reserved for the name of a claim.
pub(super) fn claim_uid(volume: &PersistentVolume) -> Option<&String> {
    volume.spec.as_ref()?.claim_ref.as_ref()?.uid.as_ref()
}

/// All marks, and for each whether a cordoned node or a retained volume has it.
pub(super) fn retirements(
    places: &Places,
    volumes: &[PersistentVolume],
) -> BTreeMap<Retirement, bool> {
    let of_nodes = places.nodes.iter().flat_map(Retirement::of_node);
    let mut marks: BTreeMap<_, _> = of_nodes.map(|mark| (mark, true)).collect();
    for volume in volumes {
        if let Some(mark) = Retirement::of_volume(volume) {
            *marks.entry(mark).or_default() |= is_retained(volume, places);
        }
    }
    marks
}

/// The annotation of a PersistentVolume whose reclaim policy Quorate has set to `Retain`.
pub(super) const RETAINED: &str = "quorate.dev/retained";

/// The value of the annotation.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Retention {
    /// The reclaim policy that the volume had before.
    pub(super) policy: Option<String>,
    /// A later Node with the same name does not have the data.
    pub(super) node_uid: Option<String>,
    /// Whether the replica's pod was Ready when its removal began.
    pub(super) was_ready: bool,
}

impl Retention {
    pub(super) fn of(volume: &PersistentVolume) -> Option<Self> {
        serde_json::from_str(volume.annotations().get(RETAINED)?).ok()
    }
}

/// Whether a volume is retained on a node that still exists.
pub(super) fn is_retained(volume: &PersistentVolume, places: &Places) -> bool {
    let node = Retirement::last_of(volume).and_then(|it| places.node(&node_name(&it.machine)));
    let both = Retention::of(volume).zip(node);
    both.is_some_and(|(retention, node)| retention.node_uid == node.uid())
}
