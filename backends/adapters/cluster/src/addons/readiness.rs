//! Decides whether an object of an add-on is ready, and gives the reason if it is not.

use super::apply::REQUEST_TIMEOUT;
use crate::api::{Pages, ResourceClient, node_ready};
use k8s_openapi::api::core::v1::{Event, Node, Pod};
use kube::api::ListParams;
use kube::{Client, ResourceExt as _};
use quorate_kubernetes::ObjectId;
use quorate_model::call::ApiError;
use serde_json::{Value, json};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Ready,
    /// The object has no `Ready` condition. Many kinds never get one, so kstatus does not wait for it either.
    Unreported,
    Waiting(String),
    /// The object has failed permanently.
    Failed(String),
}

/// Whether objects of this kind are awaited. PersistentVolumeClaims are not: a claim may bind only once a pod uses it.
pub(super) fn is_awaited(id: &ObjectId) -> bool {
    match id.group() {
        "" | "apps" | "batch" => matches!(
            &*id.kind,
            "Deployment" | "StatefulSet" | "DaemonSet" | "Job" | "Pod"
        ),
        "apiextensions.k8s.io" | "apiregistration.k8s.io" => true,
        _ => is_custom(id),
    }
}

/// Whether an object is of a kind that Kubernetes itself does not define.
pub(super) fn is_custom(id: &ObjectId) -> bool {
    id.group().contains('.') && !id.group().ends_with(".k8s.io")
}

/// Returns the readiness of a live object. For a workload that is not ready, also inspects its pods.
pub(super) async fn readiness(
    client: &Client,
    id: &ObjectId,
    object: &Value,
) -> Result<Readiness, ApiError> {
    let (why, labels) = match (
        status_readiness(id, object),
        object["spec"]["selector"]["matchLabels"].as_object(),
    ) {
        (Readiness::Waiting(why), Some(labels)) if is_observed(object) => (why, labels),
        (other, _) => return Ok(other),
    };
    let labels: Vec<String> = labels
        .iter()
        .map(|(key, value)| format!("{key}={}", text(value)))
        .collect();
    let params = ListParams::default().labels(&labels.join(","));
    let path = format!("/api/v1/namespaces/{}/pods", id.namespace);
    let pods = Pages::new(client, &path, params)
        .all(|_: &mut Pod| ())
        .await?;
    let pods: Vec<Value> = pods.iter().map(|it| json!(it)).collect();
    if id.kind == "DaemonSet" {
        let mut nodes = Pages::nodes(client).await?;
        nodes.retain(|it| node_ready(it).is_none() || joined_after_metrics_server(object, it));
        let exempt: Vec<String> = nodes.iter().map(|it| it.name_any()).collect();
        if runs_on_other_nodes(object, &pods, &exempt) {
            return Ok(Readiness::Ready);
        }
    }
    Ok(Readiness::Waiting(
        match pods.iter().find_map(pending_reason) {
            Some(cause) => format!("{why} ({cause})"),
            None => why,
        },
    ))
}

/// Returns the result of a deleted Job from its events, which outlive it. `None` if the events do not show a result.
pub(super) async fn expired_result(
    client: &Client,
    id: &ObjectId,
) -> Result<Option<Readiness>, ApiError> {
    let fields = format!(
        "involvedObject.kind={},involvedObject.name={}",
        id.kind, id.name
    );
    let params = ListParams::default().fields(&fields);
    let events = ResourceClient::<Event>::namespaced(client, &id.namespace, REQUEST_TIMEOUT);
    Ok(result_from_events(&events.list(&params).await?))
}

fn result_from_events(events: &[Event]) -> Option<Readiness> {
    // Earlier Jobs may have had the same name.
    let newest = events
        .iter()
        .max_by_key(|it| it.metadata.creation_timestamp.as_ref())?;
    events
        .iter()
        .filter(|it| it.involved_object.uid == newest.involved_object.uid)
        .find_map(|it| match it.reason.as_deref()? {
            "Completed" => Some(Readiness::Ready),
            why @ ("BackoffLimitExceeded"
            | "DeadlineExceeded"
            | "PodFailurePolicy"
            | "FailedIndexes"
            | "MaxFailedIndexesExceeded") => Some(Readiness::Failed(format!("has failed ({why})"))),
            _ => None,
        })
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn condition<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object["status"]["conditions"]
        .as_array()?
        .iter()
        .find(|it| it["type"] == name)
}

fn has_condition(object: &Value, name: &str) -> bool {
    condition(object, name).is_some_and(|it| it["status"] == "True")
}

