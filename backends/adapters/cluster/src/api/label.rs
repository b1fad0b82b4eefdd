//! Sets labels, annotations and taints of a node.
//!
//! An annotation lists the entries that Quorate has set, so that it can remove obsolete ones and keep all others.

use super::identity::with_identity;
use super::node_state::{CONTROL_PLANE, DRAINED, MASTER, is_control_plane, is_drained};
use super::rebalance::rebalance_pods;
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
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

/// How many times a Node is read and patched. The kubelet also updates the Node, which can cause conflicts.
const ATTEMPTS: usize = 4;
/// The annotation with [`OwnedLabels`].
const OWNED_KEY: &str = "quorate.dev/labels";
/// The label with which kubeadm excludes control plane nodes from the load balancers of Services.
const EXCLUDE_FROM_LB: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// Labels that every kubelet sets. They are never removed, even if Quorate has also set them, because DaemonSets that
/// select them would lose their pods.
const KUBELET_LABELS: [&str; 2] = ["kubernetes.io/arch", "kubernetes.io/os"];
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
    /// Sets the labels, annotations and taints of a node, and removes a cordon set by Quorate. Then rebalances pods
    /// that the drain has concentrated in one location.
    ///
    /// # Errors
    /// `Busy`: the node does not exist yet, another program keeps changing it, or a new taint would evict a pod.
    pub(crate) async fn label(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        metadata: &NodeMetadata,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let nodes = ResourceClient::nodes(&client, REQUEST_TIMEOUT);
        let name = node_name(machine);
        let is_worker = self.has_role(machine, Role::Worker);
        let metadata = &Box::pin(self.storage_metadata(addresses, metadata)).await?;
        let tags = node_labels::tags(&self.manifest, metadata);
        for _ in 0..ATTEMPTS {
            let Some(node) = nodes.find(&name).await? else {
                let message = format!("there is no node {name} yet");
                return Err(ApiError::new(ErrorClass::Busy, message));
            };
            let mut patch = label_patch(&node, metadata, is_worker, tags.as_ref());
            if self.has_role(machine, Role::ControlPlane) {
                patch = as_control_plane(&node, patch);
            }
            let patch = with_identity(patch, &node, machine, self.declared_type(machine));
            let Some(patch) = patch else {
                return Ok(());
            };
            ensure_drained(&client, &node, metadata).await?;
            match nodes.merge(&name, &patch).await {
                Err(error) if error.class == ErrorClass::Busy => {}
                Err(error) => return Err(error),
                Ok(()) if is_worker && is_drained(&node) && accepts_any_pod(metadata) => {
                    let workloads = self.manifest.spec.workloads.iter();
                    let workloads: Vec<&str> = workloads.map(|it| it.name.as_str()).collect();
                    // Rebalancing is best effort: the node is complete without it.
                    let _ = rebalance_pods(&client, &workloads, &name).await;
                    return Ok(());
                }
                Ok(()) => return Ok(()),
            }
        }
        let message = format!("another program keeps changing the node {name}");
        Err(ApiError::new(ErrorClass::Busy, message))
    }
}

/// Whether a node accepts pods without tolerations.
fn accepts_any_pod(metadata: &NodeMetadata) -> bool {
    let mut taints = metadata.taints.iter();
    taints.all(|taint| taint.effect == TaintEffect::PreferNoSchedule)
}

