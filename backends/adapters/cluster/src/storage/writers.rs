//! Pods whose volumes can follow them to another node, and how they leave a machine that is off.
//!
//! Does not know whether it is off: the engine has asked its provider. The taint `out-of-service` would do the same,
//! but only once the node is NotReady, and it would also evict the storage's own pods from a machine that starts again.
//!
//! Fencing evicts the pods, asks the provider again, and only then detaches their volumes, so a machine that starts at
//! any point finds its pods deleted.

use super::places::Places;
use super::requests::ApiRequests;
use super::{local, volumes};
use crate::api::{is_evictable, is_terminating, node_ready, pods_on};
use k8s_openapi::api::core::v1::{Node, Pod};
use quorate_model::call::{ApiError, Verb, VolumeView};
use quorate_model::resource::ResourceId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const NODES: &str = "/api/v1/nodes";

/// Each such pod with its node and its claims. One of the `local` volumes keeps a pod where it is.
fn movable<'a>(
    pods: &'a [Pod],
    local: &'a [VolumeView],
) -> impl Iterator<Item = (&'a Pod, &'a str, Vec<String>)> {
    let local: BTreeSet<_> = local.iter().flat_map(|it| &it.claims).collect();
    // Nothing would make a pod without an owner again.
    let is_replaced = |pod: &&Pod| {
        is_evictable(pod)
            && pod
                .metadata
                .owner_references
                .iter()
                .flatten()
                .next()
                .is_some()
    };
    pods.iter().filter(is_replaced).filter_map(move |pod| {
        let (node, claims) = (
            pod.spec.as_ref()?.node_name.as_deref()?,
            volumes::claims_of(pod),
        );
        (!claims.is_empty() && !claims.iter().any(|it| local.contains(it)))
            .then_some((pod, node, claims))
    })
}

pub(super) fn by_machine(
    places: &Places,
    pods: &[Pod],
    local: &[VolumeView],
) -> BTreeMap<ResourceId, BTreeSet<String>> {
    let mut writers = BTreeMap::<_, BTreeSet<_>>::new();
    for (_, node, claims) in movable(pods, local) {
        if let Some(machine) = places.node(node).and(places.machine(node)) {
            writers.entry(machine).or_default().extend(claims);
        }
    }
    writers
}

/// Carries out [`Verb::Evict`] or [`Verb::Detach`].
pub(super) async fn change(
    requests: &ApiRequests,
    cluster: &str,
    verb: Verb,
    name: &str,
) -> Result<(), ApiError> {
    let (nodes, all) = tokio::try_join!(requests.list::<Node>(NODES, ""), volumes::list(requests))?;
    let places = Places::new(cluster, &nodes);
    let detaches = verb == Verb::Detach;
    let is_ready = places.node(name).and_then(node_ready) == Some(true);
    match (detaches, is_ready) {
        // Its kubelet is back, and ends the pods itself.
        (true, true) => return Ok(()),
        // Else the controller waits six minutes for this report. It detaches no volume whose pod is still there.
        (true, false) => {
            requests
                .report_node(name, json!({"volumesInUse": null}))
                .await?
        }
        // So no new pod goes there, until its kubelet takes that back. A cordon would outlast the boot, and keep
        // the storage from its copies.
        (false, true) => {
            let off = json!({"type": "Ready", "status": "Unknown", "reason": "QuorateMachineOff",
                             "message": "Its provider shows the machine as off."});
            requests
                .report_node(name, json!({"conditions": [off]}))
                .await?;
        }
        (false, false) => {}
    }
    let pods = pods_on(&requests.client, name).await?;
    let local = local::volumes(&places, &all, &pods);
    for (pod, node, _) in movable(&pods, &local) {
        if node == name && is_terminating(pod) == detaches {
            // A pod whose own grace period is 0 would vanish before the proof.
            let own = pod
                .spec
                .as_ref()
                .and_then(|it| it.termination_grace_period_seconds);
            let grace = own
                .and_then(|it| u32::try_from(it).ok())
                .unwrap_or(30)
                .max(1);
            requests
                .delete_pod(pod, if detaches { 0 } else { grace })
                .await?;
        }
    }
    Ok(())
}