/// Whether the status describes the current spec.
fn is_observed(object: &Value) -> bool {
    let of_condition = || condition(object, "Ready")?["observedGeneration"].as_i64();
    match object["status"]["observedGeneration"]
        .as_i64()
        .or_else(of_condition)
    {
        None => object["apiVersion"] != "apps/v1",
        seen => seen >= object["metadata"]["generation"].as_i64(),
    }
}

/// The readiness that the status of an object shows, without looking at its pods.
pub(super) fn status_readiness(id: &ObjectId, object: &Value) -> Readiness {
    let reason = |name: &str| {
        let reason = condition(object, name).and_then(|it| it["reason"].as_str());
        reason.map(|it| format!(" ({it})")).unwrap_or_default()
    };
    let require = |name: &str| {
        if has_condition(object, name) {
            Readiness::Ready
        } else {
            Readiness::Waiting(format!("is not {}{}", name.to_lowercase(), reason(name)))
        }
    };
    let phase = text(&object["status"]["phase"]);
    match (id.group(), &*id.kind) {
        _ if object["metadata"]["deletionTimestamp"].is_string() => {
            Readiness::Waiting("is being deleted".to_owned())
        }
        _ if object["spec"]["suspend"] == true => Readiness::Ready,
        ("", "Pod") if phase == "Succeeded" => Readiness::Ready,
        ("", "Pod") if phase == "Failed" => Readiness::Failed("has failed".to_owned()),
        ("", "Pod") => require("Ready"),
        _ if !is_observed(object) => Readiness::Waiting("is waiting for its controller".to_owned()),
        ("apps", _) if has_condition(object, "ReplicaFailure") => {
            Readiness::Waiting(format!("cannot create pods{}", reason("ReplicaFailure")))
        }
        ("apps", kind) => rollout_state(kind, object),
        ("batch", "Job") if has_condition(object, "Failed") => {
            Readiness::Failed(format!("has failed{}", reason("Failed")))
        }
        ("batch", "Job") => require("Complete"),
        ("apiextensions.k8s.io", _) => require("Established"),
        ("apiregistration.k8s.io", _) => require("Available"),
        // Not `Failed`, whose remedy is to delete the object: this object may represent a database.
        _ if has_condition(object, "Stalled") => {
            Readiness::Waiting(format!("is stalled{}", reason("Stalled")))
        }
        _ if has_condition(object, "Reconciling") => {
            Readiness::Waiting(format!("is being reconciled{}", reason("Reconciling")))
        }
        _ if condition(object, "Ready").is_some() => require("Ready"),
        _ => Readiness::Unreported,
    }
}

fn rollout_state(kind: &str, object: &Value) -> Readiness {
    let count = |field: &str| object["status"][field].as_i64().unwrap_or(0);
    let replicas = object["spec"]["replicas"].as_i64().unwrap_or(1);
    let (desired, updated, ready) = match kind {
        "DaemonSet" => (
            count("desiredNumberScheduled"),
            count("updatedNumberScheduled"),
            count("numberAvailable"),
        ),
        "StatefulSet" => (replicas, count("updatedReplicas"), count("readyReplicas")),
        _ => (
            replicas,
            count("updatedReplicas"),
            count("availableReplicas"),
        ),
    };
    let strategy = &object["spec"]["updateStrategy"];
    let max_outdated = if strategy["type"] == "OnDelete" {
        desired
    } else {
        strategy["rollingUpdate"]["partition"].as_i64().unwrap_or(0)
    };
    if ready < desired {
        Readiness::Waiting(format!("has {ready} of {desired} pods ready"))
    } else if count("replicas").max(desired) - updated > max_outdated {
        Readiness::Waiting("still has pods of an earlier version".to_owned())
    } else {
        Readiness::Ready
    }
}

/// Whether a DaemonSet is a first installation of metrics-server and `node` joined after it. The other pods also serve
/// that node, so the installation does not wait for the node's pod, which becomes ready only after two scrapes.
fn joined_after_metrics_server(daemon_set: &Value, node: &Node) -> bool {
    let (metadata, joined) = (
        &daemon_set["metadata"],
        json!(node.metadata.creation_timestamp),
    );
    metadata["namespace"] == "kube-system"
        && metadata["name"] == "metrics-server"
        && metadata["generation"] == 1
        && metadata["creationTimestamp"]
            .as_str()
            .is_some_and(|created| created < text(&joined))
}

