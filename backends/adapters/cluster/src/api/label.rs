//! Sets labels, annotations and taints of a node.
//!
//! An annotation lists those that Quorate has set. So obsolete ones can be removed, and all others
//! stay.

use super::identity::with_identity;
use super::node_state::{CONTROL_PLANE, DRAINED, MASTER, is_control_plane, is_drained};
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use super::returns::spread_again;
use super::taints::ensure_drained;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::addons::node_labels;
use k8s_openapi::api::core::v1::Node;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::{Role, TaintEffect};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{NodeMetadata, ResourceId};
use quorate_model::scheduling::WORKER;
use quorate_node::node_name;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The kubelet changes its node, too. After a conflict the node is read again.
const ATTEMPTS: usize = 4;
/// The annotation with [`OwnedLabels`].
const OWNED: &str = "quorate.dev/labels";
/// With this label kubeadm keeps control planes out of Services' load balancers.
const NOT_BALANCED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// Labels that every kubelet sets. They stay even if Quorate has set them, too: without them, DaemonSets that
/// select them would lose their pods.
const OF_KUBELET: [&str; 2] = ["kubernetes.io/arch", "kubernetes.io/os"];
/// Kubernetes' taint of cordoned nodes.
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";

/// What Quorate has set on a node: keys of labels and annotations, and taints with their effects.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct OwnedLabels {
    labels: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    annotations: Vec<String>,
    taints: Vec<(String, String)>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Sets labels, annotations and taints of a node, and ends a cordon by Quorate. After that, pods
    /// that were drained into one place are spread again.
    ///
    /// # Errors
    /// `Busy`: the node does not exist yet, another program keeps changing it, or a new taint would evict a pod.
    pub(crate) async fn label(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        place: &NodeMetadata,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let nodes = ResourceClient::nodes(&client, REQUEST_TIMEOUT);
        let name = node_name(machine);
        let works = self.has_role(machine, Role::Worker);
        let place = &Box::pin(self.storage_place(addresses, place)).await?;
        let tags = node_labels::tags(&self.manifest, place);
        for _ in 0..ATTEMPTS {
            let Some(node) = nodes.find(&name).await? else {
                let message = format!("there is no node {name} yet");
                return Err(ApiError::new(ErrorClass::Busy, message));
            };
            let mut patch = label_patch(&node, place, works, tags.as_ref());
            if self.has_role(machine, Role::ControlPlane) {
                patch = as_control_plane(&node, patch);
            }
            let patch = with_identity(patch, &node, machine, self.declared_type(machine));
            let Some(patch) = patch else {
                return Ok(());
            };
            ensure_drained(&client, &node, place).await?;
            match nodes.merge(&name, &patch).await {
                Err(error) if error.class == ErrorClass::Busy => {}
                Err(error) => return Err(error),
                Ok(()) if works && is_drained(&node) && is_open(place) => {
                    let workloads = self.manifest.spec.workloads.iter();
                    let workloads: Vec<&str> = workloads.map(|it| it.name.as_str()).collect();
                    // The node is finished without this, too.
                    let _ = spread_again(&client, &workloads, &name).await;
                    return Ok(());
                }
                Ok(()) => return Ok(()),
            }
        }
        let message = format!("another program keeps changing the node {name}");
        Err(ApiError::new(ErrorClass::Busy, message))
    }
}

/// Whether a node takes pods without tolerations.
fn is_open(place: &NodeMetadata) -> bool {
    let mut taints = place.taints.iter();
    taints.all(|taint| taint.effect == TaintEffect::PreferNoSchedule)
}

/// The patch for a node; none if nothing has to change.
fn label_patch(
    node: &Node,
    place: &NodeMetadata,
    works: bool,
    tags: Option<&(String, String)>,
) -> Option<Value> {
    let meta = &node.metadata;
    let notes = meta.annotations.clone().unwrap_or_default();
    let before = notes.get(OWNED);
    let before: OwnedLabels = before
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default();

    let mut wanted = by_key(&place.labels);
    if works {
        wanted.insert(WORKER, "");
    }
    let there = meta.labels.clone().unwrap_or_default();
    let mut removable = before.labels.clone();
    removable.retain(|key| !OF_KUBELET.contains(&key.as_str()));
    let labels = edits(&there, &wanted, &removable);
    let noted = by_key(&place.annotations);
    let mut annotations = edits(&notes, &noted, &before.annotations);
    // The storage system owns this annotation, so it takes precedence over the manifest.
    if let Some((key, value)) = tags {
        annotations.remove(key);
        if notes.get(key) != Some(value) {
            annotations.insert(key.clone(), json!(value));
        }
    }

    let drained = is_drained(node);
    let now = taints_of(node);
    let mut taints = taints(&now, place, &before);
    if drained {
        // Kubernetes removes it soon. Until then no pod would return.
        taints.retain(|taint| taint["key"] != UNSCHEDULABLE);
    }
    let ours = OwnedLabels {
        labels: wanted.keys().map(|key| (*key).to_owned()).collect(),
        annotations: noted.keys().map(|key| (*key).to_owned()).collect(),
        taints: place
            .taints
            .iter()
            .map(|t| (t.key.clone(), effect(t.effect).to_owned()))
            .collect(),
    };
    let same = labels.is_empty() && annotations.is_empty() && taints == now && ours == before;
    if same && !drained {
        return None;
    }
    let ours = serde_json::to_string(&ours).expect("plain data");
    annotations.insert(OWNED.to_owned(), json!(ours));
    let mut patch = json!({
        "metadata": {
            "resourceVersion": meta.resource_version,
            "labels": labels,
            "annotations": annotations,
        },
    });
    if taints != now {
        patch["spec"]["taints"] = json!(taints);
    }
    if drained {
        patch["metadata"]["annotations"][DRAINED] = Value::Null;
        patch["spec"]["unschedulable"] = json!(false);
    }
    Some(patch)
}

