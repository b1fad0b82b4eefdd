//! Deletes a node from the Kubernetes API, and from kubeadm's list of API endpoints.

use super::error::unless_missing;
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use crate::ClusterAccess;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Client;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, Call, CallResult, Reply};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::json;

impl<R: JobRunner> ClusterAccess<R> {
    /// Deletes a node. Succeeds if the node does not exist.
    pub(crate) async fn delete_node(&self, call: &Call, machine: &ResourceId) -> CallResult {
        let client = self.api(&call.addresses).await?;
        self.forget_route_on_error(delete_node(&client, &node_name(machine)).await)
    }
}

async fn delete_node(client: &Client, name: &str) -> CallResult {
    // Update kubeadm's list first, because this function is not called again once the node is deleted.
    remove_from_cluster_status(client, name).await?;
    let nodes = ResourceClient::nodes(client, REQUEST_TIMEOUT);
    unless_missing(nodes.delete(name).await)?;
    Ok(Reply::Done)
}

/// Removes a node from kubeadm's `ClusterStatus` (before 1.22), because a join contacts every API server in that list.
async fn remove_from_cluster_status(client: &Client, node: &str) -> Result<(), ApiError> {
    let maps = ResourceClient::<ConfigMap>::namespaced(client, "kube-system", REQUEST_TIMEOUT);
    let Some(map) = maps.find("kubeadm-config").await? else {
        return Ok(());
    };
    let status = map.data.as_ref().and_then(|data| data.get("ClusterStatus"));
    let Some(remaining) = status.and_then(|status| without_endpoint(status, node)) else {
        return Ok(());
    };
    let patch = json!({
        "metadata": {"resourceVersion": map.metadata.resource_version},
        "data": {"ClusterStatus": remaining},
    });
    maps.merge("kubeadm-config", &patch).await
}

/// Removes a node's line under `apiEndpoints` and the deeper lines after it. None if the node is
/// not in the text.
fn without_endpoint(status: &str, node: &str) -> Option<String> {
    let head = format!("  {node}:");
    let mut in_entry = false;
    let mut found = false;
    let mut remaining = String::with_capacity(status.len());
    for line in status.lines() {
        let depth = line.len() - line.trim_start().len();
        in_entry = if in_entry {
            depth > 2
        } else {
            line.trim_end() == head
        };
        if in_entry {
            found = true;
        } else {
            remaining.push_str(line);
            remaining.push('\n');
        }
    }
    found.then_some(remaining)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STATUS: &str = "apiEndpoints:\n  shop-cp-1:\n    advertiseAddress: 10.88.0.1\n    \
        bindPort: 6443\n  shop-cp-11:\n    advertiseAddress: 10.88.0.11\n    bindPort: 6443\n\
        apiVersion: kubeadm.k8s.io/v1beta2\nkind: ClusterStatus\n";

    #[test]
    fn without_endpoint_removes_only_the_named_node() {
        let left = without_endpoint(STATUS, "shop-cp-1").unwrap();
        assert_eq!(
            left,
            "apiEndpoints:\n  shop-cp-11:\n    advertiseAddress: 10.88.0.11\n    bindPort: 6443\n\
             apiVersion: kubeadm.k8s.io/v1beta2\nkind: ClusterStatus\n"
        );
        assert_eq!(without_endpoint(&left, "shop-cp-1"), None);
        assert_eq!(without_endpoint(STATUS, "advertiseAddress"), None);
    }
}
