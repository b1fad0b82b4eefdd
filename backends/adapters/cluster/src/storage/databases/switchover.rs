//! Moves the primaries of databases off a machine.

use super::DatabaseObject;
use super::retirement::delete;
use super::view::{Database, DatabaseReplica, Databases};
use crate::api::{is_cordoned, node_of};
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt as _;
use quorate_model::call::{ApiError, ErrorClass, ReplicaState};
use quorate_model::resource::ResourceId;
use serde_json::json;

/// An annotation on the claim of a StatefulSet's primary: the UID of the pod that Quorate has deleted, and the time.
const HANDED_OVER: &str = "quorate.dev/handed-over";
/// If a replica is the primary again within this time after its pod was deleted, the handover has failed.
const FAILBACK_WINDOW: SignedDuration = SignedDuration::from_mins(10);

impl Databases<'_> {
    /// Starts the required switchovers. `is_in_manifest` returns whether a machine's pool is still in the manifest.
    ///
    /// # Errors
    /// `Busy`: a switchover is in progress, or cannot start yet. `Refused`: a StatefulSet does not hand over.
    pub(in crate::storage) async fn switch_over(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        machine: &ResourceId,
        is_in_manifest: impl Fn(&ResourceId) -> bool,
    ) -> Result<(), ApiError> {
        let mut wait_reasons = Vec::new();
        for database in &self.0 {
            let wait = database.switch_over(requests, lookup, machine, &is_in_manifest);
            let name = database.workload.name();
            wait_reasons.extend(wait.await?.map(|why| format!("{name}: {why}")));
        }
        if wait_reasons.is_empty() {
            Ok(())
        } else {
            Err(ApiError::new(ErrorClass::Busy, wait_reasons.join("; ")))
        }
    }
}

impl Database<'_> {
    /// Starts a switchover if needed. Returns the reason to wait, if any.
    async fn switch_over(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        machine: &ResourceId,
        is_in_manifest: &impl Fn(&ResourceId) -> bool,
    ) -> Result<Option<String>, ApiError> {
        let description = &self.description;
        let on_machine = |it: &&DatabaseReplica| it.view.machine == *machine && it.pod.is_some();
        let on_machine: Vec<_> = self.replicas.iter().filter(on_machine).collect();
        let is_primary =
            |it: &&&DatabaseReplica| description.primary.as_ref() == Some(&it.view.name);
        let primary = on_machine.iter().find(is_primary);
        let Some((primary, pod)) = primary.and_then(|it| Some((it, it.pod?))) else {
            // Wait for a switchover in progress, because a drain could evict the operator before it has finished.
            let is_affected = self.replicas.iter().any(|it| it.view.machine == *machine);
            let must_wait = is_affected && description.is_switching;
            return Ok(description.unsettled.clone().filter(|_| must_wait));
        };
        if description.unsettled.is_some() {
            return Ok(description.unsettled.clone());
        }
        let candidates = self.replicas.iter().filter_map(|replica| {
            let node = lookup.node(node_of(replica.pod?)?)?;
            let view = &replica.view;
            let fits = view.state == ReplicaState::Current && view.machine != *machine;
            (fits && !is_cordoned(node)).then_some((view, node))
        });
        // Prefer new and upgraded nodes, which will not be drained next, so that the primary need not move again.
        let best = candidates.max_by_key(|(view, node)| {
            (
                is_in_manifest(&view.machine),
                kubelet_version(node),
                node.creation_timestamp(),
            )
        });
        let Some((target, _)) = best else {
            return Ok(Some(
                "no replica on another schedulable node has caught up".to_owned(),
            ));
        };
        match self.workload {
            DatabaseObject::Cnpg(cluster) => cluster.promote(requests, &target.name).await?,
            DatabaseObject::StatefulSet(_) => hand_over(requests, primary, pod).await?,
        }
        Ok(Some("a switchover is in progress".to_owned()))
    }
}

/// Deletes the primary's pod, unless the replica has already regained the role after an earlier deletion.
async fn hand_over(
    requests: &ApiRequests,
    primary: &DatabaseReplica<'_>,
    pod: &Pod,
) -> Result<(), ApiError> {
    let (uid, now) = (pod.uid().unwrap_or_default(), Timestamp::now());
    if let Some(claim) = primary.claims.first() {
        let last_handover = claim.annotations().get(HANDED_OVER);
        let has_returned =
            last_handover
                .and_then(|it| it.split_once(' '))
                .is_some_and(|(deleted_uid, at)| {
                    deleted_uid != uid
                        && at
                            .parse()
                            .is_ok_and(|at| now.duration_since(at) < FAILBACK_WINDOW)
                });
        if has_returned {
            let name = pod.name_any();
            let message = format!(
                "{name} is the primary again after its pod was deleted: move the primary yourself"
            );
            return Err(ApiError::new(ErrorClass::Refused, message));
        }
        let namespace = claim.namespace().unwrap_or_default();
        let claims = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims");
        let fields = json!({"metadata": {"annotations": {HANDED_OVER: format!("{uid} {now}")}}});
        requests.merge(&claims, &claim.name_any(), fields).await?;
    }
    delete(requests, pod).await
}

/// The numeric parts of a node's kubelet version.
fn kubelet_version(node: &Node) -> Vec<u32> {
    let info = node.status.iter().flat_map(|status| &status.node_info);
    let parts = info.flat_map(|it| it.kubelet_version.split(|it: char| !it.is_ascii_digit()));
    parts.filter_map(|part| part.parse().ok()).collect()
}
