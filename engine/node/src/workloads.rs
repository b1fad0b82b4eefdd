//! Restarts the pods of all workloads, because a pod reads the certificate authorities that it trusts when it starts.

mod old_pods;

use crate::api::{self, ConfigMap};
use crate::node::{Finished, NodeResult, NodeSession, Turn};
use crate::pem;
use crate::step::{ApiRoute, ClusterObject, ClusterRequest, NodeStep};
use old_pods::{OldPods, WORKLOADS};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ErrorClass;
use serde_json::json;

/// The annotation of kubeadm's ConfigMap that says since when pods restart for a mark: `MARK-SECONDS`, and
/// `MARK-SECONDS-done` at the end.
const PROGRESS: &str = "quorate.dev/pods";

/// How long one call waits for pods, in seconds. The next one continues.
const TIMEOUT_S: u64 = 240;

/// Workloads restart as their own settings say. Those that cannot, and the pods of operators, are given up after this time.
const LONGEST: Span = Span::from_secs(900);

const POLL: Span = Span::from_secs(5);

/// Restarts them once for a new authority of Kubernetes, through a control plane. `mark` stands for that authority.
///
/// # Errors
/// `Busy`: pods still restart, or would not get the authority yet.
pub async fn restart_workloads(
    mut node: NodeSession<'_>,
    authority: &str,
    mark: &str,
) -> NodeResult<Finished> {
    node.begin_on_control_plane("restart all workloads", Turn::Shared)
        .await?;
    let deadline = node.deadline(TIMEOUT_S);
    let kept = api::kept_config(&mut node).await?;
    let progress = kept.metadata.annotation(PROGRESS).split_once('-');
    let progress = progress.filter(|(known, _)| *known == mark).map(|it| it.1);
    // Earlier releases have kept no time.
    if progress == Some("done") {
        return node.finish(()).await;
    }
    let finished = progress.and_then(|it| it.strip_suffix("-done"));
    let since = match finished.or(progress).and_then(|it| it.parse::<u32>().ok()) {
        Some(seconds) => u64::from(seconds),
        None => {
            await_published(&mut node, authority).await?;
            let seconds = node.now().since(Time::ZERO).as_secs();
            api::annotate_cluster(&mut node, PROGRESS, &format!("{mark}-{seconds}")).await?;
            seconds
        }
    };
    let end = Time::ZERO + Span::from_secs(since) + LONGEST;
    let old = loop {
        if finished.is_none() {
            restart_unmarked(&mut node, mark).await?;
        }
        let old = OldPods::of(
            &list(&mut node, ClusterRequest::ListPods).await?,
            mark,
            since,
        );
        let awaited = old
            .awaited()
            .filter(|_| finished.is_none() && node.now() <= end);
        match awaited {
            None => break old,
            Some(why) if node.now() >= deadline => return node.fail(ErrorClass::Busy, why),
            Some(_) => node.step(NodeStep::Pause(POLL)).await?,
        };
    };
    // Every call names them, because an earlier one may have ended before its notes were shown.
    for note in old.notes() {
        node.note(note);
    }
    if finished.is_none() {
        api::annotate_cluster(&mut node, PROGRESS, &format!("{mark}-{since}-done")).await?;
    }
    node.finish(()).await
}

/// Waits until the controller manager gives the authority to pods.
async fn await_published(node: &mut NodeSession<'_>, authority: &str) -> NodeResult {
    let (wanted, deadline) = (pem::certificates(authority), node.deadline(60));
    loop {
        let map = api::get::<ConfigMap>(node, ApiRoute::Local, api::system_map("kube-root-ca.crt"));
        let given = map
            .await?
            .found()
            .and_then(|mut it| it.data.remove("ca.crt"));
        let given = pem::certificates(&given.unwrap_or_default());
        if wanted.iter().all(|it| given.contains(it)) {
            return Ok(());
        }
        if !node.waits(deadline).await? {
            let why = "the cluster does not give the new certificate authorities to pods yet";
            return node.fail(ErrorClass::Busy, why);
        }
    }
}

async fn list(node: &mut NodeSession<'_>, request: ClusterRequest) -> NodeResult<String> {
    let list = NodeStep::Api(ApiRoute::Local, request);
    node.require(list, "read the cluster's workloads").await
}

/// Marks the pod templates of all workloads that lack the mark, which restarts their pods.
async fn restart_unmarked(node: &mut NodeSession<'_>, mark: &str) -> NodeResult {
    for line in list(node, ClusterRequest::ListWorkloads).await?.lines() {
        let (kind, namespace, name) = match line.split(' ').collect::<Vec<_>>()[..] {
            [kind, namespace, name, has] if WORKLOADS.contains(&kind) && has != mark => {
                (kind, namespace, name)
            }
            _ => continue,
        };
        let metadata = json!({"annotations": {"quorate.dev/authorities": mark}});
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
