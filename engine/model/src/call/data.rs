//! Where the data of a cluster are: volumes, their copies, and the nodes of the replicated storage.
//!
//! Longhorn, Ceph and volumes on one node are told in the same terms, so one rule guards them all.

use super::DatabaseView;
use crate::resource::ResourceId;
use quorate_manifest::manifest::StorageEngine;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The data of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DataView {
    /// The replicated storage that is installed, whatever the manifest says.
    pub engine: Option<StorageEngine>,
    /// All that has copies on machines, in order of system and name.
    pub volumes: Vec<VolumeView>,
    /// The databases whose replicas are in local volumes among these, in order of name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseView>,
    /// The other local volumes, in the groups in which they move.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volume_groups: Vec<super::VolumeGroupView>,
    /// The machines that the replicated storage knows, in order. One that no longer exists is here
    /// until the storage has forgotten it.
    pub nodes: Vec<StorageNodeView>,
    /// Bytes that the storage still has to copy, in rebuilds and evacuations. While the number falls,
    /// waiting makes sense.
    pub bytes_to_copy: u64,
    /// Why the replicated storage could not be read. Then each of `nodes` may have a last copy.
    pub unread: Option<String>,
    /// Why the replicated storage cannot make a new volume now.
    pub unusable: Option<String>,
    /// What only Ceph or only Longhorn has to say.
    #[serde(skip_serializing_if = "super::StorageDetails::is_empty")]
    pub details: super::StorageDetails,
    /// With `failover.volumes`: the claims of the pods on each node whose volumes can follow them elsewhere.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub writers: BTreeMap<ResourceId, BTreeSet<String>>,
    /// The names of local volumes that are older than their Node, and whose pods are all Pending.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub stranded: BTreeSet<String>,
    /// The state of volume backups.
    #[serde(skip_serializing_if = "super::BackupsView::is_empty")]
    pub backups: super::BackupsView,
}

impl DataView {
    /// Whether it says nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// A machine as the replicated storage knows it.
    #[must_use]
    pub fn node(&self, machine: &ResourceId) -> Option<&StorageNodeView> {
        self.nodes.iter().find(|node| node.machine == *machine)
    }
}

/// Data with copies on machines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeView {
    /// What keeps it.
    pub system: VolumeSystem,
    /// The name of its PersistentVolume. For Ceph that of its pool, which several entries may share.
    pub name: String,
    /// The claims whose data are in it, as `namespace/name`, in order.
    pub claims: Vec<String>,
    /// The size of one copy; 0 if unknown.
    pub bytes: u64,
    /// The number of copies that it should have.
    pub wanted: u32,
    /// The good copies that it needs to stay writable. 0: nothing writes to it, or it is bound to one
    /// node, where the disruption budget of its pod decides.
    pub needed: u32,
    /// Quorate has made it unasked and no claim is in it, but the storage cannot say now that it is empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unused: bool,
    /// Its copies, one for each machine at most, in order.
    pub copies: Vec<VolumeReplicaView>,
}

/// Whether the names have that of the volume, or those of all its claims.
#[must_use]
pub fn names_volume(names: &[String], volume: &VolumeView) -> bool {
    let is_named = |claim: &String| quorate_manifest::manifest::names_claim(names, claim);
    names.contains(&volume.name)
        || (!volume.claims.is_empty() && volume.claims.iter().all(is_named))
}

/// What keeps a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeSystem {
    /// The disk of one node: `local`, `hostPath`, local-path.
    Local,
    /// Longhorn: the copies are its replicas.
    Longhorn,
    /// Ceph: the placement groups of one pool that have their copies on the same machines.
    Ceph,
    /// The monitors of Ceph, without whose quorum no volume of Ceph can be read.
    CephMonitors,
}

/// One copy of a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeReplicaView {
    /// The machine on whose disk it is.
    pub machine: ResourceId,
    /// What it is worth.
    pub state: VolumeReplicaState,
}

/// What a copy is worth.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeReplicaState {
    /// It has every acknowledged write, and its node works.
    Good,
    /// Its node works, and the storage is filling it or is about to.
    Rebuilding,
    /// It may have every write or not, as on a machine that is off. It is protected as a copy, and
    /// nothing relies on it.
    Unknown,
}

/// A machine as the replicated storage knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageNodeView {
    /// The machine.
    pub machine: ResourceId,
    /// Quorate has told the storage to move all copies away from it.
    pub evacuating: bool,
    /// While it is evacuated: why the storage itself does not let it go yet, such as the answer of
    /// `ceph osd safe-to-destroy`, or why a copy finds no other place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_use: Option<String>,
}
