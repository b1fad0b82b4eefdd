//! Where a cluster's data is stored: volumes, their replicas, and the nodes of the replicated storage.
//!
//! Longhorn, Ceph and local volumes are described in the same terms, so that one rule guards them all.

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
    /// All volumes with replicas on machines, sorted by system and name.
    pub volumes: Vec<VolumeView>,
    /// The databases whose replicas are stored in local volumes in `volumes`, sorted by name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseView>,
    /// The other local volumes, in groups that move together.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volume_groups: Vec<super::VolumeGroupView>,
    /// The machines that are registered with the replicated storage, sorted. A deleted machine is listed until the
    /// storage system has removed its record.
    pub nodes: Vec<StorageNodeView>,
    /// The bytes that the storage system still has to copy for rebuilds and evacuations. A falling number shows
    /// progress.
    pub bytes_to_copy: u64,
    /// Why the replicated storage could not be read. If this is set, any of `nodes` may have the last replica of a
    /// volume.
    pub unread: Option<String>,
    /// Why the replicated storage cannot currently provision a volume.
    pub unusable: Option<String>,
    /// Details that are specific to Ceph or Longhorn.
    #[serde(skip_serializing_if = "super::StorageDetails::is_empty")]
    pub details: super::StorageDetails,
    /// With `failover.volumes`: for each node, the claims of its pods whose volumes can be attached to other nodes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub writers: BTreeMap<ResourceId, BTreeSet<String>>,
    /// The names of local volumes that may have lost their disk: they are older than their Node object, and all their
    /// pods are Pending.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub stranded: BTreeSet<String>,
    /// The state of volume backups.
    #[serde(skip_serializing_if = "super::BackupsView::is_empty")]
    pub backups: super::BackupsView,
}

impl DataView {
    /// Whether there is nothing to report.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the replicated storage's record of a machine.
    #[must_use]
    pub fn node(&self, machine: &ResourceId) -> Option<&StorageNodeView> {
        self.nodes.iter().find(|node| node.machine == *machine)
    }
}

/// A volume and its replicas on machines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeView {
    /// The system that stores the volume.
    pub system: VolumeSystem,
    /// The name of its PersistentVolume. For Ceph, the name of its pool, which several entries may share.
    pub name: String,
    /// The claims whose data it stores, as `namespace/name`, sorted.
    pub claims: Vec<String>,
    /// The size of one replica; 0 if unknown.
    pub bytes: u64,
    /// The desired number of replicas.
    #[serde(rename = "wanted")]
    pub desired: u32,
    /// The number of healthy replicas that the volume needs to stay writable. 0 if it has no writer, or if it is bound
    /// to one node, in which case its pod's disruption budget applies.
    pub needed: u32,
    /// Whether it is a Ceph pool that Quorate created by default and no claim uses, but Ceph cannot confirm as empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unused: bool,
    /// Its replicas, at most one per machine, sorted.
    #[serde(rename = "copies")]
    pub replicas: Vec<VolumeReplicaView>,
}

/// Whether `names` contains the volume's name, or the names of all its claims.
#[must_use]
pub fn names_volume(names: &[String], volume: &VolumeView) -> bool {
    let is_named = |claim: &String| quorate_manifest::manifest::names_claim(names, claim);
    names.contains(&volume.name)
        || (!volume.claims.is_empty() && volume.claims.iter().all(is_named))
}

/// The system that stores a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeSystem {
    /// The disk of one node: `local`, `hostPath`, local-path.
    Local,
    /// A Longhorn volume.
    Longhorn,
    /// The placement groups of one Ceph pool that have their replicas on the same machines.
    Ceph,
    /// Ceph's monitors. No Ceph volume can be read without their quorum.
    CephMonitors,
}

/// One replica of a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeReplicaView {
    /// The machine whose disk stores the replica.
    pub machine: ResourceId,
    /// The replica's health.
    pub state: VolumeReplicaState,
}

/// The health of a volume replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeReplicaState {
    /// The replica has every acknowledged write, and its node is healthy.
    Good,
    /// The node is healthy, and the storage system is rebuilding the replica or is about to.
    Rebuilding,
    /// The replica may be missing writes, as on a powered-off machine. The data guard protects it, but does not count
    /// it as healthy.
    Unknown,
}

/// The replicated storage's record of a machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageNodeView {
    /// The machine.
    pub machine: ResourceId,
    /// Whether Quorate has told the storage system to move all replicas off the machine.
    pub evacuating: bool,
    /// During an evacuation, why the storage system cannot release the machine yet, such as the output of `ceph osd
    /// safe-to-destroy`, or why a replica cannot be scheduled elsewhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_use: Option<String>,
}
