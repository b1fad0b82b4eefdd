//! Restarts Rook's operator once for each new worker without an OSD, so that it looks for the worker's disks.

use super::Ceph;
use crate::api::unschedulable;
use crate::storage::places::Places;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::json;

/// The annotation of a node with the operator's pod that is deleted for it. It is written first, so the restart is
/// still due while that pod runs. A later machine of the same name has a new Node without it.
const RESTARTED: &str = "quorate.dev/restarted-rook-operator";

impl Ceph {
    /// The nodes without an OSD for which the operator has not been restarted.
    pub(super) fn overlooked<'a>(
        &'a self,
        places: &'a Places<'a>,
    ) -> impl Iterator<Item = &'a Node> {
        let rook = &self.rook;
        let operator = rook.operator.as_ref().map(|it| &it.pod);
        // The first reconciliation of a new cluster finds all nodes.
        let workers = places.worker_nodes().filter(|_| rook.has_had_osd);
        workers.filter(move |node| {
            let name = node.name_any();
            let restarted = node.annotations().get(RESTARTED);
            places.is_ready(&name)
                && !unschedulable(node)
                && !rook.osds.values().any(|(_, on)| *on == name)
                && (restarted.is_none() || restarted == operator)
        })
    }

    /// # Errors
    /// `Busy` until Ceph answers through the new operator: later steps cannot read it before.
    pub(super) async fn find_new_workers(
        &self,
        requests: &ApiRequests,
        places: &Places<'_>,
    ) -> Result<(), ApiError> {
        let nodes: Vec<_> = self.overlooked(places).collect();
        let Some(operator) = self.rook.operator.as_ref().filter(|_| !nodes.is_empty()) else {
            return if self.rook.has_had_osd {
                self.answered().map(drop)
            } else {
                Ok(())
            };
        };
        let mark = json!({"metadata": {"annotations": {RESTARTED: operator.pod}}});
        for node in nodes {
            let name = node.name_any();
            requests.merge("/api/v1/nodes", &name, mark.clone()).await?;
        }
        let pods = format!("/api/v1/namespaces/{}/pods", operator.namespace);
        requests.delete(&pods, &operator.pod).await?;
        Err(ApiError::new(
            ErrorClass::Busy,
            "the Rook operator is restarting",
        ))
    }
}
