//! What a node's API object says after a reboot, and the end of its drain.

use super::error::with_timeout;
use super::node_state::{DRAINED, is_drained, node_ready};
use super::returns::spread_again;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use k8s_openapi::api::core::v1::Node;
use kube::Api;
use kube::api::{Patch, PatchParams};
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::Role;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::json;
use std::time::Duration;

/// The limit for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

impl<R: JobRunner> ClusterAccess<R> {
    /// Whether the kubelet of a machine has reported since this boot that the node is ready. A machine
    /// that is no node is.
    pub(crate) async fn is_ready_since(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        boot_id: &str,
    ) -> Result<bool, ApiError> {
        let nodes: Api<Node> = Api::all(self.api(addresses).await?);
        let name = node_name(machine);
        let node = with_timeout(REQUEST_TIMEOUT, false, nodes.get_opt(&name)).await?;
        Ok(node.is_none_or(|node| {
            let info = node.status.iter().flat_map(|status| &status.node_info);
            let mut boots = info.map(|info| info.boot_id.as_str());
            node_ready(&node) == Some(true) && boots.all(|boot| boot == boot_id)
        }))
    }

    /// Lets a node take pods again if Quorate has drained it. After that, pods that were drained into one
    /// place are spread again.
    pub(crate) async fn end_drain(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let nodes: Api<Node> = Api::all(client.clone());
        let name = node_name(machine);
        let node = with_timeout(REQUEST_TIMEOUT, false, nodes.get_opt(&name)).await?;
        if !node.as_ref().is_some_and(is_drained) {
            return Ok(());
        }
        let patch = Patch::Merge(json!({
            "metadata": {"annotations": {DRAINED: null}},
            "spec": {"unschedulable": false},
        }));
        let params = PatchParams::default();
        with_timeout(REQUEST_TIMEOUT, true, nodes.patch(&name, &params, &patch)).await?;
        if self.has_role(machine, Role::Worker) {
            let workloads = self.manifest.spec.workloads.iter();
            let workloads: Vec<&str> = workloads.map(|it| it.name.as_str()).collect();
            // The node works without this, too.
            let _ = spread_again(&client, &workloads, &name).await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::serve_api;
    use quorate_fake_cluster::{control_plane, manifest};
    use quorate_manifest::manifest::Manifest;
    use std::net::Ipv4Addr;

    #[tokio::test]
    async fn node_takes_pods_again_after_its_reboot() {
        let (api, access) = serve_api(Manifest::clone(&manifest())).await;
        let addresses = [(control_plane(1), Ipv4Addr::new(192, 0, 2, 1))];
        let (worker, path) = (ResourceId::new("shop/w/1"), "/api/v1/nodes/shop-w-1");
        let ready = async |boot: &str| access.is_ready_since(&addresses, &worker, boot).await;
        assert_eq!(ready("b2").await, Ok(true), "it is no node");

        api.node("shop-w-1", "10.88.0.4", json!({}));
        let mut node = api.get(path).unwrap();
        node["status"]["nodeInfo"] = json!({"bootID": "b1"});
        node["spec"]["unschedulable"] = json!(true);
        api.put(path, node.clone());
        assert_eq!(ready("b2").await, Ok(false), "that was before the reboot");
        assert_eq!(ready("b1").await, Ok(true));

        // Somebody else's cordon stays.
        access.end_drain(&addresses, &worker).await.unwrap();
        assert_eq!(api.get(path).unwrap(), node);
        node["metadata"]["annotations"] = json!({DRAINED: "true"});
        api.put(path, node);
        access.end_drain(&addresses, &worker).await.unwrap();
        let node = api.get(path).unwrap();
        assert_eq!(node["spec"]["unschedulable"], false);
        assert_eq!(node["metadata"]["annotations"].get(DRAINED), None);
    }
}
