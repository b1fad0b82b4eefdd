//! A witness deletes the stateless pods of nodes that are gone (lost for a long time). Kubernetes would wait five
//! minutes longer.

use crate::api;
use crate::situation::Situation;
use crate::system::{ErrorLog, StoredConfig};
use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod, Toleration, Volume};
use kube::ResourceExt as _;
use quorate_failover::{ObservedNode, PeerHealth, nodes_to_evict};
use serde_json::json;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;

const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";
const INTERVAL: Duration = Duration::from_secs(3);

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    situation: watch::Receiver<Situation>,
) -> Infallible {
    let (own_ip, mut errors) = (config.borrow().settings.address, ErrorLog::default());
    loop {
        tokio::time::sleep(INTERVAL).await;
        let (default_toleration_s, current_situation) =
            (config.borrow().duties.evicts, situation.borrow().clone());
        if let Some(toleration) = default_toleration_s
            && current_situation.has(|it| it == PeerHealth::Gone)
        {
            errors.check(
                "evict pods",
                round(own_ip, &current_situation, toleration).await,
            );
        }
    }
}

async fn round(own_ip: Ipv4Addr, situation: &Situation, toleration_s: u64) -> io::Result<()> {
    let client = api::connect(own_ip).await?;
    let nodes: Vec<Node> = api::list_cached(&client, "/api/v1/nodes").await?;
    let states: Vec<_> = nodes
        .iter()
        .filter_map(|it| node_state(it, situation))
        .collect();
    // A webhook may refuse one pod, which must not stop the other evictions.
    let mut result = Ok(());
    for node in nodes_to_evict(&states) {
        let mut pods = api::pods_on(&client, node).await?;
        pods.retain(|pod| is_stateless(pod, toleration_s));
        for pod in pods {
            result = evict(&client, &pod).await.and(result);
        }
    }
    result
}

/// Deletes a pod, unless it has changed since it was read.
pub(crate) async fn evict(client: &kube::Client, pod: &Pod) -> io::Result<()> {
    let (namespace, name) = (pod.namespace().unwrap_or_default(), pod.name_any());
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
    let options = json!({"preconditions": {"resourceVersion": pod.resource_version()}});
    if api::send(client, Method::DELETE, &path, &options).await? {
        eprintln!("{namespace}/{name} is evicted from a lost node");
    }
    Ok(())
}

pub(crate) fn node_state<'a>(
    node: &'a Node,
    situation: &Situation,
) -> Option<ObservedNode<&'a str>> {
    let (name, address) = api::mesh_node(node)?;
    let taints = || node.spec.iter().flat_map(|it| &it.taints).flatten();
    Some(ObservedNode {
        node: name,
        state: *situation.states.get(&address)?,
        is_unreachable: taints().any(|it| it.key == UNREACHABLE && it.effect == "NoSchedule"),
        takes_pods: taints().all(|it| it.effect == "PreferNoSchedule"),
    })
}

/// Whether a ReplicaSet will replace this pod, all its volumes are ephemeral, and its author has neither forbidden its
/// eviction nor specified how long it stays on a lost node.
pub(crate) fn is_stateless(pod: &Pod, default_toleration: u64) -> bool {
    let is_ephemeral = |it: &Volume| {
        it.config_map.is_some()
            || it.secret.is_some()
            || it.projected.is_some()
            || it.downward_api.is_some()
            || it.empty_dir.is_some()
            || it.image.is_some()
    };
    let is_default = |it: &Toleration| {
        it.key.as_deref() == Some(UNREACHABLE)
            && it.toleration_seconds == default_toleration.try_into().ok()
    };
    pod.metadata.deletion_timestamp.is_none()
        && pod
            .owner_references()
            .iter()
            .any(|it| it.kind == "ReplicaSet")
        && pod
            .annotations()
            .get(SAFE_TO_EVICT)
            .is_none_or(|it| it != "false")
        && pod.spec.as_ref().is_some_and(|spec| {
            spec.volumes.iter().flatten().all(is_ephemeral)
                && spec.tolerations.iter().flatten().any(is_default)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_pods_of_deployments_are_evicted() {
        for (path, value, expected) in [
            ("/spec/volumes/0", json!({"emptyDir": {}}), true),
            (
                "/spec/volumes/0",
                json!({"persistentVolumeClaim": {}}),
                false,
            ),
            ("/spec/volumes/0", json!({"hostPath": {}}), false),
            ("/spec/volumes/0", json!({"rbd": {}}), false),
            ("/spec/tolerations/0/tolerationSeconds", json!(900), false),
            ("/spec/tolerations/0", json!({"operator": "Exists"}), false),
            (
                "/metadata/ownerReferences/0/kind",
                json!("StatefulSet"),
                false,
            ),
            (
                "/metadata/annotations",
                json!({SAFE_TO_EVICT: "false"}),
                false,
            ),
        ] {
            let mut pod = json!({
                "metadata": {"ownerReferences": [{"kind": "ReplicaSet"}], "annotations": {}},
                "spec": {"volumes": [{"projected": {}}], "tolerations": [{"key": UNREACHABLE, "tolerationSeconds": 300}]},
            });
            *pod.pointer_mut(path).unwrap() = value;
            let typed = serde_json::from_value(pod.clone()).unwrap();
            assert_eq!(is_stateless(&typed, 300), expected, "{pod}");
        }
    }
}
