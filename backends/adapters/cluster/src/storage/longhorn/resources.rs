//! The fields of Longhorn's objects that Quorate reads
//! (longhorn-manager, `k8s/pkg/apis/longhorn/v1beta2`).

use super::API;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The annotation of a node that Quorate evacuates. Its value is `allowScheduling` from before.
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

    /// The path of the collection that has this object, which is one of these `kinds`.
    pub(super) fn collection(&self, kinds: &str) -> String {
        let namespace = self.metadata.namespace.as_deref().unwrap_or_default();
        format!("{API}/namespaces/{namespace}/{kinds}")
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
    /// If Quorate evacuates it: whether it allowed scheduling before.
    pub(super) fn evacuation(&self) -> Option<bool> {
        let before = self.metadata.annotations.as_ref()?.get(EVACUATED)?;
        Some(before == "true")
    }

    /// Whether this disk works. The disk of another machine with the same name does not.
    pub(super) fn has_ready_disk(&self, uuid: &str) -> bool {
        self.disks()
            .any(|disk| disk.uuid == uuid && disk.conditions.holds("Ready"))
    }

    /// Whether Longhorn puts new replicas on it.
    pub(super) fn is_schedulable(&self) -> bool {
        let is_open = |it: &Conditions| it.holds("Ready") && it.holds("Schedulable");
        self.spec.allow_scheduling
            && is_open(&self.status.conditions)
            && self.disks().any(|disk| is_open(&disk.conditions))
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

    /// Why one of its replicas finds no place.
    pub(super) fn scheduling_failure(&self) -> Option<&str> {
        let scheduled = self.status.conditions.get("Scheduled")?;
        // The other reason concerns only the wish for a replica beside the pod.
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
    /// Empty if it has no node.
    #[serde(rename = "nodeID")]
    pub(super) node: String,
    /// It is not left over from an upgrade or a migration.
    pub(super) active: bool,
    #[serde(rename = "diskID")]
    pub(super) disk: String,
    /// When a replica got all data; empty while it is rebuilt.
    pub(super) healthy_at: String,
    /// The same, but it is never emptied.
    pub(super) last_healthy_at: String,
    /// When a replica stopped getting writes; empty if it gets them.
    pub(super) failed_at: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct EngineStatus {
    pub(super) current_state: String,
    /// By the name of a replica: `RW`, `WO` while it is rebuilt, or `ERR`.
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

    fn holds(&self, name: &str) -> bool {
        self.get(name).is_some_and(|it| it.status == "True")
    }
}
