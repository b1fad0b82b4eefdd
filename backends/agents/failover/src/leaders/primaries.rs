//! Adds the successor of a lost CloudNativePG primary to the Service for writes as soon as it reports its promotion.
//!
//! Only the operator decides on a failover and chooses the successor. A witness acts only after the operator has
//! removed the former primary's role label, so the Service for writes never selects two pods. The witness labels the
//! successor, and then updates the EndpointSlice itself, because the controller manager's leader may be lost too.

use super::node_of;
use crate::api::{self, is_object_name};
use crate::situation::Situation;
use http::Method;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Client, ResourceExt as _};
use quorate_failover::PeerHealth;
use quorate_kubernetes::cloudnative_pg::{
    API, Primaries, SERVICE_LABEL, cluster_of, endpoint_patch, is_labelled_primary, primary_patch,
    slices_path,
};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A Cluster that has an instance on a node that is gone or avoided, and no pod that is labelled as the primary.
pub(super) struct DatabaseFailover {
    /// The API path of the Cluster.
    pub(super) cluster_path: String,
    /// The Cluster's instances on nodes that are not lost.
    pub(super) candidates: Vec<Pod>,
}

/// Groups the instances among these pods by the API path of their Cluster.
pub(super) fn by_cluster(pods: &[Pod]) -> BTreeMap<String, Vec<&Pod>> {
    let mut clusters = BTreeMap::<String, Vec<&Pod>>::new();
    for pod in pods {
        if let Some(name) = cluster_of(pod.labels()).filter(|it| is_object_name(it)) {
            let namespace = pod.namespace().unwrap_or_default();
            let path = format!("{API}/namespaces/{namespace}/clusters/{name}");
            clusters.entry(path).or_default().push(pod);
        }
    }
    clusters
}

/// Returns the failovers that are assigned to this witness.
pub(super) fn failovers(
    pods: &[Pod],
    addresses: &BTreeMap<String, Ipv4Addr>,
    situation: &Situation,
    own_ip: Ipv4Addr,
) -> Vec<DatabaseFailover> {
    let mut clusters = by_cluster(pods);
    let state =
        |pod: &Pod| situation.state_of(node_of(pod).and_then(|it| addresses.get(it)).copied());
    clusters.retain(|cluster_path, pods| {
        situation.is_assigned_to(own_ip, cluster_path)
            && pods.iter().any(|it| state(it) == PeerHealth::Gone)
            && !pods.iter().any(|it| is_labelled_primary(it.labels()))
    });
    let failover = |(cluster_path, pods): (String, Vec<&Pod>)| {
        let candidates = pods.into_iter().filter(|it| !state(it).is_lost());
        let candidates = candidates.cloned().collect();
        DatabaseFailover {
            cluster_path,
            candidates,
        }
    };
    clusters.into_iter().map(failover).collect()
}

impl DatabaseFailover {
    fn promoted(&self, primaries: &Primaries) -> Option<&Pod> {
        let mut candidates = self.candidates.iter();
        candidates.find(|it| primaries.is_promoted(&it.name_any()))
    }

    /// Labels the promoted successor as the primary, and returns whether there is one.
    pub(super) async fn label(&self, client: &Client) -> io::Result<bool> {
        #[derive(Deserialize)]
        struct Cluster {
            #[serde(default)]
            status: Primaries,
        }
        // Bypass the cache, which could be older than the pods.
        let Cluster { status } = api::get(client, &self.cluster_path).await?;
        let Some(pod) = self.promoted(&status) else {
            return Ok(false);
        };
        let (namespace, name) = (pod.namespace().unwrap_or_default(), pod.name_any());
        let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
        let patch = primary_patch(pod.metadata.resource_version.as_deref());
        if api::send(client, Method::PATCH, &path, &patch).await? {
            eprintln!("the promoted instance {namespace}/{name} is labeled as the primary");
            replace_endpoint(client, &status.write_service, pod).await?;
        }
        Ok(true)
    }
}

