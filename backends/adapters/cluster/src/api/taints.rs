//! The NoExecute taints of nodes, and the pods that they evict.

use super::pages::pods_on;
use super::pod_state::{is_evictable, is_terminating};
use super::pods::to_json;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::{Client, ResourceExt as _};
use quorate_kubernetes::pod_from_json;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::NodeMetadata;
use quorate_model::scheduling::evicting_taints;
use quorate_placement::{Taint, TaintEffect};

/// The NoExecute taints of a node.
pub(super) fn evicting_taints_of(node: &Node) -> Vec<Taint> {
    let taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
    let evicting = taints.filter(|taint| taint.effect == "NoExecute");
    let evicting = evicting.map(|taint| Taint {
        key: taint.key.clone(),
        value: taint.value.clone().unwrap_or_default(),
        effect: TaintEffect::NoExecute,
    });
    evicting.collect()
}

/// Whether these taints evict a pod, immediately or after `tolerationSeconds`. A pod that cannot be read counts as
/// evicted.
pub(super) fn is_evicted_by(pod: &Pod, taints: &[Taint]) -> bool {
    let parsed = pod_from_json(&to_json(pod));
    parsed.map_or(true, |parsed| parsed.spec.template.is_evicted_by(taints))
}

/// Checks that the new NoExecute taints in `metadata` would evict no pod from the node. The plan has drained the node,
/// but a user may have uncordoned it since.
///
/// # Errors
/// `Busy`: the taints would evict a pod.
pub(super) async fn ensure_drained(
    client: &Client,
    node: &Node,
    metadata: &NodeMetadata,
) -> Result<(), ApiError> {
    let (old, mut new) = (evicting_taints_of(node), evicting_taints(&metadata.taints));
    new.retain(|taint| !old.contains(taint));
    if new.is_empty() {
        return Ok(());
    }
    let name = node.name_any();
    let pods = pods_on(client, &name).await?;
    let mut running = pods
        .iter()
        .filter(|pod| is_evictable(pod) && !is_terminating(pod));
    let Some(pod) = running.find(|pod| is_evicted_by(pod, &new)) else {
        return Ok(());
    };
    let (namespace, pod) = (pod.namespace().unwrap_or_default(), pod.name_any());
    let message = format!(
        "{name} cannot get the taint {} while the pod {namespace}/{pod} runs there: drain the \
         node first",
        new[0]
    );
    Err(ApiError::new(ErrorClass::Busy, message))
}

#[cfg(test)]
mod tests;
