//! Restarts and replaces the static pods of a control plane, while other API servers answer.

use crate::api::{self, Condition, ObjectMetadata};
use crate::files::FileChange;
use crate::node::{NodeResult, NodeSession, last_error};
use crate::static_pod::{Component, MARK, StaticPod};
use crate::step::{ApiRoute, ClusterObject, NodeStep};
use crate::{paths, proxy};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ErrorClass;
use quorate_model::random::hash_name;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// How long a pod with new settings may need to get ready, in seconds.
const TIMEOUT_S: u64 = 100;

/// After this time the node brings the old pod back by itself. A last look may wait for two timeouts.
const FAILSAFE: Span = Span::from_secs(TIMEOUT_S + 50);

/// What the kubelet reports of a static pod.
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

/// A mark that differs for each text.
pub(crate) fn mark_of(text: &str) -> String {
    format!("{:016x}", hash_name(text))
}

/// Whether a static pod runs with this mark, and is ready. The kubelet's first probe comes only after 10 to 20 s, so
/// the pod is also asked directly. Before the new container runs, the old one would answer that.
async fn runs(node: &mut NodeSession<'_>, component: Component, mark: &str) -> NodeResult<bool> {
    let name = format!("{}-{}", component.name(), node.name());
    let object = ClusterObject::new("pods", "kube-system", &name);
    let pod = api::get::<MirrorPod>(node, ApiRoute::Proxy, object).await?;
    let Some(pod) = pod
        .found()
        .filter(|it| it.metadata.annotation(MARK) == mark)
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

/// Whether that is so before a deadline.
pub(crate) async fn runs_before(
    node: &mut NodeSession<'_>,
    component: Component,
    mark: &str,
    deadline: Time,
) -> NodeResult<bool> {
    while !runs(node, component, mark).await? {
        if !node.waits(deadline).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Lets the kubelet restart a static pod, unless it has this mark already.
pub(crate) fn write(node: &mut NodeSession<'_>, component: Component, pod: StaticPod, mark: &str) {
    let pod = pod.with_mark(Some(mark));
    if node.pod(component).ok().as_ref() != Some(&pod) {
        node.write(&component.path(), pod.to_string());
    }
}

/// Waits until a pod has restarted with a mark. `with` says what is new.
pub(crate) async fn await_restart(
    node: &mut NodeSession<'_>,
    component: Component,
    mark: &str,
    deadline: Time,
    with: &str,
) -> NodeResult {
    if runs_before(node, component, mark, deadline).await? {
        return Ok(());
    }
    let name = component.name();
    let why = format!("{name} does not become ready with {with}: see its container's log");
    node.fail(ErrorClass::Retryable, why)
}

/// Waits for the API server after restarts, and lets clients use it again.
pub(crate) async fn serve_again(node: &mut NodeSession<'_>) -> NodeResult {
    api::await_response(node, 30, " after its restart").await?;
    proxy::use_own_server(node).await
}

/// Replaces a static pod if it differs. If the new one does not get ready, the old one returns.
pub(crate) async fn replace(
    node: &mut NodeSession<'_>,
    component: Component,
    new: StaticPod,
) -> NodeResult {
    let old = node.pod(component)?;
    if new.clone().with_mark(old.mark()) == old {
        return Ok(());
    }
    if component == Component::ApiServer {
        proxy::set_aside(node).await?;
    }
    let kept = component.path_in(paths::PODS_BEFORE);
    let failsafe = NodeStep::Failsafe {
        name: component.name(),
        after: FAILSAFE,
        condition: kept.clone(),
        steps: vec![NodeStep::Change(reversion(component).into())],
    };
    node.step(failsafe).await?;
    node.change(FileChange::Copy(component.path(), kept.clone()));
    // With the old mark in it, so that the pod of an earlier attempt is not taken for the new one.
    let mark = mark_of(&new.clone().with_mark(old.mark()).to_string());
    write(node, component, new, &mark);
    let deadline = node.deadline(TIMEOUT_S);
    if runs_before(node, component, &mark, deadline).await? {
        node.remove(&kept);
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

fn reversion(component: Component) -> [FileChange; 2] {
    let kept = component.path_in(paths::PODS_BEFORE);
    [
        FileChange::Copy(kept.clone(), component.path()),
        FileChange::Remove(kept),
    ]
}

async fn revert(node: &mut NodeSession<'_>, component: Component) -> NodeResult {
    for change in reversion(component) {
        node.change(change);
    }
    node.send_changes().await
}

/// Takes an interrupted replacement back, so that an API server that does not start cannot prevent its repair.
pub(crate) async fn revert_interrupted(node: &mut NodeSession<'_>) -> NodeResult {
    for component in Component::KUBERNETES {
        if !node.files().exists(&component.path_in(paths::PODS_BEFORE)) {
            continue;
        }
        if component == Component::ApiServer {
            proxy::set_aside(node).await?;
        }
        revert(node, component).await?;
        let old = node.pod(component)?;
        let (mark, deadline) = (old.mark().unwrap_or_default(), node.deadline(120));
        await_restart(node, component, mark, deadline, "its old settings").await?;
    }
    Ok(())
}
