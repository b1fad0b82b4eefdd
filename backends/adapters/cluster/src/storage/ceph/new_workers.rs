//! Restarts Rook's operator once for each new worker without an OSD, so that it looks for the worker's disks.

use super::Ceph;
use crate::api::is_cordoned;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::json;

/// A Node annotation with the name of the operator pod that is deleted for this node. It is written before the
/// deletion, so the restart is still due while that pod runs. A later Node of the same name has no annotation.
const RESTARTED: &str = "quorate.dev/restarted-rook-operator";

impl Ceph {
    /// The nodes without an OSD for which the operator has not been restarted.
    pub(super) fn unscanned_workers<'a>(
        &'a self,
        lookup: &'a NodeLookup<'a>,
    ) -> impl Iterator<Item = &'a Node> {
        let rook = &self.rook;
        let operator = rook.operator.as_ref().map(|it| &it.pod);
        // The first reconciliation of a new cluster finds all nodes.
        let workers = lookup.worker_nodes().filter(|_| rook.has_had_osd);
        workers.filter(move |node| {
            let name = node.name_any();
            let deleted_pod = node.annotations().get(RESTARTED);
            lookup.is_ready(&name)
                && !is_cordoned(node)
                && !rook.osds.values().any(|(_, host)| *host == name)
                && (deleted_pod.is_none() || deleted_pod == operator)
        })
    }

    /// # Errors
    /// `Busy` until Ceph responds through the new operator, because later steps cannot read Ceph before then.
    pub(super) async fn find_new_workers(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
    ) -> Result<(), ApiError> {
        let nodes: Vec<_> = self.unscanned_workers(lookup).collect();
        let Some(operator) = self.rook.operator.as_ref().filter(|_| !nodes.is_empty()) else {
            return if self.rook.has_had_osd {
                self.state_or_busy().map(drop)
            } else {
                Ok(())
            };
        };
        let marker = json!({"metadata": {"annotations": {RESTARTED: operator.pod}}});
        for node in nodes {
            let name = node.name_any();
            requests
                .merge("/api/v1/nodes", &name, marker.clone())
                .await?;
        }
        let pods = format!("/api/v1/namespaces/{}/pods", operator.namespace);
        requests.delete(&pods, &operator.pod).await?;
        Err(ApiError::new(
            ErrorClass::Busy,
            "the Rook operator is restarting",
        ))
    }
}
