//! The facts about each node's pods that a witness needs before it votes: a pod to ping, and how many are ready.
//!
//! The pod to ping is the CoreDNS pod, which runs on every node from Kubernetes 1.35 on. The user's pods are not
//! pinged, because a new NetworkPolicy for one of them would look like a failure of its node.

use crate::api::{self, list, list_cached};
use crate::system::{ErrorLog, StoredConfig};
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use kube::Client;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const DNS_SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices\
    ?resourceVersion=0&labelSelector=kubernetes.io%2Fservice-name%3Dkube-dns";
const WORKLOAD_SLICES: &str = "/apis/discovery.k8s.io/v1/endpointslices?resourceVersion=0&fieldSelector=metadata.namespace!%3Dkube-system";

/// A deleted pod must be dropped from the pings within three seconds, before its missing replies lead to a vote.
const PAUSE: Duration = Duration::from_secs(1);

/// Nodes and workloads are listed once in this many rounds.
const ROUNDS_PER_NODE_LIST: u32 = 30;

/// The pod to ping and the number of ready pods, by the mesh address of each node.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NodePods {
    pub(crate) probes: BTreeMap<Ipv4Addr, Ipv4Addr>,
    pub(crate) ready: BTreeMap<Ipv4Addr, u32>,
}

type NodeAddresses = BTreeMap<String, Ipv4Addr>;

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    pods: watch::Sender<NodePods>,
) -> Infallible {
    let mut errors = ErrorLog::default();
    loop {
        let (own_ip, is_measuring) = {
            let settings = &config.borrow().settings;
            (settings.address, settings.measures())
        };
        let result = if is_measuring {
            errors.check("list the pods to ping", rounds(own_ip, &pods).await)
        } else {
            None
        };
        if result.is_none() {
            pods.send_modify(|it| it.probes.clear());
            sleep(PAUSE).await;
        }
    }
}

async fn rounds(own_ip: Ipv4Addr, pods: &watch::Sender<NodePods>) -> io::Result<()> {
    let client = api::connect(own_ip).await?;
    let nodes = api::mesh_addresses(&list_cached::<Node>(&client, "/api/v1/nodes").await?);
    let count_ready = async {
        let ready = ready_pods(&list(&client, WORKLOAD_SLICES).await?, &nodes);
        pods.send_modify(|it| it.ready = ready);
        Ok(())
    };
    tokio::try_join!(count_ready, follow_dns_pods(&client, &nodes, pods)).map(drop)
}

async fn follow_dns_pods(
    client: &Client,
    nodes: &NodeAddresses,
    pods: &watch::Sender<NodePods>,
) -> io::Result<()> {
    for _ in 0..ROUNDS_PER_NODE_LIST {
        let slices = timeout(PAUSE * 3, list(client, DNS_SLICES)).await??;
        pods.send_modify(|it| it.probes = serving_pods(&slices, nodes).into_iter().collect());
        sleep(PAUSE).await;
    }
    Ok(())
}

/// Returns the node address and pod address of each serving pod. A pod that a witness has removed from the endpoints
/// because its node is degraded is still serving, and so counts.
fn serving_pods(slices: &[EndpointSlice], nodes: &NodeAddresses) -> BTreeSet<(Ipv4Addr, Ipv4Addr)> {
    let addresses = |endpoint: &Endpoint| {
        let is_serving = endpoint.conditions.as_ref()?.serving != Some(false);
        let pod = endpoint.addresses.first()?.parse().ok()?;
        is_serving.then_some((*nodes.get(endpoint.node_name.as_ref()?)?, pod))
    };
    slices
        .iter()
        .flat_map(|it| &it.endpoints)
        .filter_map(addresses)
        .collect()
}

fn ready_pods(slices: &[EndpointSlice], nodes: &NodeAddresses) -> BTreeMap<Ipv4Addr, u32> {
    let mut counts = BTreeMap::new();
    for (node, _) in serving_pods(slices, nodes) {
        *counts.entry(node).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_serving_pod_counts_once_even_if_it_is_avoided() {
        let endpoint = |address: &str, ready: bool, serving: bool| json!({"addresses": [address], "nodeName": "a", "conditions": {"ready": ready, "serving": serving}});
        let slices: Vec<EndpointSlice> = serde_json::from_value(json!([
            {"endpoints": [endpoint("10.244.0.2", true, true), endpoint("10.244.0.3", false, false)]},
            {"endpoints": [endpoint("10.244.0.2", true, true), endpoint("10.244.0.4", false, true)]},
            {"endpoints": null},
        ]))
        .unwrap();
        let node = Ipv4Addr::new(10, 88, 0, 1);
        assert_eq!(
            ready_pods(&slices, &[("a".to_owned(), node)].into()),
            [(node, 2)].into()
        );
    }
}
