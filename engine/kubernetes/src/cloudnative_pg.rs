//! How CloudNativePG marks the primary of a Cluster (<https://cloudnative-pg.io/docs/1.30/labels_annotations>).
//!
//! An instance reports its promotion in the Cluster's status. The Service for writes selects a label, which the operator
//! sets only after it has asked the former primary for its status. That takes seconds if the former primary restarts or
//! is lost, so Quorate sets the label, too.

use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The path of its API group.
pub const API: &str = "/apis/postgresql.cnpg.io/v1";

const ROLE: &str = "cnpg.io/instanceRole";

/// The primaries in the status of a Cluster. They differ during a switchover and a failover.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Primaries {
    /// The last instance that has reported its promotion.
    pub current_primary: String,
    /// The instance that should be the primary.
    pub target_primary: String,
}

impl Primaries {
    /// Whether this instance should be the primary, and has reported that it is.
    pub fn is_promoted(&self, instance: &str) -> bool {
        self.current_primary == instance && self.target_primary == instance
    }
}

/// The name of the Cluster of which a pod with these labels is an instance.
pub fn cluster_of(labels: &BTreeMap<String, String>) -> Option<&str> {
    let is_instance = labels.get("cnpg.io/podRole")? == "instance";
    let cluster = labels.get("cnpg.io/cluster").filter(|_| is_instance);
    cluster.map(String::as_str)
}

/// Whether the Service for writes selects a pod with these labels.
pub fn is_labelled_primary(labels: &BTreeMap<String, String>) -> bool {
    labels.get(ROLE).is_some_and(|it| it == "primary")
}

/// The merge patch that labels this version of a pod as the primary. Read the pod before the Cluster's status: a later
/// failover changes the pod's labels, so that the API server refuses the patch.
pub fn primary_patch(resource_version: Option<&str>) -> Value {
    let labels = json!({ROLE: "primary", "role": "primary"});
    json!({"metadata": {"resourceVersion": resource_version, "labels": labels}})
}
