//! Restarts the pods of all workloads, because a pod reads its trusted CAs only when it starts.

mod old_pods;

use crate::api::{self, ConfigMap};
use crate::node::{Finished, LockMode, NodeResult, NodeSession};
use crate::pem;
use crate::step::{ApiRoute, ClusterObject, ClusterRequest, NodeStep};
use old_pods::{OldPods, WORKLOADS};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ErrorClass;
use serde_json::json;

/// The annotation on kubeadm's ConfigMap that records when the restart started: `MARKER-SECONDS`, and
/// `MARKER-SECONDS-done` once it has finished. `MARKER` identifies the CA, and `SECONDS` is a Unix time.
const PROGRESS_KEY: &str = "quorate.dev/pods";

/// How long one call waits for pods, in seconds. The next call continues to wait.
const TIMEOUT_S: u64 = 240;

/// How long Quorate waits in total for pods to restart. Workloads follow their own update strategy, and the user has to
/// restart the pods of operators.
const MAX_WAIT: Span = Span::from_secs(900);

const POLL: Span = Span::from_secs(5);

/// Restarts all workloads once for a new Kubernetes CA, through a control plane node. `marker` identifies the CA.
///
/// # Errors
/// `Busy` if pods are still restarting, or would not receive the CA yet.
pub async fn restart_workloads(
    mut node: NodeSession<'_>,
    ca: &str,
    marker: &str,
) -> NodeResult<Finished> {
    node.start_on_control_plane("restart all workloads", LockMode::Shared)
        .await?;
    let deadline = node.deadline(TIMEOUT_S);
    let stored = api::stored_config(&mut node).await?;
    let progress = stored.metadata.annotation(PROGRESS_KEY).split_once('-');
    let progress = progress
        .filter(|(recorded, _)| *recorded == marker)
        .map(|it| it.1);
    // Earlier releases of Quorate recorded a finished restart as `MARKER-done`, without a time.
    if progress == Some("done") {
        return node.finish(()).await;
    }
    let finished_restart = progress.and_then(|it| it.strip_suffix("-done"));
    let started_at = match finished_restart
        .or(progress)
        .and_then(|it| it.parse::<u32>().ok())
    {
        Some(seconds) => u64::from(seconds),
        None => {
            await_ca_published(&mut node, ca).await?;
            let seconds = node.now().since(Time::ZERO).as_secs();
            api::annotate_cluster(&mut node, PROGRESS_KEY, &format!("{marker}-{seconds}")).await?;
            seconds
        }
    };
    let give_up_at = Time::ZERO + Span::from_secs(started_at) + MAX_WAIT;
    let old_pods = loop {
        if finished_restart.is_none() {
            restart_unmarked(&mut node, marker).await?;
        }
        let old_pods = OldPods::parse(
            &list(&mut node, ClusterRequest::ListPods).await?,
            marker,
            started_at,
        );
        let wait_reason = old_pods
            .wait_reason()
            .filter(|_| finished_restart.is_none() && node.now() <= give_up_at);
        match wait_reason {
            None => break old_pods,
            Some(why) if node.now() >= deadline => return node.fail(ErrorClass::Busy, why),
            Some(_) => node.step(NodeStep::Pause(POLL)).await?,
        };
    };
    // Every call reports these pods, because an earlier call may have exited before its notes were shown.
    for note in old_pods.notes() {
        node.note(note);
    }
    if finished_restart.is_none() {
        api::annotate_cluster(
            &mut node,
            PROGRESS_KEY,
            &format!("{marker}-{started_at}-done"),
        )
        .await?;
    }
    node.finish(()).await
}

/// Waits until the controller manager publishes the CA to pods.
async fn await_ca_published(node: &mut NodeSession<'_>, ca: &str) -> NodeResult {
    let (expected, deadline) = (pem::certificates(ca), node.deadline(60));
    loop {
        let map = api::get::<ConfigMap>(
            node,
            ApiRoute::Local,
            api::system_config_map("kube-root-ca.crt"),
        );
        let published = map
            .await?
            .found()
            .and_then(|mut it| it.data.remove("ca.crt"));
        let published = pem::certificates(&published.unwrap_or_default());
        if expected.iter().all(|it| published.contains(it)) {
            return Ok(());
        }
        if !node.try_pause(deadline).await? {
            let why = "the cluster does not give the new certificate authorities to pods yet";
            return node.fail(ErrorClass::Busy, why);
        }
    }
}

async fn list(node: &mut NodeSession<'_>, request: ClusterRequest) -> NodeResult<String> {
    let list = NodeStep::Api(ApiRoute::Local, request);
    node.require(list, "read the cluster's workloads").await
}

/// Adds the marker to each workload's pod template that does not have it, which restarts the pods.
async fn restart_unmarked(node: &mut NodeSession<'_>, marker: &str) -> NodeResult {
    for line in list(node, ClusterRequest::ListWorkloads).await?.lines() {
        let (kind, namespace, name) = match line.split(' ').collect::<Vec<_>>()[..] {
            [kind, namespace, name, current] if WORKLOADS.contains(&kind) && current != marker => {
                (kind, namespace, name)
            }
            _ => continue,
        };
        let metadata = json!({"annotations": {"quorate.dev/authorities": marker}});
        let change = json!({"spec": {"template": {"metadata": metadata}}});
        let request = ClusterRequest::Patch(ClusterObject::new(kind, namespace, name), change);
        let patched = node.step(NodeStep::Api(ApiRoute::Local, request)).await?;
        if patched.has_failed {
            node.note(format!(
                "cannot restart the pods of {kind} {namespace}/{name}"
            ));
        }
    }
    Ok(())
}
