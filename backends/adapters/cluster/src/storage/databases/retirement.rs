//! Gives up a replica: retains its volumes, and deletes its claims and its pod. Its controller then creates a successor.
//!
//! The marks come first, so a call that follows a killed one finds what is left to delete. They name claims by UID,
//! because the successor's claims have the same names.

use super::marks::{Retirement, is_retained};
use super::view::{Database, DatabaseReplica, Databases};
use crate::api::{DRAINED, has_ended, unless_missing, with_timeout};
use crate::storage::places::Places;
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
    /// Whether a volume remains of a replica whose retirement is over. It has no data to protect, and a later machine
    /// with the name of its node never had them.
    pub(in crate::storage) fn is_remnant(
        &self,
        volume: &PersistentVolume,
        places: &Places,
    ) -> bool {
        let mut replicas = self.0.iter().flat_map(|database| &database.replicas);
        let phase = volume.status.as_ref().and_then(|it| it.phase.as_deref());
        Retirement::of_volume(volume).is_some()
            && phase != Some("Bound")
            && !is_retained(volume, places)
            && !replicas.any(|it| it.view.volumes.contains(&volume.name_any()))
    }

    /// The replica of each database that is removed from a machine next, with its mark.
    pub(super) fn next_retirements(
        &self,
        machine: &ResourceId,
    ) -> Result<Vec<(&DatabaseReplica<'a>, Retirement)>, ApiError> {
        let all = self.0.iter();
        all.filter_map(|it| it.to_retire(machine).transpose())
            .collect()
    }

    /// Gives up one replica of each database on a machine.
    ///
    /// # Errors
    /// `Refused`: a database cannot spare its replica, and nothing has been changed. `Busy`: claims or pods are left.
    pub(in crate::storage) async fn retire(
        &self,
        requests: &ApiRequests,
        places: &Places<'_>,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let chosen = self.next_retirements(machine)?;
        if chosen.is_empty() {
            return Ok(());
        }
        if let Some(node) = places.node(&node_name(machine)) {
            let marks = chosen.iter().map(|(_, mark)| mark.clone()).collect();
            cordon(requests, node, marks).await?;
        }
        for (replica, mark) in &chosen {
            replica.retain(requests, places, mark).await?;
            replica.delete_objects(requests).await?;
        }
        let names: Vec<_> = chosen.iter().map(|(_, it)| it.replica.as_str()).collect();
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
            // The call has done its part. The second replica on this machine waits for the first one's successor.
            let mut here = view.replicas.iter().filter(|it| it.machine == *machine);
            let is_done = here.any(|it| it.state == ReplicaState::Retired);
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
        Ok(Some((replica, self.mark(replica))))
    }

    /// The mark that a replica has, or gets when it is removed.
    pub(super) fn mark(&self, replica: &DatabaseReplica) -> Retirement {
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
    /// Deletes its claims and its pod. Its volumes must be retained first.
    pub(super) async fn delete_objects(&self, requests: &ApiRequests) -> Result<(), ApiError> {
        // Claims go first, or the controller would start the pod with them again.
        for claim in &self.claims {
            delete(requests, *claim).await?;
        }
        // Even a pod that has ended keeps a claim from being deleted.
        let mut pods = self.helpers.clone();
        pods.retain(|pod| has_ended(pod));
        pods.extend(self.pod);
        for pod in pods {
            delete(requests, pod).await?;
        }
        Ok(())
    }
}

/// Keeps successors off a node, and adds these marks to it.
async fn cordon(
    requests: &ApiRequests,
    node: &Node,
    mut new: Vec<Retirement>,
) -> Result<(), ApiError> {
    let mut marks = Retirement::of_node(node);
    new.retain(|mark| !marks.contains(mark));
    if new.is_empty() {
        return Ok(());
    }
    marks.extend(new);
    let fields = json!({
        "metadata": {"annotations": {DRAINED: json!(marks).to_string()}},
        "spec": {"unschedulable": true},
    });
    (requests.merge("/api/v1/nodes", &node.name_any(), fields)).await
}

/// Deletes this very object with its own grace period, and no later one of its name.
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