/// Whether a DaemonSet is ready except for its pods on the nodes in `exempt`.
fn runs_on_other_nodes(daemon_set: &Value, pods: &[Value], exempt: &[String]) -> bool {
    let generation =
        &daemon_set["metadata"]["annotations"]["deprecated.daemonset.template.generation"];
    let is_exempt = |pod: &&Value| exempt.iter().any(|it| pod["spec"]["nodeName"] == *it);
    let (exempt_pods, other_pods): (Vec<&Value>, Vec<&Value>) = pods.iter().partition(is_exempt);
    let is_current =
        |pod: &Value| pod["metadata"]["labels"]["pod-template-generation"] == *generation;
    !exempt_pods.is_empty()
        && !other_pods.is_empty()
        && Some(pods.len() as u64) >= daemon_set["status"]["desiredNumberScheduled"].as_u64()
        && other_pods
            .iter()
            .all(|pod| has_condition(pod, "Ready") && is_current(pod))
}

/// Returns the reason why a pod is not running.
fn pending_reason(pod: &Value) -> Option<String> {
    let lists = ["initContainerStatuses", "containerStatuses"].into_iter();
    let mut containers = lists
        .filter_map(|it| pod["status"][it].as_array())
        .flatten();
    let waiting = containers.find_map(|it| it["state"]["waiting"]["reason"].as_str());
    let why = waiting.or_else(|| condition(pod, "PodScheduled")?["message"].as_str())?;
    Some(format!("pod {}: {why}", text(&pod["metadata"]["name"])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_pods_and_old_statuses_do_not_make_an_object_ready() {
        let pods = |seen: i64, all: i64| json!({"observedGeneration": seen, "replicas": all, "updatedReplicas": 1, "availableReplicas": 1});
        let with =
            |name: &str, status: &str| json!({"conditions": [{"type": name, "status": status}]});
        for (version, kind, status, is_ready) in [
            ("apps/v1", "Deployment", pods(2, 1), true),
            ("apps/v1", "Deployment", pods(1, 1), false),
            ("apps/v1", "Deployment", pods(2, 2), false),
            ("apps/v1", "StatefulSet", pods(2, 1), false),
            ("apps/v1", "DaemonSet", json!({}), false),
            ("batch/v1", "Job", json!({}), false),
            ("batch/v1", "Job", with("Complete", "True"), true),
            (
                "apiregistration.k8s.io/v1",
                "APIService",
                with("Available", "False"),
                false,
            ),
            ("example.com/v1", "Database", with("Ready", "False"), false),
            (
                "example.com/v1",
                "Database",
                json!({"observedGeneration": -1}),
                false,
            ),
            ("example.com/v1", "Database", with("Ready", "True"), true),
            ("example.com/v1", "Route", json!({}), false),
        ] {
            let object = json!({"apiVersion": version, "kind": kind, "metadata": {"generation": 2}, "status": status});
            let id = ObjectId::of(&object, "default");
            assert!(is_awaited(&id));
            assert_eq!(
                status_readiness(&id, &object) == Readiness::Ready,
                is_ready,
                "{object}"
            );
        }
    }

    #[test]
    fn a_custom_resource_waits_for_the_conditions_of_kstatus() {
        for name in ["Stalled", "Reconciling"] {
            let object = json!({"apiVersion": "example.com/v1", "status": {"conditions": [{"type": name, "status": "True"}]}});
            let state = status_readiness(&ObjectId::of(&object, "default"), &object);
            assert!(matches!(state, Readiness::Waiting(_)), "{name}");
        }
    }

    #[test]
    fn only_a_new_metrics_server_does_not_wait_for_later_nodes() {
        let at = |second: u32| format!("2026-01-01T00:00:{second}Z");
        for (name, generation, joined, is_exempt) in [
            ("metrics-server", 1, 21, true),
            ("metrics-server", 1, 20, false),
            ("metrics-server", 2, 21, false),
            ("kube-router", 1, 21, false),
        ] {
            let set = json!({"metadata": {"namespace": "kube-system", "name": name, "generation": generation, "creationTimestamp": at(20)}});
            let node = json!({"metadata": {"creationTimestamp": at(joined)}});
            let node: Node = serde_json::from_value(node).unwrap();
            assert_eq!(joined_after_metrics_server(&set, &node), is_exempt, "{set}");
        }
    }

    #[test]
    fn a_daemon_set_waits_only_for_reachable_nodes() {
        let pod = |node: &str, ready: &str| json!({"spec": {"nodeName": node}, "status": {"conditions": [{"type": "Ready", "status": ready}]}});
        let (set, pods) = (
            json!({"status": {"desiredNumberScheduled": 2}}),
            [pod("a", "True"), pod("b", "False")],
        );
        assert!(runs_on_other_nodes(&set, &pods, &["b".to_owned()]));
        assert!(!runs_on_other_nodes(&set, &pods, &["a".to_owned()]));
    }
}
