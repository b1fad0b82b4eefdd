//! Finds the pods whose volumes can follow them to another node, and removes them from a powered-off machine.
//!
//! Does not check that the machine is off: the engine has queried its provider. The `out-of-service` taint also removes
//! pods, but only once the node is NotReady, and would also evict the storage system's pods if the machine restarts.
//!
//! To fence a machine, the engine evicts its pods, queries the provider again, and only then detaches their volumes. A
//! machine that restarts at any point therefore finds its pods deleted.

use super::node_lookup::NodeLookup;
use super::requests::ApiRequests;
use super::{local, volumes};
use crate::api::{is_evictable, is_terminating, node_ready, pods_on};
use k8s_openapi::api::core::v1::{Node, Pod};
use quorate_model::call::{ApiError, Verb, VolumeView};
use quorate_model::resource::ResourceId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const NODES: &str = "/api/v1/nodes";

/// Returns each movable pod with its node and its claims. A pod that uses one of the `local` volumes cannot move.
fn movable_pods<'a>(
    pods: &'a [Pod],
    local: &'a [VolumeView],
) -> impl Iterator<Item = (&'a Pod, &'a str, Vec<String>)> {
    let local: BTreeSet<_> = local.iter().flat_map(|it| &it.claims).collect();
    // Nothing would recreate a pod that has no owner.
    let is_recreated = |pod: &&Pod| {
        is_evictable(pod)
            && pod
                .metadata
                .owner_references
                .iter()
                .flatten()
                .next()
                .is_some()
    };
    pods.iter().filter(is_recreated).filter_map(move |pod| {
        let (node, claims) = (
            pod.spec.as_ref()?.node_name.as_deref()?,
            volumes::claims_of(pod),
        );
        (!claims.is_empty() && !claims.iter().any(|it| local.contains(it)))
            .then_some((pod, node, claims))
    })
}

pub(super) fn claims_by_machine(
    lookup: &NodeLookup,
    pods: &[Pod],
    local: &[VolumeView],
) -> BTreeMap<ResourceId, BTreeSet<String>> {
    let mut writers = BTreeMap::<_, BTreeSet<_>>::new();
    for (_, node, claims) in movable_pods(pods, local) {
        if let Some(machine) = lookup.node(node).and(lookup.machine(node)) {
            writers.entry(machine).or_default().extend(claims);
        }
    }
    writers
}

/// Executes [`Verb::Evict`] or [`Verb::Detach`].
pub(super) async fn change(
    requests: &ApiRequests,
    cluster: &str,
    verb: Verb,
    target: &str,
) -> Result<(), ApiError> {
    let (nodes, all_volumes) =
        tokio::try_join!(requests.list::<Node>(NODES, ""), volumes::list(requests))?;
    let lookup = NodeLookup::new(cluster, &nodes);
    let detaches = verb == Verb::Detach;
    let is_ready = lookup.node(target).and_then(node_ready) == Some(true);
    match (detaches, is_ready) {
        // The kubelet is back and terminates the pods itself.
        (true, true) => return Ok(()),
        // Clear `volumesInUse`, or the attach/detach controller waits six minutes. The controller does not detach a
        // volume whose pod still exists.
        (true, false) => {
            requests
                .patch_node_status(target, json!({"volumesInUse": null}))
                .await?
        }
        // A NotReady status keeps new pods off the node until its kubelet reports again. A cordon would outlast the
        // reboot, and keep the storage system from using its volume replicas on the node.
        (false, true) => {
            let off = json!({"type": "Ready", "status": "Unknown", "reason": "QuorateMachineOff",
                             "message": "Its provider shows the machine as off."});
            requests
                .patch_node_status(target, json!({"conditions": [off]}))
                .await?;
        }
        (false, false) => {}
    }
    let pods = pods_on(&requests.client, target).await?;
    let local = local::volumes(&lookup, &all_volumes, &pods);
    for (pod, node, _) in movable_pods(&pods, &local) {
        if node == target && is_terminating(pod) == detaches {
            // A pod with a grace period of 0 would vanish before the provider confirms that the machine is off.
            let pod_grace = pod
                .spec
                .as_ref()
                .and_then(|it| it.termination_grace_period_seconds);
            let grace = pod_grace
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
