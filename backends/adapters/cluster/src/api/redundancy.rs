//! Finds the Deployments whose pods run at fewer providers than they could, as they do after an outage.

use super::node_state::is_schedulable;
use super::pod_state::{is_finished, is_terminating};
use super::pods::to_json;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use quorate_failover::has_lost_spread;
use quorate_kubernetes::{Objects, pod_from_json};
use quorate_model::scheduling::PROVIDER;
use quorate_placement::Cluster;
use std::collections::{BTreeMap, BTreeSet};

/// Returns each such Deployment with the providers that could run its pods and have none.
pub(super) fn lost_redundancy(nodes: &[Node], pods: &[Pod]) -> BTreeMap<String, BTreeSet<String>> {
    let providers: BTreeMap<_, _> = nodes
        .iter()
        .filter_map(|it| Some((it.metadata.name.as_ref()?, it.labels().get(PROVIDER)?)))
        .collect();
    let mut deployments = BTreeMap::<_, (&Pod, BTreeMap<&String, usize>)>::new();
    for pod in pods
        .iter()
        .filter(|it| !is_finished(it) && !is_terminating(it))
    {
        let node = pod.spec.as_ref().and_then(|it| it.node_name.as_ref());
        if let Some((name, provider)) =
            deployment_of(pod).zip(node.and_then(|it| providers.get(it)))
        {
            let (_, counts) = deployments.entry(name).or_insert((pod, BTreeMap::new()));
            *counts.entry(provider).or_default() += 1;
        }
    }
    let mut available = available_nodes(nodes);
    let mut lost = BTreeMap::new();
    for (name, (pod, counts)) in deployments {
        if counts.values().all(|it| *it < 2) || !should_spread(pod, counts.len()) {
            continue;
        }
        let mut usable = usable_providers(&mut available, pod).unwrap_or_default();
        if has_lost_spread(&counts, &Vec::from_iter(&usable)) {
            usable.retain(|it| !counts.contains_key(it));
            lost.insert(name, usable);
        }
    }
    lost
}

/// Returns a pod's Deployment as `namespace/name`: its ReplicaSet's name without the hash of the pod template.
fn deployment_of(pod: &Pod) -> Option<String> {
    let owner = pod
        .owner_references()
        .iter()
        .find(|it| it.kind == "ReplicaSet")?;
    let hash = pod.labels().get("pod-template-hash")?;
    let name = owner.name.strip_suffix(hash)?.strip_suffix('-')?;
    Some(format!("{}/{name}", pod.namespace()?))
}

/// Whether pods that run at `providers` providers are expected to spread. Without spread constraints, only if all are
/// at one provider. Pods that follow a volume, other pods or preferred nodes are colocated on purpose.
fn should_spread(pod: &Pod, providers: usize) -> bool {
    let Some(spec) = &pod.spec else { return false };
    let affinity = spec.affinity.clone().unwrap_or_default();
    let preferred = affinity
        .node_affinity
        .and_then(|it| it.preferred_during_scheduling_ignored_during_execution);
    let has_volume = spec
        .volumes
        .iter()
        .flatten()
        .any(|it| it.persistent_volume_claim.is_some());
    let has_affinity = preferred.is_some() || affinity.pod_affinity.is_some();
    !has_volume && (spec.topology_spread_constraints.is_some() || (providers == 1 && !has_affinity))
}

fn available_nodes(nodes: &[Node]) -> Cluster {
    let mut objects = Objects::default();
    for node in nodes.iter().filter(|it| is_schedulable(it)) {
        if let Err(error) = objects.read(&mut to_json(node).as_slice()) {
            tracing::warn!("the node {} cannot be read: {error}", node.name_any());
        }
    }
    let mut cluster = Cluster::default();
    for node in objects.nodes.into_values() {
        cluster.add_node(node.placement);
    }
    cluster
}

/// The providers with a node that the selectors and tolerations of the pod allow.
fn usable_providers(cluster: &mut Cluster, pod: &Pod) -> Option<BTreeSet<String>> {
    let parsed = pod_from_json(&to_json(pod))
        .inspect_err(|error| tracing::warn!("the pod {} cannot be read: {error}", pod.name_any()))
        .ok()?;
    let template = cluster.add_template(Objects::default().resolve(&parsed.spec).template);
    let eligible = cluster
        .nodes()
        .filter(|it| cluster.is_eligible(template, *it));
    Some(
        eligible
            .filter_map(|it| cluster.node(it).labels.get(PROVIDER).cloned())
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    /// The providers without a pod, if pods with this spec run at these providers. `at_c` is the spec of the node at c.
    fn missing(providers: &str, spec: &Value, at_c: &Value) -> String {
        let nodes = [("a", &json!({})), ("b", &json!({})), ("c", at_c)].map(|(name, spec)| {
            let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
            from_value(json!({"metadata": {"name": name, "labels": {PROVIDER: name}}, "spec": spec, "status": status})).unwrap()
        });
        let pod = |node: char| {
            let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "front-7f", "uid": "1"});
            let mut pod = json!({"spec": spec, "metadata": {"name": "front-7f-x", "namespace": "shop",
                "labels": {"pod-template-hash": "7f"}, "ownerReferences": [owner]}});
            pod["spec"]["nodeName"] = json!(node);
            from_value(pod).unwrap()
        };
        let mut lost = lost_redundancy(&nodes, &Vec::from_iter(providers.chars().map(pod)));
        lost.remove("shop/front").into_iter().flatten().collect()
    }

    #[test]
    fn redundancy_is_lost_only_where_pods_could_spread() {
        let plain = json!({});
        let spread = json!({"topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": PROVIDER, "whenUnsatisfiable": "ScheduleAnyway"}]});
        let pinned = json!({"nodeSelector": {PROVIDER: "a"}});
        let tainted = json!({"taints": [{"key": "gpu", "effect": "NoSchedule"}]});
        for (providers, spec, at_c, expected) in [
            ("aab", &spread, &plain, "c"),
            ("aa", &plain, &plain, "bc"),
            ("aabc", &spread, &plain, ""),
            ("ab", &spread, &plain, ""),
            ("aab", &plain, &plain, ""),
            ("aa", &pinned, &plain, ""),
            ("aab", &spread, &tainted, ""),
            ("aab", &spread, &json!({"unschedulable": true}), ""),
        ] {
            assert_eq!(
                missing(providers, spec, at_c),
                expected,
                "{providers} {spec} {at_c}"
            );
        }
    }
}
