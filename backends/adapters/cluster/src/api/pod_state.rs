//! Reads the state and the resource requests of one pod.

use k8s_openapi::api::core::v1::{Container, Pod, PodSpec};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use quorate_kubernetes::{ContainerLifetime, peak_of_containers};
use quorate_rules::DrainedPod;

/// The kubelet's annotation of static pods (`pkg/kubelet/types`).
pub(super) const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";

/// Whether a drain evicts a pod: it has not finished, and is neither static nor part of a DaemonSet.
pub(crate) fn is_evictable(pod: &Pod) -> bool {
    let meta = &pod.metadata;
    let mirror = meta
        .annotations
        .as_ref()
        .is_some_and(|all| all.contains_key(MIRROR_ANNOTATION));
    let mut owners = meta.owner_references.iter().flatten();
    let daemon = owners.any(|owner| owner.kind == "DaemonSet" && owner.controller == Some(true));
    let drained = DrainedPod {
        is_daemon: daemon,
        is_static: mirror,
        is_finished: is_finished(pod),
    };
    drained.is_evicted()
}

pub(super) fn phase(pod: &Pod) -> &str {
    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    phase.unwrap_or_default()
}

pub(crate) fn is_finished(pod: &Pod) -> bool {
    matches!(phase(pod), "Succeeded" | "Failed")
}

/// Whether the scheduler found no node for a pod.
pub(super) fn is_unschedulable(pod: &Pod) -> bool {
    let conditions = pod
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten());
    let mut scheduled = conditions.filter(|condition| condition.type_ == "PodScheduled");
    phase(pod) == "Pending"
        && scheduled.any(|condition| {
            condition.status == "False" && condition.reason.as_deref() == Some("Unschedulable")
        })
}

/// The name of the node to which a pod is bound.
pub(crate) fn node_of(pod: &Pod) -> Option<&str> {
    pod.spec.as_ref()?.node_name.as_deref()
}

pub(crate) fn is_terminating(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_some()
}

pub(crate) fn is_ready(pod: &Pod) -> bool {
    let status = pod.status.iter();
    let mut conditions = status.flat_map(|it| it.conditions.iter().flatten());
    conditions.any(|it| it.type_ == "Ready" && it.status == "True")
}

/// Whether an init container keeps running beside the app containers.
pub(super) fn is_sidecar(init_container: &Container) -> bool {
    init_container.restart_policy.as_deref() == Some("Always")
}

/// A pod's effective request for one resource, including its overhead, in thousandths.
pub(super) fn pod_requests(spec: &PodSpec, resource: &str) -> u128 {
    let request_of = |container: &Container| {
        let resources = container.resources.as_ref();
        let requests = resources.and_then(|resources| resources.requests.as_ref());
        requests.and_then(|all| all.get(resource)).map_or(0, milli)
    };
    let init = spec.init_containers.iter().flatten();
    let init = init.map(|it| {
        if is_sidecar(it) {
            return (ContainerLifetime::Pod, request_of(it));
        }
        (ContainerLifetime::Init, request_of(it))
    });
    let main = spec
        .containers
        .iter()
        .map(|it| (ContainerLifetime::Pod, request_of(it)));
    let overhead = spec.overhead.as_ref().and_then(|all| all.get(resource));
    peak_of_containers(init.chain(main)) + overhead.map_or(0, milli)
}

/// A quantity in thousandths; 0 for an invalid one, which the API server does not accept.
pub(crate) fn milli(quantity: &Quantity) -> u128 {
    quorate_kubernetes::thousandths(quantity.0.trim()).unwrap_or(0)
}
