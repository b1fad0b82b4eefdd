//! Finds NetworkPolicies that nothing enforces. The API server accepts them regardless.

use super::error::{unless_missing, with_timeout};
use super::pod_state::is_ready;
use crate::names;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use kube::api::ListParams;
use kube::core::Request;
use quorate_model::call::{ApiError, NodeView, UnenforcedPolicies};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// The timeout is short, because repairs wait for the observation and do not depend on NetworkPolicies.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The names of containers that enforce policies on their node.
const ENFORCERS: [&str; 4] = [
    "kube-router",
    "calico-node",
    "cilium-agent",
    "kube-network-policies",
];

/// Whether any namespace has a NetworkPolicy.
pub(super) async fn has_policies(client: &Client) -> Result<bool, ApiError> {
    let all = Request::new("/apis/networking.k8s.io/v1/networkpolicies");
    let first = all.list(&ListParams::default().limit(1));
    let first = first.expect("the request is constant");
    let list = with_timeout(REQUEST_TIMEOUT, false, client.request::<Value>(first)).await;
    Ok(unless_missing(list)?.is_some_and(|list| !list["items"][0].is_null()))
}

/// Returns the ready nodes that do not enforce policies. `None` if there is no policy, or no such node.
pub(super) fn unenforced(
    cluster: &str,
    nodes: &[NodeView],
    pods: &[Pod],
    has_policies: Result<bool, ApiError>,
) -> Option<UnenforcedPolicies> {
    if has_policies == Ok(false) {
        return None;
    }
    let enforcing: BTreeSet<_> = pods
        .iter()
        .filter(|pod| is_ready(pod))
        .filter_map(|pod| pod.spec.as_ref())
        .filter(|spec| {
            spec.containers
                .iter()
                .any(|it| ENFORCERS.contains(&it.name.as_str()))
        })
        .filter_map(|spec| names::machine_of_node(cluster, spec.node_name.as_deref()?))
        .collect();
    let unprotected = nodes
        .iter()
        .filter(|it| it.ready && !enforcing.contains(&it.machine));
    let machines: Vec<_> = unprotected.map(|it| it.machine.clone()).collect();
    let unknown = has_policies.err().map(|error| error.detail);
    (!machines.is_empty()).then_some(UnenforcedPolicies { machines, unknown })
}

#[cfg(test)]
mod tests {
    use crate::api::Scope;
    use crate::fake::serve_api;
    use quorate_fake_cluster::{call, control_plane, manifest};
    use quorate_manifest::manifest::Manifest;
    use quorate_model::call::Verb;
    use serde_json::json;

    #[tokio::test]
    async fn policy_is_unenforced_until_each_node_has_a_ready_enforcer() {
        let (api, access) = serve_api(Manifest::clone(&manifest())).await;
        let read_call = call(Verb::Read, &control_plane(1), &[control_plane(1)]);
        let observed = async || {
            let view = access
                .kubernetes(&read_call.addresses, Scope::WithData)
                .await;
            view.unwrap().unenforced_policies
        };
        api.store.lock().unwrap().groups.push("networking.k8s.io");
        api.node("shop-cp-1", "10.88.0.1", json!({}));
        assert_eq!(observed().await, None);

        api.store.lock().unwrap().unlistable.push("networkpolicies");
        assert!(observed().await.unwrap().unknown.is_some());
        api.store.lock().unwrap().unlistable.clear();

        let path = "/apis/networking.k8s.io/v1/namespaces/shop/networkpolicies/deny";
        api.put(
            path,
            json!({"metadata": {"name": "deny", "namespace": "shop"}}),
        );
        for (ready, open) in [("False", Some(1)), ("True", None)] {
            let pod = json!({
                "spec": {"containers": [{"name": "kube-router"}]},
                "status": {"conditions": [{"type": "Ready", "status": ready}]},
            });
            api.pod("router", "shop-cp-1", pod);
            assert_eq!(observed().await.map(|it| it.machines.len()), open);
        }
    }
}
