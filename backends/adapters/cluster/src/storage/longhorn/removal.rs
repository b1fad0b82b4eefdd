//! Removes a node from Longhorn, following its documentation ("Removing a Node").

use super::Longhorn;
use super::resources::{EVACUATED, LonghornNode};
use crate::storage::requests::ApiRequests;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::{Value, json};

impl Longhorn {
    /// Asks Longhorn to move all replicas away from a node.
    pub(in crate::storage) async fn evacuate(
        &self,
        requests: &ApiRequests,
        name: &str,
    ) -> Result<(), ApiError> {
        let Some(node) = self.node(name) else {
            return Ok(());
        };
        let was_allowed = node
            .saved_scheduling()
            .unwrap_or(node.spec.allow_scheduling);
        let fields = json!({
            "metadata": {"annotations": {EVACUATED: was_allowed.to_string()}},
            "spec": {"allowScheduling": false, "evictionRequested": true},
        });
        patch_node(requests, node, fields).await
    }

    /// Undoes [`Self::evacuate`]. An eviction that Quorate did not request continues.
    pub(in crate::storage) async fn end_evacuation(
        &self,
        requests: &ApiRequests,
        name: &str,
    ) -> Result<(), ApiError> {
        let node = self.node(name);
        let Some((node, was_allowed)) =
            node.and_then(|node| Some((node, node.saved_scheduling()?)))
        else {
            return Ok(());
        };
        let fields = json!({
            "metadata": {"annotations": {EVACUATED: null}},
            "spec": {"allowScheduling": was_allowed, "evictionRequested": false},
        });
        patch_node(requests, node, fields).await
    }

    /// Deletes the Longhorn node of a machine that no longer exists, and the replicas that were on it. Otherwise
    /// Longhorn would refuse the empty disk of a replacement machine with the same name.
    pub(in crate::storage) async fn forget(
        &self,
        requests: &ApiRequests,
        name: &str,
    ) -> Result<(), ApiError> {
        let node = self.node(name);
        if let Some(node) = node.filter(|node| node.spec.allow_scheduling) {
            patch_node(requests, node, json!({"spec": {"allowScheduling": false}})).await?;
        }
        let replicas = self.replicas.iter().filter(|it| it.spec.node == name);
        for replica in replicas.filter(|replica| !replica.is_being_deleted()) {
            let replicas = replica.collection("replicas");
            // Mark the replica as failed: Longhorn does not notice the loss while the volume is detached, and keeps the
            // last replica that it considers healthy.
            if replica.spec.failed_at.is_empty() {
                let now = Time(Timestamp::now());
                let failed = json!({"spec": {"failedAt": now, "lastFailedAt": now}});
                requests.merge(&replicas, replica.name(), failed).await?;
            }
            requests.delete(&replicas, replica.name()).await?;
        }
        if let Some(engine) = self.engines.iter().find(|it| it.spec.node == name) {
            let volume = &engine.spec.volume_name;
            let message = format!("Longhorn's volume {volume} is still attached to {name}");
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        if let Some(node) = node {
            requests.delete(&node.collection("nodes"), name).await?;
        }
        // Finalizers keep the objects until a manager has cleaned up.
        let has_leftovers = |now: Self| {
            now.node(name).is_some() || now.replicas.iter().any(|it| it.spec.node == name)
        };
        if Box::pin(Self::read(requests))
            .await?
            .is_some_and(has_leftovers)
        {
            let message = format!("Longhorn has not removed its node {name} yet");
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        Ok(())
    }
}

async fn patch_node(
    requests: &ApiRequests,
    node: &LonghornNode,
    fields: Value,
) -> Result<(), ApiError> {
    let nodes = node.collection("nodes");
    requests.merge(&nodes, node.name(), fields).await
}
