//! Runs CoreDNS on every node. kubeadm starts both of its pods on the first control plane node, so cluster DNS would be
//! lost with that machine. Spreading the two pods would not be enough: kube-proxy sends queries to unreachable pods for
//! more than 40 seconds, and a resolver waits five seconds for each response.
//!
//! A DaemonSet takes over kubeadm's pod template, and the Service prefers the pod on the client's own node. kubeadm's
//! Deployment is kept with zero replicas, because an upgrade reads and rewrites it. An upgrade also rewrites the
//! Service, without the preference.

use super::apply::REQUEST_TIMEOUT;
use super::installed::get_object;
use super::marker::FINGERPRINT;
use crate::access::PublicAddresses;
use crate::api::{ResourceClient, is_ready};
use crate::{ClusterAccess, names};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::Client;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::cluster_dns::is_on_each_node;
use quorate_model::random::hash_name;
use quorate_model::resource::ResourceId;
use serde_json::{Value, json};
use std::time::Duration;

const NAMESPACE: &str = "kube-system";
/// The name of both kubeadm's Deployment and the DaemonSet.
const COREDNS: &str = "coredns";
/// The name of the Service, and the value of its pods' `k8s-app` label.
const KUBE_DNS: &str = "kube-dns";
/// Kubernetes' label for cluster components.
const APP_LABEL: &str = "k8s-app";
/// A label that only the DaemonSet's pods have.
const OWN_LABEL: &str = "quorate.dev/coredns";
/// Prefers the Service's endpoint on the client's node, and uses others only if the local endpoint is not ready
/// (<https://kubernetes.io/docs/concepts/services-networking/service/#traffic-distribution>).
const SAME_NODE: &str = "PreferSameNode";
/// How often to check whether the DaemonSet's first pods are ready.
const START_INTERVAL: Duration = Duration::from_secs(1);
const START_CHECKS: u32 = 20;

/// The live objects of CoreDNS.
struct Installed {
    deployment: Value,
    daemon_set: Option<Value>,
    service: Value,
}

impl Installed {
    /// Returns `None` if the cluster does not have kubeadm's CoreDNS.
    async fn read(client: &Client) -> Result<Option<Self>, ApiError> {
        let objects = [
            object_stub("apps/v1", "Deployment", COREDNS),
            object_stub("apps/v1", "DaemonSet", COREDNS),
            object_stub("v1", "Service", KUBE_DNS),
        ];
        let (deployment, daemon_set, service) = tokio::join!(
            get_object(client, &objects[0]),
            get_object(client, &objects[1]),
            get_object(client, &objects[2]),
        );
        let (deployment, daemon_set, service) = (deployment?, daemon_set?, service?);
        let found = deployment.zip(service);
        Ok(found.map(|(deployment, service)| Self {
            deployment,
            daemon_set,
            service,
        }))
    }

    /// Whether the DaemonSet is unchanged since it was installed, and nodes query their own pod first.
    fn is_on_each_node(&self) -> bool {
        let Some(daemon_set) = &self.daemon_set else {
            return false;
        };
        let marker = &self.service["metadata"]["annotations"][FINGERPRINT];
        self.service["spec"]["trafficDistribution"] == SAME_NODE
            && *marker == fingerprint(&self.deployment, daemon_set)
    }
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Whether every node has a CoreDNS pod and queries it first. `None` if the cluster has no CoreDNS, or its
    /// Kubernetes version does not support this.
    pub(crate) async fn cluster_dns_on_each_node(
        &self,
        client: &Client,
    ) -> Result<Option<bool>, ApiError> {
        if !is_on_each_node(&self.manifest) {
            return Ok(None);
        }
        let found = Installed::read(client).await?;
        Ok(found.map(|found| found.is_on_each_node()))
    }

