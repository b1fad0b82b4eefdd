//! The annotations of nodes and volumes that record which replicas Quorate has begun to remove.

use crate::api::{DRAINED, unschedulable};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The annotation of the PersistentVolumes of such a replica. A provisioner may delete those with their claims, so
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
        super::node_of(pod).is_some_and(|node| node != node_name(&self.machine))
    }

    /// The mark of a volume, unless the volume has been given to another claim since.
    pub(super) fn of_volume(volume: &PersistentVolume) -> Option<Self> {
        let mark: Self = serde_json::from_str(volume.annotations().get(RETIRED)?).ok()?;
        let claim = volume.spec.as_ref()?.claim_ref.as_ref()?.uid.as_ref()?;
        mark.claims.contains(claim).then_some(mark)
    }

    pub(super) fn of_node(node: &Node) -> Vec<Self> {
        let text = node.annotations().get(DRAINED);
        let text = text.filter(|_| unschedulable(node));
        let marks = text.and_then(|text| serde_json::from_str(text).ok());
        marks.unwrap_or_default()
    }
}

/// All marks, and for each whether a cordoned node has it.
pub(super) fn retirements(
    nodes: &[Node],
    volumes: &[PersistentVolume],
) -> BTreeMap<Retirement, bool> {
    let of_volumes = volumes.iter().filter_map(Retirement::of_volume);
    let of_nodes = nodes.iter().flat_map(Retirement::of_node);
    (of_volumes.map(|mark| (mark, false)))
        .chain(of_nodes.map(|mark| (mark, true)))
        .collect()
}
