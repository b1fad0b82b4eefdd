//! Drains a node, one round of evictions for each call. Evictions respect disruption budgets.

use super::addons;
use super::error::with_timeout;
use super::node_state::{DRAINED, is_cordoned, node_ready};
use super::pages::{Pages, pods_on};
use super::pod_state::{is_evictable, is_terminating};
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use super::taints::is_evicted_by;
use crate::ClusterAccess;
use futures_util::future::join_all;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use kube::api::{ListParams, PostParams};
use kube::core::Request;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::drained_for;
use quorate_node::node_name;
use quorate_placement::Taint;
use serde_json::{Value, json};

/// How many evictions run at the same time.
const PARALLEL_EVICTIONS: usize = 20;
/// The maximum number of PodDisruptionBudgets that an error message lists.
const MAX_LISTED_BUDGETS: usize = 3;

impl<R: JobRunner> ClusterAccess<R> {
    /// Cordons a node and evicts its pods, as far as disruption budgets allow. Returns `Busy` until all evicted pods
    /// have terminated. Static pods and DaemonSet pods stay, and data in an `emptyDir` is lost. Pods of cluster add-ons
    /// are evicted one at a time. A drain for new taints skips the pods that tolerate them.
    pub(crate) async fn drain(&self, call: &Call, machine: &ResourceId) -> CallResult {
        let client = self.api(&call.addresses).await?;
        let (name, taints) = (node_name(machine), drained_for(call));
        self.forget_route_on_error(drain(&client, &name, taints.as_deref()).await)
    }
}

/// Cordons a node and annotates it, so that Quorate later removes only its own cordons.
async fn cordon(nodes: &ResourceClient<Node>, name: &str) -> Result<(), ApiError> {
    let patch = json!({
        "metadata": {"annotations": {DRAINED: "true"}},
        "spec": {"unschedulable": true},
    });
    nodes.merge(name, &patch).await
}

async fn drain(client: &Client, name: &str, taints: Option<&[Taint]>) -> CallResult {
    let nodes = ResourceClient::nodes(client, REQUEST_TIMEOUT);
    let Some(node) = nodes.find(name).await? else {
        return Ok(Reply::Done);
    };
    if !is_cordoned(&node) {
        cordon(&nodes, name).await?;
    }
    let mut pods = pods_on(client, name).await?;
    pods.retain(|pod| taints.is_none_or(|taints| is_evicted_by(pod, taints)));
    // An unreachable node never confirms that a pod has terminated.
    let is_unreachable = node_ready(&node).is_none();
    let remaining = |pod: &&Pod| is_evictable(pod) && !(is_unreachable && is_terminating(pod));
    let remaining: Vec<_> = pods.iter().filter(remaining).collect();
    if remaining.is_empty() {
        return Ok(Reply::Done);
    }
    let version = eviction_version(client).await?;
    let to_evict = remaining.iter().copied().filter(|pod| !is_terminating(pod));
    let mut to_evict: Vec<&Pod> = to_evict.collect();
    if !is_unreachable && to_evict.iter().any(|pod| addons::controller(pod).is_some()) {
        let system = format!("metadata.namespace={}", addons::NAMESPACE);
        let system = Pages::pods(client, ListParams::default().fields(&system)).await?;
        to_evict = addons::one_per_addon(to_evict, &system);
    }
    let batch = to_evict.into_iter().take(PARALLEL_EVICTIONS);
    let responses = join_all(batch.map(|pod| evict(client, pod, &version, is_unreachable))).await;
    let mut errors: Vec<_> = responses.into_iter().filter_map(Result::err).collect();
    // An error that affects all evictions matters more than a budget that blocks one.
    if let Some(at) = errors
        .iter()
        .position(|error| error.class != ErrorClass::Busy)
    {
        return Err(errors.swap_remove(at));
    }
    let more = errors.len().saturating_sub(MAX_LISTED_BUDGETS);
    let budgets: Vec<_> = errors
        .into_iter()
        .take(MAX_LISTED_BUDGETS)
        .map(|error| error.detail)
        .collect();
    let message = match (budgets.is_empty(), more) {
        (true, _) => format!("{} pods are still on {name}", remaining.len()),
        (false, 0) => budgets.join("; "),
        (false, more) => format!("{}; and {more} more", budgets.join("; ")),
    };
    Err(ApiError::new(ErrorClass::Busy, message))
}

/// The API version of evictions that the server accepts: `policy/v1` since 1.22
/// (<https://kubernetes.io/docs/concepts/scheduling-eviction/api-eviction/>).
pub(super) async fn eviction_version(client: &Client) -> Result<String, ApiError> {
    let core = with_timeout(REQUEST_TIMEOUT, false, client.list_core_api_resources("v1")).await?;
    let mut resources = core.resources.into_iter();
    let eviction = resources.find(|resource| resource.name == "pods/eviction");
    let version = eviction.and_then(|resource| resource.version);
    Ok(format!(
        "policy/{}",
        version.unwrap_or_else(|| "v1beta1".to_owned())
    ))
}

pub(crate) async fn evict(
    client: &Client,
    pod: &Pod,
    version: &str,
    is_unreachable: bool,
) -> Result<(), ApiError> {
    let options = if is_unreachable {
        json!({"gracePeriodSeconds": 1})
    } else {
        json!({})
    };
    request_eviction(client, pod, version, options).await
}

/// Checks whether a pod could be evicted now, with a dry run.
pub(crate) async fn try_eviction(client: &Client, pod: &Pod) -> Result<(), ApiError> {
    request_eviction(client, pod, "policy/v1", json!({"dryRun": ["All"]})).await
}

async fn request_eviction(
    client: &Client,
    pod: &Pod,
    version: &str,
    mut options: Value,
) -> Result<(), ApiError> {
    let meta = &pod.metadata;
    let name = meta.name.as_deref().unwrap_or_default();
    let namespace = meta.namespace.as_deref().unwrap_or_default();
    // Evict only this pod, not a new one with the same name.
    options["preconditions"] = json!({"uid": meta.uid});
    let body = json!({
        "apiVersion": version, "kind": "Eviction",
        "metadata": {"name": name, "namespace": namespace},
        "deleteOptions": options,
    });
    let body = serde_json::to_vec(&body).expect("plain data");
    let pods = Request::new(format!("/api/v1/namespaces/{namespace}/pods"));
    let request = pods
        .create_subresource("eviction", name, &PostParams::default(), body)
        .map_err(|error| {
            ApiError::new(ErrorClass::Invalid, format!("{namespace}/{name}: {error}"))
        })?;
    let response = with_timeout(REQUEST_TIMEOUT, true, async {
        match client.request_text(request).await {
            Err(kube::Error::Api(status)) => Ok(Some(status)),
            Err(error) => Err(error),
            Ok(_) => Ok(None),
        }
    });
    let Some(status) = response.await? else {
        return Ok(());
    };
    let causes = status.details.iter().flat_map(|details| &details.causes);
    let mut budgets = causes.filter(|cause| cause.reason == "DisruptionBudget");
    match (status.code, budgets.next()) {
        (404, _) => Ok(()),
        (429, Some(cause)) => {
            let message = format!(
                "{namespace}/{name} cannot be evicted yet: {}",
                cause.message
            );
            Err(ApiError::new(ErrorClass::Busy, message))
        }
        (429, None) if status.message.contains("disruption budget") => {
            let message = format!(
                "{namespace}/{name} cannot be evicted yet: {}",
                status.message
            );
            Err(ApiError::new(ErrorClass::Busy, message))
        }
        (_, _) => Err(super::api_error(&kube::Error::Api(status), true)),
    }
}
