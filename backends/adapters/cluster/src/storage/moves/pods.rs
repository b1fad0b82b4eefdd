//! The pods of a volume group (volumes that move together): whether they may be stopped, and whether they run again.

use crate::api::{is_evictable, is_finished, is_ready, is_terminating};
use crate::storage::databases::pods::problem;
use crate::storage::requests::ApiRequests;
use crate::storage::volumes::{claims_of, controller, persistent_claims_of};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt as _;
use quorate_model::call::ApiError;
use serde_json::Value;
use std::collections::BTreeSet;

/// Returns the namespace of a group's claims, or `None` for a released volume.
pub(super) fn namespace(claims: &BTreeSet<String>) -> Option<&str> {
    claims.first()?.split('/').next()
}

/// Returns the pods that use one of these claims and have not finished.
pub(super) fn pods_using<'a>(pods: &'a [Pod], claims: &BTreeSet<String>) -> Vec<&'a Pod> {
    let namespace = namespace(claims);
    let pods = pods
        .iter()
        .filter(|it| it.metadata.namespace.as_deref() == namespace && !is_finished(it));
    pods.filter(|pod| claims_of(pod).iter().any(|it| claims.contains(it)))
        .collect()
}

pub(super) fn is_scheduled(pod: &Pod) -> bool {
    pod.spec.as_ref().is_some_and(|it| it.node_name.is_some())
}

/// Returns why a pod would not be recreated with these claims on another node.
pub(super) fn reason_not_to_evict(pod: &Pod, claims: &BTreeSet<String>) -> Option<String> {
    let why = match controller(pod) {
        _ if !persistent_claims_of(pod)
            .iter()
            .any(|it| claims.contains(it)) =>
        {
            "has it as an ephemeral volume, which is deleted with the pod"
        }
        None => "has no controller that would create it again, so delete it first",
        Some(owner) if owner.kind == "Job" => "belongs to a Job, which has to finish first",
        Some(_) if !is_evictable(pod) => {
            "is a DaemonSet pod or a static pod, which cannot leave its node"
        }
        Some(_) => return None,
    };
    Some(format!("the pod {} {why}", pod.name_any()))
}

/// Returns the pods with the same controller as `pod`, except `group_pods`.
fn siblings<'a>(pod: &Pod, group_pods: &[&Pod], all: &'a [Pod]) -> impl Iterator<Item = &'a Pod> {
    let owner = controller(pod);
    let is_own = |other: &Pod| {
        group_pods
            .iter()
            .any(|it| it.metadata.name == other.metadata.name)
    };
    all.iter().filter(move |it| {
        owner.is_some() && controller(it) == owner && !is_finished(it) && !is_own(it)
    })
}

/// Whether stopping `group_pods` would leave a workload without any pod.
pub(super) fn stops_workload(group_pods: &[&Pod], all: &[Pod]) -> bool {
    group_pods
        .iter()
        .any(|pod| siblings(pod, group_pods, all).next().is_none())
}

/// Returns a sibling pod that is not Ready. Without a PodDisruptionBudget, stopping a second pod could lose the quorum.
pub(super) fn unready_sibling<'a>(group_pods: &[&Pod], all: &'a [Pod]) -> Option<&'a Pod> {
    let serving = group_pods.iter().filter(|pod| is_ready(pod));
    let mut others = serving.flat_map(|pod| siblings(pod, group_pods, all));
    others.find(|it| !is_ready(it) || is_terminating(it))
}

/// Returns the spec of a ReplicaSet or StatefulSet: null for other kinds, and `None` if the object was deleted.
pub(super) async fn spec_of(
    requests: &ApiRequests,
    namespace: &str,
    owner: &OwnerReference,
) -> Result<Option<Value>, ApiError> {
    if owner.api_version != "apps/v1" {
        return Ok(Some(Value::Null));
    }
    let collection = format!(
        "/apis/apps/v1/namespaces/{namespace}/{}s",
        owner.kind.to_lowercase()
    );
    let object: Option<Value> = requests.find(&collection, &owner.name).await?;
    Ok(object.map(|mut it| it["spec"].take()))
}

/// Returns why the pods of these claims are not Ready. A deleted or scaled-down controller does not need a pod.
pub(super) async fn why_not_ready(
    requests: &ApiRequests,
    claims: &BTreeSet<String>,
    controllers: &[OwnerReference],
    all: &[Pod],
) -> Result<Option<String>, ApiError> {
    let group_pods = pods_using(all, claims);
    if let Some(pod) = group_pods
        .iter()
        .find(|it| !is_ready(it) || is_terminating(it))
    {
        return Ok(
            problem(pod).or_else(|| Some(format!("the pod {} is terminating", pod.name_any())))
        );
    }
    for owner in controllers {
        let is_owned = |pod: &Pod| {
            controller(pod).is_some_and(|it| (&it.kind, &it.name) == (&owner.kind, &owner.name))
                && !is_finished(pod)
        };
        if group_pods.iter().any(|pod| is_owned(pod)) {
            continue;
        }
        let count = all.iter().filter(|pod| is_owned(pod)).count() as u64;
        let spec = spec_of(requests, namespace(claims).unwrap_or_default(), owner).await?;
        if spec.is_some_and(|it| {
            it["replicas"]
                .as_u64()
                .is_none_or(|desired| desired > count)
        }) {
            return Ok(Some(format!(
                "the {} {} has not created its pod yet",
                owner.kind, owner.name
            )));
        }
    }
    Ok(None)
}
