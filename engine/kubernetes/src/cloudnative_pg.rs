//! How CloudNativePG marks the primary of a Cluster (<https://cloudnative-pg.io/docs/1.30/labels_annotations>).
//!
//! An instance reports its promotion in the Cluster's status. The Service for writes selects a label, which the
//! operator sets only after it has queried the former primary's status. That takes seconds if the former primary
//! restarts or is lost, so Quorate also sets the label. Quorate writes the resulting EndpointSlice too, because the
//! controller manager may have no leader after the leader's node is lost, or while Quorate removes that node.

use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The path of CloudNativePG's API group.
pub const API: &str = "/apis/postgresql.cnpg.io/v1";

/// The label of an EndpointSlice with the name of its Service.
pub const SERVICE_LABEL: &str = "kubernetes.io/service-name";

/// The phase of a Cluster during a switchover.
pub const SWITCHOVER: &str = "Switchover in progress";
/// The phases in which the operator restarts no instance and keeps the primary.
pub const SETTLED: [&str; 3] = [
    "Cluster in healthy state",
    "Creating a new replica",
    "Waiting for the instances to become active",
];
/// The annotations that stop instances or the operator's work, each with its value for normal operation.
pub const SUSPENSIONS: [(&str, &str); 3] = [
    ("cnpg.io/fencedInstances", "[]"),
    ("cnpg.io/hibernation", "off"),
    ("cnpg.io/reconciliationLoop", "enabled"),
];

const ROLE: &str = "cnpg.io/instanceRole";

/// The current and the target primary in the status of a Cluster. They differ during a switchover and a failover.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Primaries {
    /// The last instance that has reported its promotion.
    pub current_primary: String,
    /// The instance that should be the primary.
    pub target_primary: String,
    /// The name of the Service for writes.
    pub write_service: String,
}

impl Primaries {
    /// Whether this instance should be the primary, and has reported that it is.
    pub fn is_promoted(&self, instance: &str) -> bool {
        self.current_primary == instance && self.target_primary == instance
    }
}

/// The name of the Cluster that a pod with these labels is an instance of.
pub fn cluster_of(labels: &BTreeMap<String, String>) -> Option<&str> {
    let is_instance = labels.get("cnpg.io/podRole")? == "instance";
    let cluster = labels.get("cnpg.io/cluster").filter(|_| is_instance);
    cluster.map(String::as_str)
}

/// Whether the Service for writes selects a pod with these labels.
pub fn is_labelled_primary(labels: &BTreeMap<String, String>) -> bool {
    labels.get(ROLE).is_some_and(|it| it == "primary")
}

/// The merge patch that labels this version of a pod as the primary. The caller must read the pod before it reads the
/// Cluster's status. If another failover happens afterwards, it changes the pod's labels and so its `resourceVersion`,
/// and the API server rejects the outdated patch.
pub fn primary_patch(resource_version: Option<&str>) -> Value {
    let labels = json!({ROLE: "primary", "role": "primary"});
    json!({"metadata": {"resourceVersion": resource_version, "labels": labels}})
}

/// The status merge patch that requests a switchover of this Cluster version, as `kubectl cnpg promote` does.
pub fn switchover_patch(resource_version: Option<&str>, replica: &str, time: &str) -> Value {
    json!({
        "metadata": {"resourceVersion": resource_version},
        "status": {
            "targetPrimary": replica,
            "targetPrimaryTimestamp": time,
            "phase": SWITCHOVER,
            "phaseReason": format!("Quorate moves the primary to {replica}"),
        },
    })
}

/// The path of the EndpointSlices of a namespace.
pub fn slices_path(namespace: &str) -> String {
    format!("/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices")
}

/// The merge patch that makes the newly labelled pod the only endpoint in this version of the write Service's slice.
/// Returns `None` if the slice already has the pod, or if the pod is not ready.
pub fn endpoint_patch(slice: &Value, primary: &Value) -> Option<Value> {
    let (metadata, status) = (&primary["metadata"], &primary["status"]);
    let address: std::net::Ipv4Addr = status["podIP"].as_str()?.parse().ok()?;
    let mut conditions = status["conditions"].as_array()?.iter();
    let is_ready = conditions.any(|it| it["type"] == "Ready" && it["status"] == "True");
    let mut endpoints = slice["endpoints"].as_array().into_iter().flatten();
    let is_listed = endpoints.any(|it| it["targetRef"]["uid"] == metadata["uid"]);
    let endpoint = json!({
        "addresses": [address],
        "conditions": {"ready": true, "serving": true, "terminating": false},
        "nodeName": primary["spec"]["nodeName"],
        "targetRef": {"kind": "Pod", "namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"]},
    });
    let patch = json!({
        "metadata": {"resourceVersion": slice["metadata"]["resourceVersion"]},
        "endpoints": [endpoint],
        // The slice of a Service without pods has no ports. This is the only port that the operator defines.
        "ports": [{"name": "postgres", "port": 5432, "protocol": "TCP"}],
    });
    (is_ready && !is_listed && slice["addressType"] == "IPv4").then_some(patch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ready_primary_becomes_the_only_endpoint() {
        let listing = |uid| json!([{"addresses": ["10.244.0.9"], "targetRef": {"uid": uid}}]);
        for (endpoints, ready, is_patched) in [
            (listing("old"), "True", true),
            (Value::Null, "True", true),
            (listing("old"), "False", false),
            (listing("new"), "True", false),
        ] {
            let slice = json!({"metadata": {"resourceVersion": "7"}, "addressType": "IPv4", "endpoints": endpoints});
            let status =
                json!({"podIP": "10.244.1.5", "conditions": [{"type": "Ready", "status": ready}]});
            let patch = endpoint_patch(
                &slice,
                &json!({"metadata": {"uid": "new"}, "status": status}),
            );
            assert_eq!(patch.is_some(), is_patched, "{slice} {ready}");
            if let Some(patch) = patch {
                assert_eq!(patch["metadata"]["resourceVersion"], "7");
                assert_eq!(patch["endpoints"].as_array().unwrap().len(), 1);
                assert_eq!(patch["endpoints"][0]["addresses"], json!(["10.244.1.5"]));
            }
        }
    }
}
