//! An EndpointSlice, its record of the endpoints that witnesses have removed, and its topology hints.
//!
//! The record names only endpoints that Kubernetes considers ready. So any witness can tell from a slice alone what
//! Kubernetes' controller has written, and can restore it.

use super::policy::{EndpointCounts, Policy};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The key of the annotation with the record, and of a label. The record counts only together with the label, because
/// Kubernetes' controller removes the label whenever it writes the slice, but keeps annotations.
pub(super) const RECORD_KEY: &str = "quorate.dev/withdrawn";

/// The key of the annotation with the [`Policy`], and of the label without which the policy does not count.
pub(super) const HINTS_KEY: &str = "quorate.dev/topology-hints";

/// An EndpointSlice with only the fields that are needed, because a witness reads all slices of the cluster in each
/// round.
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
    pub(super) annotations: BTreeMap<String, String>,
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
    zone: String,
    hints: Option<IgnoredAny>,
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

/// The endpoints that were removed from a slice. Agents of different releases read it, so new fields need a default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Record {
    /// The cause of each removal, by pod UID.
    pub(super) pods: BTreeMap<String, Cause>,
    /// Whether this slice has no ready endpoint left, while another slice of the Service has one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) others_serve: bool,
}

/// Why an endpoint was removed: its node is lost, or is avoided because it is degraded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Cause {
    Lost,
    Avoided,
}

/// Counts the endpoints at each provider. Returns `None` if the provider of an endpoint is unknown.
pub(super) fn count_endpoints<'a>(
    policy: &Policy,
    endpoints: impl Iterator<Item = &'a Endpoint>,
) -> Option<EndpointCounts> {
    let mut counts = EndpointCounts::new();
    for endpoint in endpoints {
        let count = counts
            .entry(endpoint.provider(policy)?.to_owned())
            .or_default();
        *count = count.saturating_add(1);
    }
    Some(counts)
}

impl Endpoint {
    pub(super) fn provider<'a>(&self, policy: &'a Policy) -> Option<&'a str> {
        policy.provider_of(&self.node_name, &self.zone)
    }

    pub(super) fn gets_traffic(&self) -> bool {
        self.conditions.ready != Some(false)
    }

    /// Whether Kubernetes considers the endpoint ready, given the record of its slice.
    pub(super) fn is_ready(&self, record: &Record) -> bool {
        self.gets_traffic() || record.cause(self).is_some()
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

    /// Returns the port names, sorted.
    pub(super) fn port_names(&self) -> Vec<Option<&str>> {
        let ports = self.ports.iter().flatten();
        let mut names: Vec<_> = ports.map(|it| it.name.as_deref()).collect();
        names.sort_unstable();
        names
    }

    /// The value of the record's label: the slice's resource version when a witness last changed it.
    pub(super) fn stamp(&self) -> Option<&str> {
        self.metadata.labels.get(RECORD_KEY).map(String::as_str)
    }

    pub(super) fn record(&self) -> Record {
        let text = self.stamp().and(self.metadata.annotations.get(RECORD_KEY));
        let record = text.and_then(|it| serde_json::from_str(it).ok());
        record.unwrap_or_default()
    }

    pub(super) fn policy(&self) -> Option<Policy> {
        self.metadata.labels.get(HINTS_KEY)?;
        serde_json::from_str(self.metadata.annotations.get(HINTS_KEY)?).ok()
    }

    /// Whether the slice has hints that Kubernetes' controller has set.
    pub(super) fn has_native_hints(&self) -> bool {
        !self.metadata.labels.contains_key(HINTS_KEY)
            && self.endpoints().iter().any(|it| it.hints.is_some())
    }

    /// Returns the hints of each endpoint under a policy, once the endpoints in `desired` are removed.
    pub(super) fn hints(&self, desired: &Record, policy: Option<&Policy>) -> Vec<Option<Value>> {
        let (record, endpoints) = (self.record(), self.endpoints().iter());
        let serves = |it: &&Endpoint| it.is_ready(&record) && desired.cause(it).is_none();
        let by_provider = policy.and_then(|policy| {
            let slice_counts = || count_endpoints(policy, endpoints.clone().filter(serves));
            Some(policy.hints(&policy.counts.clone().or_else(slice_counts)?))
        });
        let hints = |it: &Endpoint| by_provider.as_ref()?.get(it.provider(policy?)?).cloned();
        endpoints
            .map(|it| hints(it).filter(|_| serves(&it)))
            .collect()
    }

    /// Returns the JSON patch operations after which exactly the endpoints in `desired` are removed, and the others
    /// have the policy's hints. `stamp` is the value of the record's label; without it, the label and the record are
    /// deleted.
    pub(super) fn operations(
        &self,
        desired: &Record,
        stamp: Option<&str>,
        policy: Option<&Policy>,
    ) -> Vec<Value> {
        let add = |path: &str, value: Value| json!({"op": "add", "path": path, "value": value});
        let with_keys = |map: &BTreeMap<String, String>, values: [Option<String>; 2]| {
            let mut map = map.clone();
            for (key, value) in [RECORD_KEY, HINTS_KEY].into_iter().zip(values) {
                map.remove(key);
                map.extend(value.map(|it| (key.to_owned(), it)));
            }
            json!(map)
        };
        let labels = [stamp.map(str::to_owned), policy.map(|_| "true".to_owned())];
        let annotations = [
            stamp.map(|_| serde_json::to_string(desired).expect("a record is plain data")),
            policy.map(|it| serde_json::to_string(it).expect("a policy is plain data")),
        ];
        let mut operations = vec![
            add("/metadata/labels", with_keys(&self.metadata.labels, labels)),
            add(
                "/metadata/annotations",
                with_keys(&self.metadata.annotations, annotations),
            ),
        ];
        if policy.is_some() || !self.has_native_hints() {
            for (index, hints) in self.hints(desired, policy).into_iter().enumerate() {
                let path = format!("/endpoints/{index}/hints");
                if let Some(hints) = hints {
                    operations.push(add(&path, hints));
                } else if self.endpoints()[index].hints.is_some() {
                    operations.push(json!({"op": "remove", "path": path}));
                }
            }
        }
        let record = self.record();
        for (index, endpoint) in self.endpoints().iter().enumerate() {
            let cause = desired.cause(endpoint);
            if cause != record.cause(endpoint) {
                operations.push(add(
                    &format!("/endpoints/{index}/conditions"),
                    conditions(cause),
                ));
            }
        }
        operations
    }
}

/// Returns the conditions of an endpoint. An avoided pod is shown as terminating but serving. kube-proxy then keeps its
/// connections, and still uses it if the traffic policy of a Service leaves no other pod.
fn conditions(removal: Option<Cause>) -> Value {
    json!({
        "ready": removal.is_none(),
        "serving": removal != Some(Cause::Lost),
        "terminating": removal == Some(Cause::Avoided),
    })
}
