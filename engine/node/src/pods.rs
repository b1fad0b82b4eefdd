//! Restarts and replaces the static pods of a control plane node, while other API servers serve.

use crate::api::{self, Condition, ObjectMetadata};
use crate::files::FileChange;
use crate::node::{NodeResult, NodeSession, last_error};
use crate::static_pod::{Component, RESTART_KEY, StaticPod};
use crate::step::{ApiRoute, ClusterObject, NodeStep};
use crate::{paths, proxy};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ErrorClass;
use quorate_model::random::hash_name;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// How long a pod with new settings may need to get ready, in seconds.
const TIMEOUT_S: u64 = 100;

/// After this time, the node restores the old pod by itself. The margin allows for the last readiness check, which may
/// take two request timeouts.
const FAILSAFE_DELAY: Span = Span::from_secs(TIMEOUT_S + 50);

/// The mirror pod in which the kubelet reports a static pod's status.
#[derive(Default, Deserialize)]
#[serde(default)]
struct MirrorPod {
    metadata: ObjectMetadata,
    status: MirrorStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct MirrorStatus {
    conditions: Vec<Condition>,
    container_statuses: Vec<MirrorContainer>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct MirrorContainer {
    state: MirrorState,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct MirrorState {
    running: Option<IgnoredAny>,
}

/// Returns the hash of `text` as a restart marker: an annotation whose change makes the kubelet restart a static pod.
pub(crate) fn marker_for(text: &str) -> String {
    format!("{:016x}", hash_name(text))
}

/// Whether a static pod is running with this marker, and is ready. The kubelet's first probe comes only after 10 to 20
/// s, so this function also probes the pod directly. It does so only once the new container runs, because the old
/// container would respond before that.
async fn is_ready(
    node: &mut NodeSession<'_>,
    component: Component,
    marker: &str,
) -> NodeResult<bool> {
    let name = format!("{}-{}", component.name(), node.name());
    let object = ClusterObject::new("pods", "kube-system", &name);
    let pod = api::get::<MirrorPod>(node, ApiRoute::Proxy, object).await?;
    let Some(pod) = pod
        .found()
        .filter(|it| it.metadata.annotation(RESTART_KEY) == marker)
    else {
        return Ok(false);
    };
    if Condition::ready(&pod.status.conditions).is_some_and(Condition::is_true) {
        return Ok(true);
    }
    let container = pod.status.container_statuses.first();
    let has_started = container.is_some_and(|it| it.state.running.is_some());
    Ok(has_started && !node.step(NodeStep::Probe(component)).await?.has_failed)
}

/// Whether the pod becomes ready with this marker before the deadline.
pub(crate) async fn is_ready_before(
    node: &mut NodeSession<'_>,
    component: Component,
    marker: &str,
    deadline: Time,
) -> NodeResult<bool> {
    while !is_ready(node, component, marker).await? {
        if !node.try_pause(deadline).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Writes a static pod with this marker, which makes the kubelet restart it unless the manifest is unchanged.
pub(crate) fn write(
    node: &mut NodeSession<'_>,
    component: Component,
    pod: StaticPod,
    marker: &str,
) {
    let pod = pod.with_restart_marker(Some(marker));
    if node.pod(component).ok().as_ref() != Some(&pod) {
        node.write(&component.path(), pod.to_string());
    }
}

/// Waits until a pod has restarted with a marker. `change` describes what is new, for the error message.
pub(crate) async fn await_restart(
    node: &mut NodeSession<'_>,
    component: Component,
    marker: &str,
    deadline: Time,
    change: &str,
) -> NodeResult {
    if is_ready_before(node, component, marker, deadline).await? {
        return Ok(());
    }
    let name = component.name();
    let why = format!("{name} does not become ready with {change}: see its container's log");
    node.fail(ErrorClass::Retryable, why)
}

/// Waits for the API server after restarts, and lets clients use it again.
pub(crate) async fn return_to_rotation(node: &mut NodeSession<'_>) -> NodeResult {
    api::await_api_server(node, 30, " after its restart").await?;
    proxy::await_own_server_in_use(node).await
}

/// Replaces a static pod if it differs. If the new pod does not become ready, the old one is restored.
pub(crate) async fn replace(
    node: &mut NodeSession<'_>,
    component: Component,
    new: StaticPod,
) -> NodeResult {
    let old = node.pod(component)?;
    if new.clone().with_restart_marker(old.restart_marker()) == old {
        return Ok(());
    }
    if component == Component::ApiServer {
        proxy::disable_own_server(node).await?;
    }
    let backup = component.path_in(paths::PODS_BACKUP);
    let failsafe = NodeStep::Failsafe {
        name: component.name(),
        after: FAILSAFE_DELAY,
        condition: backup.clone(),
        steps: vec![NodeStep::Change(rollback_changes(component).into())],
    };
    node.step(failsafe).await?;
    node.change(FileChange::Copy(component.path(), backup.clone()));
    // The hash includes the old marker, so that the pod of an earlier attempt is not mistaken for the new one.
    let marker = marker_for(
        &new.clone()
            .with_restart_marker(old.restart_marker())
            .to_string(),
    );
    write(node, component, new, &marker);
    let deadline = node.deadline(TIMEOUT_S);
    if is_ready_before(node, component, &marker, deadline).await? {
        node.remove(&backup);
        return node.send_changes().await;
    }
    let log = node.step(NodeStep::Log(Some(component))).await?.output;
    revert(node, component).await?;
    let why = format!(
        "{} does not start with the settings in spec.kubernetes, so its previous settings were \
         restored: {}",
        component.name(),
        last_error(&log, &["error", "invalid", "unknown", "unable", "panic"])
    );
    node.fail(ErrorClass::Invalid, why)
}

fn rollback_changes(component: Component) -> [FileChange; 2] {
    let backup = component.path_in(paths::PODS_BACKUP);
    [
        FileChange::Copy(backup.clone(), component.path()),
        FileChange::Remove(backup),
    ]
}

async fn revert(node: &mut NodeSession<'_>, component: Component) -> NodeResult {
    for change in rollback_changes(component) {
        node.change(change);
    }
    node.send_changes().await
}

/// Rolls back an interrupted replacement, so that an API server that does not start cannot prevent its own repair.
pub(crate) async fn revert_interrupted(node: &mut NodeSession<'_>) -> NodeResult {
    for component in Component::KUBERNETES {
        if !node.files().exists(&component.path_in(paths::PODS_BACKUP)) {
            continue;
        }
        if component == Component::ApiServer {
            proxy::disable_own_server(node).await?;
        }
        revert(node, component).await?;
        let old = node.pod(component)?;
        let (marker, deadline) = (old.restart_marker().unwrap_or_default(), node.deadline(120));
        await_restart(node, component, marker, deadline, "its old settings").await?;
    }
    Ok(())
}
