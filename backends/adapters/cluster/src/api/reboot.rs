//! Checks a Node's readiness after a reboot, and uncordons it.

use super::node_state::{DRAINED, is_drained, node_ready};
use super::rebalance::rebalance_pods;
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::Role;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::json;

impl<R: JobRunner> ClusterAccess<R> {
    /// Whether a machine's kubelet has reported the node as ready since the boot `boot_id`. True for a machine that is
    /// not a node.
    pub(crate) async fn is_ready_since(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        boot_id: &str,
    ) -> Result<bool, ApiError> {
        let nodes = ResourceClient::nodes(&self.api(addresses).await?, REQUEST_TIMEOUT);
        let name = node_name(machine);
        let node = nodes.find(&name).await?;
        Ok(node.is_none_or(|node| {
            let info = node.status.iter().flat_map(|status| &status.node_info);
            let mut boots = info.map(|info| info.boot_id.as_str());
            node_ready(&node) == Some(true) && boots.all(|boot| boot == boot_id)
        }))
    }

    /// Uncordons a node if Quorate has drained it. Then rebalances pods that the drain has concentrated at one
    /// provider.
    pub(crate) async fn end_drain(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let nodes = ResourceClient::nodes(&client, REQUEST_TIMEOUT);
        let name = node_name(machine);
        let node = nodes.find(&name).await?;
        if !node.as_ref().is_some_and(is_drained) {
            return Ok(());
        }
        let patch = json!({
            "metadata": {"annotations": {DRAINED: null}},
            "spec": {"unschedulable": false},
        });
        nodes.merge(&name, &patch).await?;
        if self.has_role(machine, Role::Worker) {
            let workloads = self.manifest.spec.workloads.iter();
            let workloads: Vec<&str> = workloads.map(|it| it.name.as_str()).collect();
            // Rebalancing is best effort: the node works without it.
            let _ = rebalance_pods(&client, &workloads, &name).await;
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

        // A cordon that Quorate did not set is kept.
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
