//! Spreads pods over providers again after a drain.
//!
//! The scheduler never moves running pods. While a provider's only worker is drained, all pods of a workload can end up
//! at one other provider, whose loss would then stop the workload.

use super::drain::{evict, eviction_version};
use super::pages::Pages;
use super::pod_state::{is_evictable, is_terminating, node_of};
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use kube::api::ListParams;
use quorate_model::call::ApiError;
use quorate_model::scheduling::{NAME, PROVIDER};
use std::collections::BTreeMap;

/// Evicts one pod of each workload that runs at a single provider, if its strict spread constraint and its disruption
/// budget allow that. The scheduler then puts the replacement at the provider of `node`, which accepts pods again.
pub(super) async fn rebalance_pods(
    client: &Client,
    workloads: &[&str],
    node: &str,
) -> Result<(), ApiError> {
    if workloads.is_empty() {
        return Ok(());
    }
    let params = ListParams::default().labels(&format!("{NAME} in ({})", workloads.join(",")));
    let pods = Pages::pods(client, params).await?;
    let nodes = Pages::nodes(client).await?;
    let version = eviction_version(client).await?;
    for pod in pods_to_move(&pods, &providers(&nodes), node) {
        // If its budget blocks the eviction, the pod stays where it is.
        let _ = evict(client, pod, &version, false).await;
    }
    Ok(())
}

/// The provider of each node, by its label.
fn providers(nodes: &[Node]) -> BTreeMap<&str, &str> {
    let labelled = nodes.iter().filter_map(|node| {
        let provider = node.metadata.labels.as_ref()?.get(PROVIDER)?;
        Some((node.metadata.name.as_deref()?, provider.as_str()))
    });
    labelled.collect()
}

/// Returns one pod of each workload whose pods are all at a single provider other than that of `node`, and exceed their
/// constraint's `maxSkew`.
fn pods_to_move<'a>(pods: &'a [Pod], providers: &BTreeMap<&str, &str>, node: &str) -> Vec<&'a Pod> {
    let mut workloads: BTreeMap<_, Vec<&Pod>> = BTreeMap::new();
    for pod in pods {
        let meta = &pod.metadata;
        let name = meta.labels.as_ref().and_then(|labels| labels.get(NAME));
        if name.is_some() && is_evictable(pod) && !is_terminating(pod) {
            let workload = (&meta.namespace, name);
            workloads.entry(workload).or_default().push(pod);
        }
    }
    let provider = |pod: &Pod| providers.get(node_of(pod)?).copied();
    let pick = |pods: Vec<&'a Pod>| {
        let first = *pods.first()?;
        let pods_provider = provider(first)?;
        let together = pods.iter().all(|pod| provider(pod) == Some(pods_provider));
        let elsewhere = providers
            .get(node)
            .is_some_and(|here| *here != pods_provider);
        (together && elsewhere && pods.len() > max_skew(first)?).then_some(first)
    };
    workloads.into_values().filter_map(pick).collect()
}

/// The `maxSkew` of a pod's strict spread constraint on providers, or `None` if it has no such constraint.
fn max_skew(pod: &Pod) -> Option<usize> {
    let rules = pod.spec.as_ref()?.topology_spread_constraints.as_ref()?;
    let mut strict = rules
        .iter()
        .filter(|rule| rule.when_unsatisfiable == "DoNotSchedule");
    let rule = strict.find(|rule| rule.topology_key == PROVIDER)?;
    usize::try_from(rule.max_skew).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Pods of `web`, one on each of these nodes. Their constraint allows two at one provider.
    fn web(nodes: &[&str], rule: &str) -> Vec<Pod> {
        let pod = |(number, node): (usize, &&str)| {
            let pod = json!({
                "metadata": {
                    "name": format!("web-{number}"), "namespace": "shop", "labels": {NAME: "web"},
                },
                "spec": {"containers": [], "nodeName": node, "topologySpreadConstraints": [
                    {"maxSkew": 2, "topologyKey": PROVIDER, "whenUnsatisfiable": rule},
                ]},
            });
            serde_json::from_value(pod).unwrap()
        };
        nodes.iter().enumerate().map(pod).collect()
    }

    fn moved(pods: &[Pod], node: &str) -> Vec<String> {
        let providers = BTreeMap::from([("a1", "a"), ("b1", "b"), ("b2", "b"), ("c1", "c")]);
        let crowded = pods_to_move(pods, &providers, node).into_iter();
        crowded
            .map(|pod| pod.metadata.name.clone().unwrap())
            .collect()
    }

    #[test]
    fn one_pod_leaves_a_provider_that_has_all() {
        let strict = |nodes: &[&str]| web(nodes, "DoNotSchedule");
        let all_at_b = strict(&["b1", "b1", "b2"]);
        assert_eq!(moved(&all_at_b, "a1"), ["web-0"]);
        assert!(moved(&all_at_b, "b1").is_empty(), "b has them already");
        assert!(moved(&strict(&["b1", "b2", "c1"]), "a1").is_empty());
        assert!(moved(&strict(&["b1", "b2"]), "a1").is_empty(), "allowed");
        assert!(moved(&web(&["b1"; 3], "ScheduleAnyway"), "a1").is_empty());
    }

    #[test]
    fn pods_stay_while_another_one_has_no_node() {
        let mut pods = web(&["b1", "b1", "b2", "b2"], "DoNotSchedule");
        pods[3].spec.as_mut().unwrap().node_name = None;
        assert!(moved(&pods, "a1").is_empty());
        // A terminating pod does not count.
        pods.truncate(3);
        let terminating = json!({"metadata": {"deletionTimestamp": "2026-11-22T15:44:00Z"}});
        let terminating: Pod = serde_json::from_value(terminating).unwrap();
        pods[0].metadata.deletion_timestamp = terminating.metadata.deletion_timestamp;
        assert!(moved(&pods, "a1").is_empty());
    }
}