/// Adds kubeadm's labels for a control plane that its kubelet has registered again, as after a restore from a
/// snapshot without it. A kubelet may not set them. Quorate does not own them, and never removes them.
fn as_control_plane(node: &Node, patch: Option<Value>) -> Option<Value> {
    if is_control_plane(node) {
        return patch;
    }
    let mut patch = patch.unwrap_or_default();
    for key in [CONTROL_PLANE, NOT_BALANCED] {
        patch["metadata"]["labels"][key] = json!("");
    }
    Some(patch)
}

fn by_key(pairs: &[(String, String)]) -> BTreeMap<&str, &str> {
    let pairs = pairs.iter();
    pairs
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .collect()
}

/// The changes of labels or annotations. Removes those that Quorate has set and does not want any
/// more.
fn edits(
    there: &BTreeMap<String, String>,
    wanted: &BTreeMap<&str, &str>,
    ours: &[String],
) -> Map<String, Value> {
    let left = ours.iter().filter(|key| !wanted.contains_key(key.as_str()));
    let left = left.filter(|key| there.contains_key(*key));
    let mut edits: Map<_, _> = left.map(|key| (key.clone(), Value::Null)).collect();
    for (key, value) in wanted {
        if there.get(*key).map(String::as_str) != Some(*value) {
            edits.insert((*key).to_owned(), json!(value));
        }
    }
    edits
}

/// The taints of a node with all their fields.
fn taints_of(node: &Node) -> Vec<Value> {
    let taints = node
        .spec
        .iter()
        .flat_map(|spec| spec.taints.iter().flatten());
    taints
        .map(|taint| serde_json::to_value(taint).expect("plain data"))
        .collect()
}

/// The new taints: first those of others, which include Kubernetes' own for node conditions, then
/// ours.
fn taints(now: &[Value], place: &NodeMetadata, before: &OwnedLabels) -> Vec<Value> {
    let is =
        |taint: &Value, key: &str, effect: &str| taint["key"] == key && taint["effect"] == effect;
    let wants_plane = place.taints.iter().any(|taint| taint.key == CONTROL_PLANE);
    let marked = |key: &str| now.iter().any(|taint| taint["key"] == key);
    // kubeadm before 1.24 uses `master`, and its own pods tolerate only that.
    let old = marked(MASTER) && !marked(CONTROL_PLANE);
    let foreign = |taint: &&Value| {
        let was_ours = before
            .taints
            .iter()
            .any(|(key, effect)| is(taint, key, effect));
        let kubeadm = taint["key"] == MASTER || taint["key"] == CONTROL_PLANE;
        let wanted = place
            .taints
            .iter()
            .any(|t| is(taint, &t.key, effect(t.effect)));
        !wanted
            && if kubeadm {
                wants_plane && taint["key"] == MASTER
            } else {
                !was_ours
            }
    };
    let mut taints: Vec<_> = now.iter().filter(foreign).cloned().collect();
    for taint in &place.taints {
        if taint.key == CONTROL_PLANE && old {
            continue;
        }
        let there = now
            .iter()
            .find(|now| is(now, &taint.key, effect(taint.effect)));
        let there = there.filter(|now| now["value"].as_str().unwrap_or_default() == taint.value);
        taints.push(there.cloned().unwrap_or_else(|| {
            let mut made = json!({"key": taint.key, "effect": effect(taint.effect)});
            if !taint.value.is_empty() {
                made["value"] = json!(taint.value);
            }
            made
        }));
    }
    // The order has no meaning, so a different order is no change.
    let same = taints.len() == now.len() && taints.iter().all(|taint| now.contains(taint));
    if same { now.to_vec() } else { taints }
}

fn effect(effect: TaintEffect) -> &'static str {
    match effect {
        TaintEffect::NoSchedule => "NoSchedule",
        TaintEffect::PreferNoSchedule => "PreferNoSchedule",
        TaintEffect::NoExecute => "NoExecute",
    }
}

#[cfg(test)]
mod tests;
