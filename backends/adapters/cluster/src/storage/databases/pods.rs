//! Reads the status of a replica's pod: why it is not Ready, and whether it ever was.

use crate::api::{is_ready, is_terminating, node_of};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition};
use kube::ResourceExt as _;

/// The waiting reasons of a container that will start by itself.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// Whether a pod, which must not be Ready, is scheduled and has no failure.
pub(super) fn is_starting(pod: &Pod) -> bool {
    pod.status.is_some() && node_of(pod).is_some() && failure(pod).is_none()
}

/// Why a pod is not Ready, as a sentence. None if it is Ready, has completed, or is terminating.
pub(in crate::storage) fn problem(pod: &Pod) -> Option<String> {
    let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
    if is_ready(pod) || is_terminating(pod) || phase == Some("Succeeded") {
        return None;
    }
    let unscheduled = condition(pod, "PodScheduled").filter(|it| it.status == "False");
    let state = match (
        failure(pod),
        unscheduled.and_then(|it| it.message.as_deref()),
    ) {
        (Some(failure), _) => failure,
        (None, Some(message)) => {
            let cause = message.split(" preemption:").next().unwrap_or_default();
            format!("is unschedulable: {}", cause.trim_end_matches('.'))
        }
        (None, None) if phase == Some("Running") => {
            "is running, but has not passed its readiness probe".to_owned()
        }
        (None, None) => "has not started yet".to_owned(),
    };
    Some(format!("the pod {} {state}", pod.name_any()))
}

/// Whether a pod is or was Ready. The kubelet sets `Ready` to False when it starts a pod, so a later transition means
/// that the pod was Ready.
pub(super) fn has_been_ready(pod: &Pod) -> bool {
    let started = pod.status.as_ref().and_then(|it| it.start_time.as_ref());
    let changed = condition(pod, "Ready").and_then(|it| it.last_transition_time.as_ref());
    let times = started.zip(changed);
    is_ready(pod)
        || times.is_some_and(|(started, changed)| changed.0.as_second() > started.0.as_second() + 1)
}

fn condition<'a>(pod: &'a Pod, condition_type: &str) -> Option<&'a PodCondition> {
    let all = pod.status.as_ref()?.conditions.as_ref()?;
    all.iter().find(|it| it.type_ == condition_type)
}

fn failure(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let containers = [&status.init_container_statuses, &status.container_statuses];
    let mut containers = containers.into_iter().flatten().flatten();
    containers.find_map(container_failure).or_else(|| {
        let reason = status.reason.as_deref().unwrap_or("Error");
        (status.phase.as_deref() == Some("Failed")).then(|| format!("has failed ({reason})"))
    })
}

fn container_failure(container: &ContainerStatus) -> Option<String> {
    let (name, state) = (&container.name, container.state.as_ref()?);
    let waiting = state.waiting.as_ref().and_then(|it| it.reason.as_deref());
    if let Some(reason) = waiting.filter(|it| !STARTING.contains(it)) {
        return Some(format!("is in {reason} (container {name})"));
    }
    let terminated = state.terminated.as_ref().filter(|it| it.exit_code != 0)?;
    let (code, reason) = (
        terminated.exit_code,
        terminated.reason.as_deref().unwrap_or("Error"),
    );
    Some(format!(
        "has crashed (container {name}: {reason}, exit code {code})"
    ))
}
