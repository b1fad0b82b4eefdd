//! An EndpointSlice, and its record of the endpoints that witnesses have withdrawn.
//!
//! The record names only endpoints that Kubernetes considers ready. So any witness can tell from a slice alone what
//! Kubernetes' controller has written, and can bring that back.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The name of the annotation with the record, and of a label. The record counts only together with the label:
/// Kubernetes' controller removes that whenever it writes the slice, and keeps annotations.
pub(super) const WITHDRAWN: &str = "quorate.dev/withdrawn";

/// Only the fields that are needed, because a witness reads all slices of the cluster in each round.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Slice {
    pub(super) metadata: Metadata,
    pub(super) address_type: String,
    ports: Option<Vec<Port>>,
    endpoints: Option<Vec<Endpoint>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Metadata {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) resource_version: String,
    pub(super) labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
struct Port {
    name: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Endpoint {
    pub(super) addresses: Vec<String>,
    conditions: Conditions,
    pub(super) hostname: Option<String>,
    pub(super) node_name: String,
    pub(super) target_ref: EndpointTarget,
}

#[derive(Debug, Default, Deserialize)]
struct Conditions {
    ready: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct EndpointTarget {
    pub(super) name: String,
    pub(super) uid: String,
}

/// Agents of different releases read it: add fields only with a default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Record {
    /// By the uid of the pod.
    pub(super) pods: BTreeMap<String, Cause>,
    /// This slice has no ready endpoint left, and another slice of the Service has one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) others_serve: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Cause {
    Lost,
    Avoided,
}

impl Endpoint {
    /// Whether it gets traffic now.
    pub(super) fn is_shown_ready(&self) -> bool {
        self.conditions.ready != Some(false)
    }

    /// Whether Kubernetes considers it ready, given the record of its slice.
    pub(super) fn is_ready(&self, record: &Record) -> bool {
        self.is_shown_ready() || record.cause(self).is_some()
    }
}

impl Record {
    pub(super) fn cause(&self, endpoint: &Endpoint) -> Option<Cause> {
        self.pods.get(&endpoint.target_ref.uid).copied()
    }
}

impl Slice {
    pub(super) fn endpoints(&self) -> &[Endpoint] {
        self.endpoints.as_deref().unwrap_or_default()
    }

    /// In order of name.
    pub(super) fn port_names(&self) -> Vec<Option<&str>> {
        let ports = self.ports.iter().flatten();
        let mut names: Vec<_> = ports.map(|it| it.name.as_deref()).collect();
        names.sort_unstable();
        names
    }

    /// The value of the label: the version of the slice that a witness changed last.
    pub(super) fn stamp(&self) -> Option<&str> {
        self.metadata.labels.get(WITHDRAWN).map(String::as_str)
    }

    pub(super) fn record(&self) -> Record {
        let text = self.stamp().and(self.metadata.annotations.get(WITHDRAWN));
        let record = text.and_then(|it| serde_json::from_str(it).ok());
        record.unwrap_or_default()
    }

    /// The operations of a JSON patch after which exactly these endpoints are withdrawn. Without a stamp, the label
    /// and the record are removed.
    pub(super) fn operations(&self, wanted: &Record, stamp: Option<&str>) -> Vec<Value> {
        let add = |path: &str, value: Value| json!({"op": "add", "path": path, "value": value});
        let with = |map: &BTreeMap<String, String>, value: Option<String>| {
            let mut map = map.clone();
            map.remove(WITHDRAWN);
            map.extend(value.map(|it| (WITHDRAWN.to_owned(), it)));
            json!(map)
        };
        let text = stamp.map(|_| serde_json::to_string(wanted).expect("a record is plain data"));
        let mut operations = vec![
            add(
                "/metadata/labels",
                with(&self.metadata.labels, stamp.map(str::to_owned)),
            ),
            add(
                "/metadata/annotations",
                with(&self.metadata.annotations, text),
            ),
        ];
        let record = self.record();
        for (at, endpoint) in self.endpoints().iter().enumerate() {
            let cause = wanted.cause(endpoint);
            if cause != record.cause(endpoint) {
                operations.push(add(
                    &format!("/endpoints/{at}/conditions"),
                    conditions(cause),
                ));
            }
        }
        operations
    }
}

/// An avoided pod is shown like one that is shutting down. kube-proxy then keeps its connections, and still uses it if
/// the traffic policy of a Service leaves no other.
fn conditions(withdrawn: Option<Cause>) -> Value {
    json!({
        "ready": withdrawn.is_none(),
        "serving": withdrawn != Some(Cause::Lost),
        "terminating": withdrawn == Some(Cause::Avoided),
    })
}
