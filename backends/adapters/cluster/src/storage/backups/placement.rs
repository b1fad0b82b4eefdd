//! Chooses the node for a restored volume.

use super::objects::{ClusterObjects, directory_of};
use super::{VolumeBackupClient, invalid};
use crate::api::is_cordoned;
use crate::storage::scheduler::{PlacementResponses, Scheduler};
use crate::storage::volumes::{self, claims_of};
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use quorate_hosts::JobRunner;
use quorate_model::call::ApiError;

impl<R: JobRunner> VolumeBackupClient<'_, R> {
    /// Chooses the volume's own node, the node with its pod's other volumes, or else a node on which its pod can run.
    pub(super) async fn choose_node(
        &self,
        objects: &ClusterObjects,
        claim: &str,
    ) -> Result<String, ApiError> {
        let pods = objects.pods_of(claim);
        let related =
            std::iter::once(claim.to_owned()).chain(pods.iter().flat_map(|it| claims_of(it)));
        let mut nodes = related.filter_map(|it| Some(directory_of(objects.volume_of(&it)?)?.0));
        if let Some(node) = nodes.find(|it| self.is_usable(objects, it)) {
            return Ok(node.to_owned());
        }
        let responses = self.request(PlacementResponses::read).await?;
        let candidates = match pods
            .first()
            .copied()
            .or_else(|| sibling_pod(objects, claim))
        {
            Some(pod) => nodes_for(objects, &responses, pod, pods.is_empty()),
            None => Ok(objects
                .nodes
                .iter()
                .filter(|it| accepts_any_pod(it))
                .collect()),
        };
        let advice = "choose a node with `quorate volume restore --node NAME`";
        let candidates = candidates.map_err(|why| invalid(format!("{why}; {advice}")))?;
        let names = candidates.into_iter().map(|it| it.name_any());
        let best = names
            .filter(|it| self.is_usable(objects, it))
            .min_by_key(|it| volume_counts(objects, claim, it));
        best.ok_or_else(|| invalid(format!("no Ready node accepts its pods; {advice}")))
    }
}

/// Returns another pod of the claim's StatefulSet as a substitute, because the claim's own pod is created only after
/// the pods with lower ordinals are Ready.
fn sibling_pod<'a>(objects: &'a ClusterObjects, claim: &str) -> Option<&'a Pod> {
    objects
        .pods
        .iter()
        .find(|pod| claims_of(pod).iter().any(|it| are_siblings(it, claim)))
}

fn are_siblings(one: &str, other: &str) -> bool {
    one.trim_end_matches(char::is_numeric) == other.trim_end_matches(char::is_numeric)
}

fn nodes_for<'a>(
    objects: &'a ClusterObjects,
    responses: &'a PlacementResponses,
    pod: &Pod,
    is_sibling: bool,
) -> Result<Vec<&'a Node>, String> {
    let mut pod = pod.clone();
    if is_sibling {
        // Rename the copy, or the scheduler would unbind the sibling first and count its resources as free.
        pod.metadata.name = Some(format!("{}-next", pod.name_any()));
    }
    pod.spec.get_or_insert_default().node_name = None;
    let claims = claims_of(&pod);
    let claims: Vec<_> = claims
        .iter()
        .filter_map(|it| Some(it.split_once('/')?.1.to_owned()))
        .collect();
    let scheduler = Scheduler::new(responses, &objects.nodes, &objects.pods, &objects.volumes);
    scheduler
        .map_err(|error| error.to_string())?
        .nodes_for(&pod, "", &claims, &[])
}

fn accepts_any_pod(node: &Node) -> bool {
    let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
    !is_cordoned(node) && taints.all(|it| it.effect == "PreferNoSchedule")
}

/// Counts a node's volumes: those of the claim's StatefulSet, and all. Pods are not counted, as they may be pending.
fn volume_counts(objects: &ClusterObjects, claim: &str, node: &str) -> (usize, usize) {
    let on_node = objects
        .volumes
        .iter()
        .filter(|it| directory_of(it).is_some_and(|it| it.0 == node));
    let claims: Vec<_> = on_node.filter_map(volumes::claim).collect();
    (
        claims.iter().filter(|it| are_siblings(it, claim)).count(),
        claims.len(),
    )
}