/// Makes `primary` the endpoint in the EndpointSlices of the Service for writes.
pub(super) async fn replace_endpoint(
    client: &Client,
    service: &str,
    primary: &Pod,
) -> io::Result<()> {
    if !is_object_name(service) {
        return Ok(());
    }
    let slices = slices_path(&primary.namespace().unwrap_or_default());
    let list_url = format!("{slices}?labelSelector={SERVICE_LABEL}%3D{service}");
    for slice in api::list::<EndpointSlice>(client, &list_url).await? {
        if let Some(patch) = endpoint_patch(&json!(slice), &json!(primary)) {
            let path = format!("{slices}/{}", slice.name_any());
            api::send(client, Method::PATCH, &path, &patch).await?;
        }
    }
    Ok(())
}

/// Returns when each failover has promoted a successor, or after the first attempt that finishes later than `budget`.
/// Must not be cancelled: a failover is no longer found once its pod has the label, so its slice would stay unchanged.
pub(super) async fn label_successors(
    client: &Client,
    mut failovers: Vec<DatabaseFailover>,
    budget: Duration,
) -> io::Result<()> {
    let deadline = Instant::now() + budget;
    while !failovers.is_empty() && Instant::now() < deadline {
        for failover in std::mem::take(&mut failovers) {
            if !failover.label(client).await? {
                failovers.push(failover);
            }
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use PeerHealth::{Gone, Lost, Responds};
    use serde_json::from_value;

    #[test]
    fn only_the_promoted_successor_of_an_unlabelled_primary_gets_the_label() {
        // The instance db-N runs on node N, and db-0 was the primary.
        for (state, role, current, target, expected) in [
            (Gone, "unhealthy", "db-1", "db-1", Some("db-1")),
            (Gone, "unhealthy", "db-0", "db-1", None),
            (Gone, "unhealthy", "db-1", "db-2", None),
            (Gone, "unhealthy", "db-0", "db-0", None),
            (Gone, "primary", "db-1", "db-1", None),
            (Lost, "unhealthy", "db-1", "db-1", None),
        ] {
            let (nodes, now) =
                super::super::taints::tests::nodes(&[state, Responds, Responds], &json!([]));
            let pod = |(n, role): (usize, &str)| {
                let labels = json!({"cnpg.io/cluster": "db", "cnpg.io/podRole": "instance", "cnpg.io/instanceRole": role});
                let metadata =
                    json!({"name": format!("db-{n}"), "namespace": "shop", "labels": labels});
                from_value(json!({"metadata": metadata, "spec": {"nodeName": format!("node-{n}")}}))
                    .unwrap()
            };
            let roles = [role, "replica", "replica"].into_iter().enumerate();
            let pods: Vec<Pod> = roles.map(pod).collect();
            let addresses = api::mesh_addresses(&nodes);
            let found = failovers(&pods, &addresses, &now, Ipv4Addr::LOCALHOST);
            let status = json!({"currentPrimary": current, "targetPrimary": target});
            let status = from_value(status).unwrap();
            let promoted = found.iter().find_map(|it| it.promoted(&status));
            assert_eq!(
                promoted.map(Pod::name_any).as_deref(),
                expected,
                "{state:?} {role} {status:?}"
            );
        }
    }

    #[tokio::test]
    async fn the_slice_follows_a_label_that_takes_longer_than_the_pause() {
        let time = Duration::from_millis(300);
        let (client, requests) = super::super::tests::api_server(move |request| {
            if request.contains("/pods/") {
                std::thread::sleep(time * 2);
            }
            let status =
                json!({"currentPrimary": "db-1", "targetPrimary": "db-1", "writeService": "db-rw"});
            let former = json!({"addresses": ["10.244.0.9"], "targetRef": {"uid": "old"}});
            let slice = json!({"metadata": {"name": "db-rw-1"}, "addressType": "IPv4", "endpoints": [former]});
            json!({"status": status, "items": [slice]})
        });
        let pod = json!({
            "metadata": {"name": "db-1", "namespace": "shop", "uid": "new"},
            "status": {"podIP": "10.244.1.5", "conditions": [{"type": "Ready", "status": "True"}]},
        });
        let failover = DatabaseFailover {
            cluster_path: "/db".to_owned(),
            candidates: vec![from_value(pod).unwrap()],
        };
        label_successors(&client, vec![failover], time)
            .await
            .unwrap();
        let last = requests.try_iter().last().unwrap();
        assert!(
            last.starts_with("PATCH ") && last.contains("/endpointslices/db-rw-1 "),
            "{last}"
        );
    }
}
