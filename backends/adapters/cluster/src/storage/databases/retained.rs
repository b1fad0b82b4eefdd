//! Keeps the volumes of a removed replica until its database has all replicas again.

use super::markers::{RETAINED, RETIRED, Retention, Retirement};
use super::view::{DatabaseReplica, Databases};
use crate::api::is_ready;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt as _;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::{Value, json};
use std::time::Duration;

pub(super) const VOLUMES: &str = "/api/v1/persistentvolumes";
/// How long to wait for a provisioner to delete released volumes before their node is drained, and how often to poll.
const RECLAIM_TIMEOUT: Duration = Duration::from_secs(20);
const RECLAIM_POLL: Duration = Duration::from_millis(500);

impl DatabaseReplica<'_> {
    /// Marks the replica's volumes, and prevents the provisioner from deleting them with their claims.
    pub(super) async fn retain(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        marker: &Retirement,
    ) -> Result<(), ApiError> {
        let node = lookup.node(&node_name(&marker.machine));
        for volume in &self.volumes {
            let spec = volume.spec.as_ref();
            let policy = match Retention::of_volume(volume) {
                Some(_) if Retirement::last_of(volume).as_ref() == Some(marker) => continue,
                Some(earlier) => earlier.policy,
                None => spec.and_then(|it| it.persistent_volume_reclaim_policy.clone()),
            };
            let retention = Retention {
                policy,
                node_uid: node.and_then(|it| it.uid()),
                was_ready: self.pod.is_some_and(is_ready),
            };
            let annotations =
                json!({RETIRED: json!(marker).to_string(), RETAINED: json!(retention).to_string()});
            let fields = json!({
                "metadata": {"annotations": annotations},
                "spec": {"persistentVolumeReclaimPolicy": "Retain"},
            });
            requests.merge(VOLUMES, &volume.name_any(), fields).await?;
        }
        Ok(())
    }
}

impl Databases<'_> {
    /// Restores the reclaim policy of the retained volumes on a machine.
    ///
    /// # Errors
    /// `Busy`: a database of these volumes is missing an up-to-date replica.
    pub(in crate::storage) async fn release(
        &self,
        requests: &ApiRequests,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let mut reclaiming = Vec::new();
        for database in &self.0 {
            let on_machine = (database.replicas.iter()).filter(|it| it.view.machine == *machine);
            for replica in on_machine.filter(|it| it.view.retained.is_some()) {
                if let Some(reason) = database.view().why_incomplete(&|_| true) {
                    return Err(ApiError::new(ErrorClass::Busy, reason));
                }
                for volume in &replica.volumes {
                    reclaiming.extend(restore_policy(requests, volume).await?);
                }
            }
        }
        let reclaimed = async {
            for name in &reclaiming {
                while requests.get::<Value>(VOLUMES, name).await.is_ok() {
                    tokio::time::sleep(RECLAIM_POLL).await;
                }
            }
        };
        // If the provisioner does not work, the volume stays Released, which blocks nothing.
        drop(tokio::time::timeout(RECLAIM_TIMEOUT, reclaimed).await);
        Ok(())
    }
}

/// Restores the volume's reclaim policy. Returns the volume's name if its provisioner will now delete it.
async fn restore_policy(
    requests: &ApiRequests,
    volume: &PersistentVolume,
) -> Result<Option<String>, ApiError> {
    let Some(Retention { policy, .. }) = Retention::of_volume(volume) else {
        return Ok(None);
    };
    let mut fields = json!({
        "metadata": {"resourceVersion": volume.resource_version(), "annotations": {RETAINED: null}},
        "spec": {"persistentVolumeReclaimPolicy": policy},
    });
    let marker = Retirement::of_volume(volume);
    match &marker {
        // Setting the deleted claim's UID ends the reservation, so that no later claim gets the outdated data.
        Some(marker) => fields["spec"]["claimRef"] = json!({"uid": marker.claims.first()}),
        None => fields["metadata"]["annotations"][RETIRED] = Value::Null,
    }
    requests.merge(VOLUMES, &volume.name_any(), fields).await?;
    let is_deleted = marker.is_some() && policy.as_deref() == Some("Delete");
    Ok(is_deleted.then(|| volume.name_any()))
}
