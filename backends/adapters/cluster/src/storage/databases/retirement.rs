//! Retires a replica: retains its volumes, and deletes its claims and pod. The controller then creates a new replica.
//!
//! The markers (`Retirement` annotations) are written first, so that a repeated call finds what is left to delete. They
//! identify claims by UID, because the claims of the new replica, the *successor*, have the same names.

use super::markers::{Retirement, is_retained};
use super::view::{Database, DatabaseReplica, Databases};
use crate::api::{DRAINED, is_finished, unless_missing, with_timeout};
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use kube::api::{DeleteParams, Preconditions};
use kube::{Api, Resource, ResourceExt as _};
use quorate_model::call::{ApiError, ErrorClass, ReplicaState};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::json;

impl<'a> Databases<'a> {
    /// Whether a volume is left over from a replica whose retirement is complete. It has no data to protect, and a
    /// later machine with its node's name never had that data.
    pub(in crate::storage) fn is_remnant(
        &self,
        volume: &PersistentVolume,
        lookup: &NodeLookup,
    ) -> bool {
        let mut replicas = self.0.iter().flat_map(|database| &database.replicas);
        let phase = volume.status.as_ref().and_then(|it| it.phase.as_deref());
        Retirement::of_volume(volume).is_some()
            && phase != Some("Bound")
            && !is_retained(volume, lookup)
            && !replicas.any(|it| it.view.volumes.contains(&volume.name_any()))
    }

    /// Returns, for each database, the next replica to remove from a machine, with its marker.
    pub(super) fn next_retirements(
        &self,
        machine: &ResourceId,
    ) -> Result<Vec<(&DatabaseReplica<'a>, Retirement)>, ApiError> {
        let all = self.0.iter();
        all.filter_map(|it| it.to_retire(machine).transpose())
            .collect()
    }

    /// Retires one replica of each database on a machine.
    ///
    /// # Errors
    /// `Refused`: a database cannot spare its replica, and nothing has been changed. `Busy`: claims or pods are left.
    pub(in crate::storage) async fn retire(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let retirements = self.next_retirements(machine)?;
        if retirements.is_empty() {
            return Ok(());
        }
        if let Some(node) = lookup.node(&node_name(machine)) {
            let markers = retirements
                .iter()
                .map(|(_, marker)| marker.clone())
                .collect();
            cordon(requests, node, markers).await?;
        }
        for (replica, marker) in &retirements {
            replica.retain(requests, lookup, marker).await?;
            replica.delete_objects(requests).await?;
        }
        let names: Vec<_> = retirements
            .iter()
            .map(|(_, it)| it.replica.as_str())
            .collect();
        let message = format!(
            "the PersistentVolumeClaims and the pod of {} are being deleted",
            names.join(", ")
        );
        Err(ApiError::new(ErrorClass::Busy, message))
    }
}

impl<'a> Database<'a> {
    fn to_retire(
        &self,
        machine: &ResourceId,
    ) -> Result<Option<(&DatabaseReplica<'a>, Retirement)>, ApiError> {
        let view = self.view();
        let next = view.next_to_retire(machine);
        let Some(replica) = self.replicas.iter().find(|it| Some(&it.view) == next) else {
            return Ok(None);
        };
        if let Some(reason) = view.reason_not_to_retire(machine) {
            // If a replica here is already retired, the call is done: the next retirement has to wait for the retired
            // replica's successor.
            let mut on_machine = view.replicas.iter().filter(|it| it.machine == *machine);
            let is_done = on_machine.any(|it| it.state == ReplicaState::Retired);
            return if is_done && replica.retirement.is_none() {
                Ok(None)
            } else {
                Err(ApiError::new(ErrorClass::Refused, reason))
            };
        }
        if self.description.primary.as_ref() == Some(&replica.view.name) {
            let message = format!("{} is the primary of {}", replica.view.name, view.name);
            return Err(ApiError::new(ErrorClass::Refused, message));
        }
        Ok(Some((replica, self.marker(replica))))
    }

    /// Returns the marker that a replica has, or gets when it is removed.
    pub(super) fn marker(&self, replica: &DatabaseReplica) -> Retirement {
        replica.retirement.clone().unwrap_or_else(|| Retirement {
            owner: self.workload.metadata().uid.clone().unwrap_or_default(),
            replica: replica.view.name.clone(),
            machine: replica.view.machine.clone(),
            claims: replica.claims.iter().filter_map(|it| it.uid()).collect(),
            volumes: replica.view.volumes.clone(),
        })
    }
}

impl DatabaseReplica<'_> {
    /// Deletes the replica's claims and pod. Its volumes must be retained first.
    pub(super) async fn delete_objects(&self, requests: &ApiRequests) -> Result<(), ApiError> {
        // Delete the claims first, or the controller would start the pod with them again.
        for claim in &self.claims {
            delete(requests, *claim).await?;
        }
        // Even a finished pod keeps a claim from being deleted.
        let mut pods = self.helpers.clone();
        pods.retain(|pod| is_finished(pod));
        pods.extend(self.pod);
        for pod in pods {
            delete(requests, pod).await?;
        }
        Ok(())
    }
}

/// Cordons a node to keep successors off it, and adds the `new` markers to it.
async fn cordon(
    requests: &ApiRequests,
    node: &Node,
    mut new: Vec<Retirement>,
) -> Result<(), ApiError> {
    let mut markers = Retirement::of_node(node);
    new.retain(|marker| !markers.contains(marker));
    if new.is_empty() {
        return Ok(());
    }
    markers.extend(new);
    let fields = json!({
        "metadata": {"annotations": {DRAINED: json!(markers).to_string()}},
        "spec": {"unschedulable": true},
    });
    (requests.merge("/api/v1/nodes", &node.name_any(), fields)).await
}

/// Deletes an object with its own grace period. A UID precondition protects a later object with the same name.
pub(super) async fn delete<K>(requests: &ApiRequests, object: &K) -> Result<(), ApiError>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    if object.meta().deletion_timestamp.is_some() {
        return Ok(());
    }
    let namespace = object.namespace().unwrap_or_default();
    let api: Api<K> = Api::namespaced(requests.client.clone(), &namespace);
    let params = DeleteParams::default().preconditions(Preconditions {
        uid: object.uid(),
        resource_version: None,
    });
    let name = object.name_any();
    unless_missing(with_timeout(requests.time_left(), true, api.delete(&name, &params)).await)
        .map(drop)
}
