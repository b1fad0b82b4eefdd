//! The fields of Longhorn's objects that Quorate reads
//! (longhorn-manager, `k8s/pkg/apis/longhorn/v1beta2`).

use super::API;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The annotation on a node that Quorate is evacuating. Its value is the previous `allowScheduling`.
pub(super) const EVACUATED: &str = "quorate.dev/allowed-scheduling";

#[derive(Deserialize)]
pub(super) struct LonghornObject<Spec: Default, Status: Default> {
    pub(super) metadata: ObjectMeta,
    #[serde(default)]
    pub(super) spec: Spec,
    #[serde(default)]
    pub(super) status: Status,
}

pub(super) type LonghornNode = LonghornObject<LonghornNodeSpec, LonghornNodeStatus>;
pub(super) type LonghornVolume = LonghornObject<VolumeSpec, VolumeStatus>;
pub(super) type LonghornReplica = LonghornObject<InstanceSpec, serde::de::IgnoredAny>;
pub(super) type LonghornEngine = LonghornObject<InstanceSpec, EngineStatus>;

impl<Spec: Default, Status: Default> LonghornObject<Spec, Status> {
    pub(super) fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub(super) fn is_being_deleted(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    /// Returns the API path of this object's collection, given the plural name of its kind.
    pub(super) fn collection(&self, plural: &str) -> String {
        let namespace = self.metadata.namespace.as_deref().unwrap_or_default();
        format!("{API}/namespaces/{namespace}/{plural}")
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct LonghornNodeSpec {
    pub(super) allow_scheduling: bool,
    pub(super) eviction_requested: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct LonghornNodeStatus {
    conditions: Conditions,
    disk_status: Option<BTreeMap<String, DiskStatus>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DiskStatus {
    conditions: Conditions,
    #[serde(rename = "diskUUID")]
    uuid: String,
}

impl LonghornNode {
    /// Returns the previous value of `allowScheduling`, if Quorate is evacuating the node.
    pub(super) fn saved_scheduling(&self) -> Option<bool> {
        let value = self.metadata.annotations.as_ref()?.get(EVACUATED)?;
        Some(value == "true")
    }

    /// Whether the node has a Ready disk with this UUID. Another machine with the same name has a different UUID.
    pub(super) fn has_ready_disk(&self, uuid: &str) -> bool {
        self.disks()
            .any(|disk| disk.uuid == uuid && disk.conditions.is_true("Ready"))
    }

    /// Whether Longhorn can schedule new replicas on the node.
    pub(super) fn is_schedulable(&self) -> bool {
        let is_usable = |it: &Conditions| it.is_true("Ready") && it.is_true("Schedulable");
        self.spec.allow_scheduling
            && is_usable(&self.status.conditions)
            && self.disks().any(|disk| is_usable(&disk.conditions))
    }

    fn disks(&self) -> impl Iterator<Item = &DiskStatus> {
        self.status.disk_status.iter().flat_map(BTreeMap::values)
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct VolumeSpec {
    pub(super) number_of_replicas: u32,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct VolumeStatus {
    state: String,
    pub(super) actual_size: u64,
    conditions: Conditions,
}

impl LonghornVolume {
    pub(super) fn is_detached(&self) -> bool {
        matches!(self.status.state.as_str(), "" | "creating" | "detached")
    }

    /// Returns why a replica of the volume cannot be scheduled.
    pub(super) fn scheduling_failure(&self) -> Option<&str> {
        let scheduled = self.status.conditions.get("Scheduled")?;
        // The only other reason concerns data locality, which prefers a replica on the pod's node.
        let failed = scheduled.status == "False" && scheduled.reason == "ReplicaSchedulingFailure";
        failed.then_some(match scheduled.message.as_str() {
            "" => "no node fits",
            message => message,
        })
    }
}

/// The spec of a replica or of an engine.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct InstanceSpec {
    pub(super) volume_name: String,
    /// Empty if the instance has no node.
    #[serde(rename = "nodeID")]
    pub(super) node: String,
    /// False if the instance is left over from an upgrade or a migration.
    pub(super) active: bool,
    #[serde(rename = "diskID")]
    pub(super) disk: String,
    /// When the replica became healthy, with all data; empty during a rebuild.
    pub(super) healthy_at: String,
    /// Like `healthy_at`, but never cleared.
    pub(super) last_healthy_at: String,
    /// When the replica stopped receiving writes; empty while it receives them.
    pub(super) failed_at: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct EngineStatus {
    pub(super) current_state: String,
    /// The mode of each replica, by name: `RW`, `WO` during a rebuild, or `ERR`.
    pub(super) replica_mode_map: Option<BTreeMap<String, String>>,
    pub(super) rebuild_status: Option<BTreeMap<String, RebuildStatus>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RebuildStatus {
    pub(super) is_rebuilding: bool,
    /// In percent.
    pub(super) progress: u64,
}

#[derive(Default, Deserialize)]
struct Conditions(Option<Vec<Condition>>);

#[derive(Default, Deserialize)]
#[serde(default)]
struct Condition {
    r#type: String,
    status: String,
    reason: String,
    message: String,
}

impl Conditions {
    fn get(&self, name: &str) -> Option<&Condition> {
        self.0.iter().flatten().find(|it| it.r#type == name)
    }

    fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(|it| it.status == "True")
    }
}