    /// Gives every node a CoreDNS pod that it queries first, if the Kubernetes version supports this.
    ///
    /// # Errors
    /// `Busy`: the new pods have not started yet. Errors of the Kubernetes API keep their class.
    pub(crate) async fn install_cluster_dns(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<(), ApiError> {
        if !is_on_each_node(&self.manifest) {
            return Ok(());
        }
        self.forget_route_on_error(self.spread_cluster_dns(addresses).await)
    }

    async fn spread_cluster_dns(&self, addresses: &PublicAddresses) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let Some(current) = Installed::read(&client).await? else {
            return Ok(());
        };
        if current.is_on_each_node() {
            return Ok(());
        }
        let desired = daemon_set(&current.deployment);
        self.apply_objects(addresses, &[desired]).await?;
        let live = await_first_pod(&client, &current.deployment).await?;

        let deployments =
            ResourceClient::<Deployment>::namespaced(&client, NAMESPACE, REQUEST_TIMEOUT);
        deployments
            .merge(COREDNS, &json!({"spec": {"replicas": 0}}))
            .await?;
        let services = ResourceClient::<Service>::namespaced(&client, NAMESPACE, REQUEST_TIMEOUT);
        let preference = json!({
            "metadata": {"annotations": {FINGERPRINT: fingerprint(&current.deployment, &live)}},
            "spec": {"trafficDistribution": SAME_NODE},
        });
        services.merge(KUBE_DNS, &preference).await
    }
}

fn object_stub(version: &str, kind: &str, name: &str) -> Value {
    json!({
        "apiVersion": version, "kind": kind,
        "metadata": {"name": name, "namespace": NAMESPACE},
    })
}

/// Builds the DaemonSet from kubeadm's pod template, without the settings that keep pods off a node.
fn daemon_set(deployment: &Value) -> Value {
    let labels = json!({APP_LABEL: KUBE_DNS, OWN_LABEL: "node"});
    let mut pod = deployment["spec"]["template"]["spec"].clone();
    if let Some(fields) = pod.as_object_mut() {
        fields.remove("affinity");
        fields.remove("topologySpreadConstraints");
    }
    pod["nodeSelector"] = json!({"kubernetes.io/os": "linux"});
    pod["tolerations"] = json!([{"operator": "Exists"}]);
    for container in pod["containers"].as_array_mut().into_iter().flatten() {
        // The CPU request of NodeLocal DNSCache. kubeadm's request is sized for a pod that serves the whole cluster.
        container["resources"]["requests"]["cpu"] = json!("25m");
    }
    let mut desired = object_stub("apps/v1", "DaemonSet", COREDNS);
    desired["metadata"]["labels"] = json!({APP_LABEL: KUBE_DNS});
    desired["spec"] = json!({
        "selector": {"matchLabels": labels},
        // A node's old pod keeps serving until its new pod does.
        "updateStrategy": {"type": "RollingUpdate",
                           "rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    });
    desired
}

/// A hash that changes with kubeadm's pod template, and with each edit of the DaemonSet.
fn fingerprint(deployment: &Value, live_daemon_set: &Value) -> String {
    let desired = daemon_set(deployment);
    let generation = &live_daemon_set["metadata"]["generation"];
    format!("{:016x}", hash_name(&format!("{desired} {generation}")))
}

/// Waits until one of the DaemonSet's pods is ready to take over from the Deployment, and returns the DaemonSet.
async fn await_first_pod(client: &Client, deployment: &Value) -> Result<Value, ApiError> {
    let count = |object: &Value, field: &str| object["status"][field].as_u64().unwrap_or(0);
    for check in 0..START_CHECKS {
        if check > 0 {
            tokio::time::sleep(START_INTERVAL).await;
        }
        let live = get_object(client, &object_stub("apps/v1", "DaemonSet", COREDNS)).await?;
        if let Some(live) = live
            && (count(deployment, "readyReplicas") == 0 || count(&live, "numberReady") > 0)
        {
            return Ok(live);
        }
    }
    let message = "no pod of CoreDNS's new DaemonSet is ready yet";
    Err(ApiError::new(ErrorClass::Busy, message))
}

/// Returns the machines with a ready CoreDNS pod, sorted.
pub(crate) fn dns_machines(cluster: &str, pods: &[Pod]) -> Vec<ResourceId> {
    let serves = |pod: &&Pod| {
        let labels = pod.metadata.labels.as_ref();
        pod.metadata.namespace.as_deref() == Some(NAMESPACE)
            && labels.is_some_and(|all| all.get(APP_LABEL).is_some_and(|app| app == KUBE_DNS))
            && is_ready(pod)
    };
    let specs = pods
        .iter()
        .filter(serves)
        .filter_map(|pod| pod.spec.as_ref());
    let nodes = specs.filter_map(|spec| spec.node_name.as_deref());
    let mut machines: Vec<_> = nodes
        .filter_map(|node| names::machine_of_node(cluster, node))
        .collect();
    machines.sort();
    machines.dedup();
    machines
}

#[cfg(test)]
mod tests;
