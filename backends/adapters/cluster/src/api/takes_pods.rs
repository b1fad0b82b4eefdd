//! Waits until a new worker accepts pods. Plans drain old nodes as soon as new ones have joined, but the network plugin
//! may need another minute on the new nodes.

use super::network::has_plugin;
use super::node_state::node_ready;
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use k8s_openapi::api::core::v1::Node;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use std::time::Duration;
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Taints that keep pods off a node until its network works, which can be shortly after the node is ready.
const STARTUP_TAINTS: [&str; 3] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/network-unavailable",
    "node.cilium.io/agent-not-ready",
];

impl<R: JobRunner> ClusterAccess<R> {
    /// Waits until the scheduler can put pods on a machine's node. Does not wait in a new cluster whose network plugin
    /// is not installed yet, because a later step may install the plugin.
    ///
    /// # Errors
    /// `Busy`: the node still accepts no pods after `timeout`. Errors of the Kubernetes API keep their class.
    pub(crate) async fn await_schedulable(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        timeout: Duration,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        if let Some(kubernetes) = &self.manifest.spec.kubernetes
            && !has_plugin(&client, kubernetes.cni.name).await?
        {
            return Ok(());
        }
        let nodes = ResourceClient::nodes(&client, REQUEST_TIMEOUT);
        let name = node_name(machine);
        let deadline = Instant::now() + timeout;
        loop {
            let node = nodes.find(&name).await?;
            let Some(reason) = unschedulable_reason(node.as_ref()) else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                let message = format!(
                    "the node {name} cannot run pods yet, because {reason}: if this persists, \
                     check the network plugin's pod on that node"
                );
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Returns the reason why a node does not accept pods yet.
fn unschedulable_reason(node: Option<&Node>) -> Option<String> {
    let Some(node) = node.filter(|node| node_ready(node) == Some(true)) else {
        return Some("it is not ready".to_owned());
    };
    let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
    let taint = taints.find(|taint| STARTUP_TAINTS.contains(&taint.key.as_str()))?;
    Some(format!("it has the taint {}", taint.key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::{addresses, assert_error, serve_api};
    use quorate_fake_cluster::manifest;
    use quorate_manifest::manifest::{CniName, Manifest};
    use serde_json::json;

    #[tokio::test]
    async fn new_worker_waits_for_the_installed_plugin() {
        let mut manifest = Manifest::clone(&manifest());
        manifest.spec.kubernetes.as_mut().unwrap().cni.name = CniName::Cilium;
        let (api, access) = serve_api(manifest).await;
        let addresses = addresses();
        let (worker, path) = (ResourceId::new("shop/w/1"), "/api/v1/nodes/shop-w-1");
        let wait = |seconds| {
            let timeout = Duration::from_secs(seconds);
            access.await_schedulable(&addresses, &worker, timeout)
        };
        api.node("shop-w-1", "10.88.0.4", json!({}));
        let set = |ready: &str, taint: &str| {
            let mut node = api.get(path).unwrap();
            node["status"]["conditions"] = json!([{"type": "Ready", "status": ready}]);
            node["spec"]["taints"] = json!([{"key": taint, "effect": "NoSchedule"}]);
            api.put(path, node);
        };
        set("False", "of-the-pool");
        assert_eq!(wait(0).await, Ok(()), "the plugin is not installed");

        let settings = "/api/v1/namespaces/kube-system/configmaps/cilium-config";
        api.put(settings, json!({"metadata": {"name": "cilium-config"}}));
        let error = wait(0).await.unwrap_err();
        assert_error(&error, ErrorClass::Busy, "it is not ready");
        set("True", "node.cilium.io/agent-not-ready");
        let error = wait(0).await.unwrap_err();
        assert!(error.detail.contains("agent-not-ready"), "{error}");

        let started = async {
            tokio::time::sleep(POLL_INTERVAL / 2).await;
            set("True", "of-the-pool");
        };
        assert_eq!(tokio::join!(wait(60), started).0, Ok(()));
    }
}
