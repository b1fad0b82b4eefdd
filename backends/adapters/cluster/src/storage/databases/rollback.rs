//! Gives a retired StatefulSet replica its old volumes back if its successor (its replacement) does not become Ready.
//!
//! The controller recreates a deleted claim immediately. So the old volumes are first reserved for the names of their
//! claims: Kubernetes binds a claim to such a volume instead of provisioning a new one. The successor's volumes are
//! retained too.

use super::markers::{Retention, Retirement, claim_uid, is_retained};
use super::retained::VOLUMES;
use super::view::{Database, DatabaseReplica, Databases};
use super::{DatabaseObject, pods};
use crate::api::DRAINED;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt as _;
use quorate_model::call::{ApiError, ErrorClass, ReplicaState, RetainedVolumes};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::json;

impl Databases<'_> {
    /// Rolls back the removal of replicas from a machine, and uncordons its node.
    ///
    /// # Errors
    /// `Refused`: a successor may have writes that no other replica has. `Busy`: the volumes are not bound yet.
    pub(in crate::storage) async fn roll_back(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let mut names = Vec::new();
        for database in &self.0 {
            let view = database.view();
            let next = view.next_to_roll_back(machine);
            let Some(old) = database.replicas.iter().find(|it| Some(&it.view) == next) else {
                continue;
            };
            if let Err(refusal) = view.allow_rollback(&old.view, &|_| true) {
                let reason = refusal.describe(&view.name);
                return Err(ApiError::new(ErrorClass::Refused, reason));
            }
            database.return_volumes(requests, lookup, old).await?;
            names.push(old.view.name.as_str());
        }
        let node = lookup.node(&node_name(machine));
        if let Some(node) = node.filter(|it| !Retirement::of_node(it).is_empty()) {
            let fields = json!({"metadata": {"annotations": {DRAINED: null}}, "spec": {"unschedulable": false}});
            (requests.merge("/api/v1/nodes", &node.name_any(), fields)).await?;
        }
        if names.is_empty() {
            return Ok(());
        }
        let message = format!(
            "the PersistentVolumeClaims of {} are not bound to the old volumes yet",
            names.join(", ")
        );
        Err(ApiError::new(ErrorClass::Busy, message))
    }
}

impl<'a> Database<'a> {
    /// Whether a replica's retained volumes can be given back to it. `None` if it does not count as retained.
    pub(super) fn retained(
        &self,
        replica: &DatabaseReplica<'a>,
        lookup: &NodeLookup,
    ) -> Option<RetainedVolumes> {
        if !replica.volumes.iter().any(|it| is_retained(it, lookup)) {
            return None;
        }
        let Some(marker) = &replica.retirement else {
            return Some(RetainedVolumes::Kept);
        };
        if !replica.claims.is_empty() {
            return None;
        }
        let was_ready =
            |it: &&PersistentVolume| Retention::of_volume(it).is_some_and(|it| it.was_ready);
        let is_complete =
            replica.volumes.len() == marker.volumes.len() && replica.volumes.iter().all(was_ready);
        let is_unbound = |it: &&PersistentVolume| Retirement::of_volume(it).is_some();
        // A pod that has been Ready may have acknowledged writes that are missing from the old volumes.
        let successor = self.successor_of(replica);
        let has_served = successor
            .is_some_and(|it| it.retirement.is_none() && it.pod.is_some_and(pods::has_been_ready));
        let is_returnable = matches!(self.workload, DatabaseObject::StatefulSet(_))
            && is_complete
            && replica.volumes.iter().any(is_unbound)
            && !has_served;
        Some(if is_returnable {
            RetainedVolumes::Returnable
        } else {
            RetainedVolumes::Kept
        })
    }

    /// The replica with the same name as `old` but different volumes.
    fn successor_of(&self, old: &DatabaseReplica<'a>) -> Option<&DatabaseReplica<'a>> {
        let is_old = |name: &String| old.volumes.iter().any(|it| it.name_any() == *name);
        self.replicas.iter().find(|it| {
            it.view.name == old.view.name
                && it.view.state != ReplicaState::Retired
                && !it.view.volumes.iter().any(is_old)
        })
    }

    async fn return_volumes(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        old: &DatabaseReplica<'a>,
    ) -> Result<(), ApiError> {
        let successor = self.successor_of(old);
        if let Some(successor) = successor {
            // A pending claim could bind to an old volume just before it is deleted.
            if successor.claims.len() > successor.volumes.len() {
                let message = format!(
                    "only some PersistentVolumeClaims of {} are bound",
                    old.view.name
                );
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
            successor
                .retain(requests, lookup, &self.marker(successor))
                .await?;
        }
        for volume in &old.volumes {
            if Retirement::of_volume(volume).is_some() && claim_uid(volume).is_some() {
                let fields = json!({
                    "metadata": {"resourceVersion": volume.resource_version()},
                    "spec": {"claimRef": {"uid": null, "resourceVersion": null}},
                });
                requests.merge(VOLUMES, &volume.name_any(), fields).await?;
            }
        }
        if let Some(successor) = successor {
            successor.delete_objects(requests).await?;
        }
        Ok(())
    }
}