/// Returns the patch for a node, or `None` if nothing has to change. `tags` is the annotation with Longhorn's tags.
fn label_patch(
    node: &Node,
    metadata: &NodeMetadata,
    is_worker: bool,
    tags: Option<&(String, String)>,
) -> Option<Value> {
    let meta = &node.metadata;
    let current_annotations = meta.annotations.clone().unwrap_or_default();
    let previous = current_annotations.get(OWNED_KEY);
    let previous: OwnedLabels = previous
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default();

    let mut desired = by_key(&metadata.labels);
    if is_worker {
        desired.insert(WORKER, "");
    }
    let current = meta.labels.clone().unwrap_or_default();
    let mut removable = previous.labels.clone();
    removable.retain(|key| !KUBELET_LABELS.contains(&key.as_str()));
    let labels = edits(&current, &desired, &removable);
    let desired_annotations = by_key(&metadata.annotations);
    let mut annotations = edits(
        &current_annotations,
        &desired_annotations,
        &previous.annotations,
    );
    // The storage system owns this annotation, so it takes precedence over the manifest.
    if let Some((key, value)) = tags {
        annotations.remove(key);
        if current_annotations.get(key) != Some(value) {
            annotations.insert(key.clone(), json!(value));
        }
    }

    let drained = is_drained(node);
    let live = taints_of(node);
    let mut taints = taints(&live, metadata, &previous);
    if drained {
        // Kubernetes would remove this taint soon, but until then no pod could be scheduled on the node.
        taints.retain(|taint| taint["key"] != UNSCHEDULABLE);
    }
    let owned = OwnedLabels {
        labels: desired.keys().map(|key| (*key).to_owned()).collect(),
        annotations: desired_annotations
            .keys()
            .map(|key| (*key).to_owned())
            .collect(),
        taints: metadata
            .taints
            .iter()
            .map(|t| (t.key.clone(), effect(t.effect).to_owned()))
            .collect(),
    };
    let same = labels.is_empty() && annotations.is_empty() && taints == live && owned == previous;
    if same && !drained {
        return None;
    }
    let owned = serde_json::to_string(&owned).expect("plain data");
    annotations.insert(OWNED_KEY.to_owned(), json!(owned));
    let mut patch = json!({
        "metadata": {
            "resourceVersion": meta.resource_version,
            "labels": labels,
            "annotations": annotations,
        },
    });
    if taints != live {
        patch["spec"]["taints"] = json!(taints);
    }
    if drained {
        patch["metadata"]["annotations"][DRAINED] = Value::Null;
        patch["spec"]["unschedulable"] = json!(false);
    }
    Some(patch)
}

/// Restores kubeadm's labels on a control plane node that its kubelet has registered again, as after a restore from a
/// snapshot without that node. A kubelet may not set these labels. Quorate does not own or remove them.
fn as_control_plane(node: &Node, patch: Option<Value>) -> Option<Value> {
    if is_control_plane(node) {
        return patch;
    }
    let mut patch = patch.unwrap_or_default();
    for key in [CONTROL_PLANE, EXCLUDE_FROM_LB] {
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

/// Returns the changes to labels or annotations. Removes the `owned` keys that are no longer desired.
fn edits(
    current: &BTreeMap<String, String>,
    desired: &BTreeMap<&str, &str>,
    owned: &[String],
) -> Map<String, Value> {
    let obsolete = owned
        .iter()
        .filter(|key| !desired.contains_key(key.as_str()));
    let obsolete = obsolete.filter(|key| current.contains_key(*key));
    let mut edits: Map<_, _> = obsolete.map(|key| (key.clone(), Value::Null)).collect();
    for (key, value) in desired {
        if current.get(*key).map(String::as_str) != Some(*value) {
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

/// Returns the new taints: first those set by others, including Kubernetes' taints for node conditions, then Quorate's
/// own.
fn taints(live: &[Value], metadata: &NodeMetadata, previous: &OwnedLabels) -> Vec<Value> {
    let matches =
        |taint: &Value, key: &str, effect: &str| taint["key"] == key && taint["effect"] == effect;
    let is_dedicated = metadata
        .taints
        .iter()
        .any(|taint| taint.key == CONTROL_PLANE);
    let has_taint = |key: &str| live.iter().any(|taint| taint["key"] == key);
    // kubeadm before 1.24 uses `master`, and its own pods tolerate only that.
    let uses_master = has_taint(MASTER) && !has_taint(CONTROL_PLANE);
    let foreign = |taint: &&Value| {
        let was_ours = previous
            .taints
            .iter()
            .any(|(key, effect)| matches(taint, key, effect));
        let is_kubeadm = taint["key"] == MASTER || taint["key"] == CONTROL_PLANE;
        let desired = metadata
            .taints
            .iter()
            .any(|t| matches(taint, &t.key, effect(t.effect)));
        !desired
            && if is_kubeadm {
                is_dedicated && taint["key"] == MASTER
            } else {
                !was_ours
            }
    };
    let mut taints: Vec<_> = live.iter().filter(foreign).cloned().collect();
    for taint in &metadata.taints {
        if taint.key == CONTROL_PLANE && uses_master {
            continue;
        }
        let current = live
            .iter()
            .find(|live| matches(live, &taint.key, effect(taint.effect)));
        let current =
            current.filter(|live| live["value"].as_str().unwrap_or_default() == taint.value);
        taints.push(current.cloned().unwrap_or_else(|| {
            let mut new_taint = json!({"key": taint.key, "effect": effect(taint.effect)});
            if !taint.value.is_empty() {
                new_taint["value"] = json!(taint.value);
            }
            new_taint
        }));
    }
    // The order has no meaning, so a different order is no change.
    let same = taints.len() == live.len() && taints.iter().all(|taint| live.contains(taint));
    if same { live.to_vec() } else { taints }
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
