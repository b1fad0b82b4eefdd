//! A witness lets databases and controllers fail over sooner than Kubernetes would.
//!
//! If pods opt in with a label, the witness marks them as not ready once their node is *gone* (lost for a long time),
//! even if a Service has no other pod. When such a pod's Lease has expired, it releases the Lease, so that a successor
//! does not wait for it again. With `failover.pods` it does the same for a stateless controller, and evicts its pod.
//! When CloudNativePG has promoted a successor, it adds the successor to the Service for writes.

mod leases;
mod primaries;
pub(crate) mod switchovers;
mod taints;

use crate::api::{self, list_cached};
use crate::endpoints::webhook;
use crate::evictions::{self, is_stateless};
use crate::exchange::RemovedPods;
use crate::readiness::{is_ready, not_ready_patch};
use crate::situation::{Situation, WorkShare};
use crate::system::{ErrorLog, StoredConfig};
use crate::writes::Writer;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::{Client, ResourceExt as _};
use leases::LeaseWatch;
use quorate_failover::{ObservedNode, PeerHealth, nodes_to_evict};
use quorate_model::call::FAST_FAILOVER;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
pub(crate) use taints::UNDO_MARKER;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// The pause between rounds, until Kubernetes has also noticed the last loss.
const PAUSE: Duration = Duration::from_secs(1);
/// The pause between rounds after [`KUBERNETES_DETECTION_TIME`] has passed.
const LATE_PAUSE: Duration = Duration::from_secs(10);
const KUBERNETES_DETECTION_TIME: Duration = Duration::from_secs(90);

/// How long a round may start new writes to pods.
const PODS_BUDGET: Duration = Duration::from_secs(2);

struct Witness {
    own_ip: Ipv4Addr,
    removed_pods: watch::Sender<RemovedPods>,
    /// The client of the last round, if that round succeeded.
    client: Option<Client>,
    writer: Writer,
    work_share: WorkShare,
    leases: LeaseWatch,
    /// The failovers that the last round found.
    failovers: Vec<primaries::DatabaseFailover>,
}

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    mut situation: watch::Receiver<Situation>,
    removed_pods: watch::Sender<RemovedPods>,
) -> Infallible {
    let mut witness = Witness::new(config.borrow().settings.address, removed_pods);
    let lost_machines = |now: &Situation| {
        let lost = now.states.iter().filter(|(_, state)| state.is_lost());
        lost.map(|(machine, state)| (*machine, *state))
            .collect::<Vec<_>>()
    };
    let (mut errors, mut last_change) = (ErrorLog::default(), Instant::now());
    let mut label_errors = ErrorLog::default();
    loop {
        let (toleration_s, last_lost) = (
            config.borrow().duties.evicts,
            lost_machines(&situation.borrow()),
        );
        let started = Instant::now();
        errors.check(
            "fail over from lost pods",
            witness.round(&situation, toleration_s).await,
        );
        // A slow API server gets fewer requests.
        sleep(started.elapsed().saturating_sub(PAUSE)).await;
        let is_recent = last_change.elapsed() < KUBERNETES_DETECTION_TIME;
        let change = situation.wait_for(|now| lost_machines(now) != last_lost);
        let pause = if is_recent { PAUSE } else { LATE_PAUSE };
        let change = async { timeout(pause, change).await.is_ok() };
        let (has_changed, label_result) = tokio::join!(change, witness.label_primaries());
        label_errors.check("label a promoted primary", label_result);
        if has_changed {
            last_change = Instant::now();
        }
    }
}

/// Removes the taints of lost nodes.
pub(crate) async fn undo(own_ip: Ipv4Addr) -> io::Result<()> {
    if !UNDO_MARKER.exists() {
        return Ok(());
    }
    let client = api::connect(own_ip).await?;
    let nodes = list_cached(&client, "/api/v1/nodes").await?;
    taints::remove(&client, &nodes, &Situation::default()).await
}

impl Witness {
    fn new(own_ip: Ipv4Addr, removed_pods: watch::Sender<RemovedPods>) -> Self {
        Self {
            own_ip,
            removed_pods,
            client: None,
            writer: Writer::default(),
            work_share: WorkShare::default(),
            leases: LeaseWatch::default(),
            failovers: Vec::new(),
        }
    }

    /// `toleration_s` is the pods' default toleration of an unreachable node, or `None` if no pods may be evicted.
    async fn round(
        &mut self,
        situation: &watch::Receiver<Situation>,
        toleration_s: Option<u64>,
    ) -> io::Result<()> {
        let client = self.client.take();
        if !situation.borrow().has(PeerHealth::is_lost) {
            self.removed_pods.send_replace(RemovedPods::new());
            self.leases = LeaseWatch::default();
            if !UNDO_MARKER.exists() {
                return Ok(());
            }
        }
        let client = match client {
            Some(client) => client,
            None => api::connect(self.own_ip).await?,
        };
        let (nodes, pods, leases) = tokio::try_join!(
            list_cached::<Node>(&client, "/api/v1/nodes"),
            labelled_pods(&client),
            api::list::<Lease>(&client, leases::LIST_URL),
        )?;
        self.leases.observe(leases);
        let (current_situation, addresses) =
            (situation.borrow().clone(), api::mesh_addresses(&nodes));
        let mark_result = self
            .mark_pods(&client, &pods, &addresses, &current_situation)
            .await;
        self.failovers = primaries::failovers(&pods, &addresses, &current_situation, self.own_ip);
        let mut result = taints::remove(&client, &nodes, &current_situation)
            .await
            .and(mark_result);
        let expired = self.leases.expired();
        if !expired.is_empty() && current_situation.has(|it| it == PeerHealth::Gone) {
            self.await_etcd(&client).await;
        }
        for lease in expired {
            let current_situation = situation.borrow().clone();
            if current_situation.has(|it| it == PeerHealth::Gone) {
                match hand_over(&client, &lease, &nodes, &current_situation, toleration_s).await {
                    Ok(()) => self.leases.finish(&lease),
                    Err(error) => result = Err(error),
                }
            }
        }
        self.client = result.is_ok().then_some(client);
        result
    }

    /// Waits until etcd has a leader, because the lost node may have been its leader. A write that is forwarded to a
    /// lost leader gets no response, even after the election, and would delay the failover by its whole timeout.
    async fn await_etcd(&mut self, client: &Client) {
        // The writes that follow report their own errors.
        let _ = self.writer.await_leader(client, &webhook::path()).await;
    }

    /// Labels the promoted primaries of the failovers that the last round found. Runs in the pause between two rounds.
    async fn label_primaries(&mut self) -> io::Result<()> {
        let failovers = std::mem::take(&mut self.failovers);
        let Some(client) = &self.client else {
            return Ok(());
        };
        primaries::label_successors(client, failovers, PAUSE).await
    }

    async fn mark_pods(
        &mut self,
        client: &Client,
        pods: &[Pod],
        addresses: &BTreeMap<String, Ipv4Addr>,
        situation: &Situation,
    ) -> io::Result<()> {
        let (mut removed_pods, mut pending) = (RemovedPods::new(), Vec::new());
        for pod in pods {
            let node = node_of(pod).and_then(|it| addresses.get(it)).copied();
            let (Some(node), Some(status)) = (node, &pod.status) else {
                continue;
            };
            let state = situation.state_of(Some(node));
            // Publish the pod's address, so that connections to it are reset. Otherwise an operator would wait for
            // them.
            let address = status
                .pod_ip
                .as_ref()
                .and_then(|it| it.parse::<Ipv4Addr>().ok());
            if let Some(address) = address.filter(|_| state.is_lost()) {
                removed_pods.entry(node).or_default().insert(address);
            }
            if state == PeerHealth::Gone && is_ready(pod) {
                let [namespace, uid] = [pod.namespace(), pod.uid()].map(Option::unwrap_or_default);
                let patch = not_ready_patch(&namespace, &pod.name_any(), &uid);
                pending.push((situation.is_assigned_to(self.own_ip, &uid), vec![patch]));
            }
        }
        self.removed_pods.send_replace(removed_pods);
        let patches = self.work_share.select(pending.into_iter());
        if !patches.is_empty() {
            self.await_etcd(client).await;
        }
        let written = self
            .writer
            .send_all(client, patches, Instant::now() + PODS_BUDGET)
            .await;
        if !written.finished.is_empty() {
            eprintln!(
                "pods marked as not ready for a fast failover: {}",
                written.finished.len()
            );
        }
        written.error.map_or(Ok(()), Err)
    }
}

/// Lists the pods that have opted in, from the API server's cache.
async fn labelled_pods(client: &Client) -> io::Result<Vec<Pod>> {
    let url = format!("/api/v1/pods?resourceVersion=0&labelSelector={FAST_FAILOVER}%3Dtrue");
    api::list(client, &url).await
}

fn node_of(pod: &Pod) -> Option<&str> {
    pod.spec.as_ref()?.node_name.as_deref()
}

/// What happens to the holder of an expired Lease.
#[derive(Debug, PartialEq, Eq)]
enum Handover {
    Wait,
    Release,
    EvictAndRelease,
}

fn choose_handover(
    pod: &Pod,
    nodes: &[Node],
    situation: &Situation,
    toleration_s: Option<u64>,
) -> Handover {
    // The Lease has expired, so a gone node counts as unreachable even before Kubernetes has tainted it.
    let states = nodes
        .iter()
        .filter_map(|it| evictions::node_state(it, situation));
    let states = states.map(|it| ObservedNode {
        is_unreachable: it.is_unreachable || it.state == PeerHealth::Gone,
        ..it
    });
    let (states, node): (Vec<_>, _) = (states.collect(), node_of(pod).unwrap_or_default());
    let is_gone = states
        .iter()
        .any(|it| it.node == node && it.state == PeerHealth::Gone);
    if toleration_s.is_some_and(|it| is_stateless(pod, it))
        && nodes_to_evict(&states).contains(&node)
    {
        Handover::EvictAndRelease
    } else if is_gone
        && pod
            .labels()
            .get(FAST_FAILOVER)
            .is_some_and(|it| it == "true")
    {
        Handover::Release
    } else {
        Handover::Wait
    }
}

async fn hand_over(
    client: &Client,
    lease: &Lease,
    nodes: &[Node],
    situation: &Situation,
    toleration_s: Option<u64>,
) -> io::Result<()> {
    let Some(pod) = leases::holder(client, lease).await? else {
        return Ok(());
    };
    let handover = choose_handover(&pod, nodes, situation, toleration_s);
    if handover == Handover::EvictAndRelease {
        taints::add(client, nodes, situation).await?;
        evictions::evict(client, &pod).await?;
    }
    match handover {
        Handover::Wait => Ok(()),
        Handover::Release | Handover::EvictAndRelease => leases::release(client, lease).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use PeerHealth::{Gone, Lost, Responds};
    use serde_json::{Value, from_value, json};
    use std::io::{Read as _, Write as _};
    use std::sync::mpsc;

    /// Returns a client of a server that responds with this function, and the requests that the server has received.
    pub(super) fn api_server(
        respond: impl Fn(&str) -> Value + Send + 'static,
    ) -> (Client, mpsc::Receiver<String>) {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", server.local_addr().unwrap());
        let (sender, requests) = mpsc::channel();
        std::thread::spawn(move || {
            for mut stream in server.incoming().flatten() {
                let mut request = [0; 4096];
                let length = stream.read(&mut request).unwrap_or_default();
                let request = String::from_utf8_lossy(&request[..length]).into_owned();
                let respond = respond(&request);
                // The client may have given up a repeated request.
                drop(sender.send(request));
                drop(write!(stream, "HTTP/1.0 200 OK\r\n\r\n{respond}"));
                drop(stream.shutdown(std::net::Shutdown::Write));
                drop(stream.read_to_end(&mut Vec::new()));
            }
        });
        let _ = rustls::crypto::ring::default_provider().install_default();
        let client = Client::try_from(kube::Config::new(url.parse().unwrap()));
        (client.unwrap(), requests)
    }

    #[tokio::test]
    async fn pods_and_leases_are_written_only_after_etcd_has_responded() {
        for (ready, seconds, written) in [("True", 600, "/pods/db-1/"), ("False", 0, "/leases/db ")]
        {
            let (nodes, now) = taints::tests::nodes(&[Gone, Responds], &json!([]));
            let pod = json!({
                "metadata": {"name": "db-1", "namespace": "shop", "labels": {FAST_FAILOVER: "true"}},
                "spec": {"nodeName": "node-0"},
                "status": {"conditions": [{"type": "Ready", "status": ready}]},
            });
            let lease = json!({
                "metadata": {"name": "db", "namespace": "shop"},
                "spec": {"holderIdentity": "db-1", "leaseDurationSeconds": seconds},
            });
            let (client, requests) = api_server(move |request| match request {
                it if it.contains("/nodes?") => json!({"items": nodes}),
                it if it.contains("/leases?") => json!({"items": [lease]}),
                _ => json!({"items": [pod]}),
            });
            let mut witness = Witness::new(Ipv4Addr::LOCALHOST, watch::Sender::default());
            witness.client = Some(client);
            witness.round(&watch::channel(now).1, None).await.unwrap();
            let requests: Vec<_> = requests.try_iter().collect();
            let write = requests.iter().position(|it| it.starts_with("PATCH "));
            let (reads, writes) = requests.split_at(write.unwrap());
            assert!(writes[0].contains(written), "{requests:#?}");
            let is_from_etcd = |it: &String| !it.contains("resourceVersion=0");
            assert!(reads.iter().any(is_from_etcd), "{requests:#?}");
        }
    }

    #[test]
    fn only_a_stateless_or_labelled_holder_on_a_node_that_is_gone_hands_over() {
        for (owner, label, states, toleration_s, expected) in [
            (
                "ReplicaSet",
                "",
                [Gone, Responds],
                Some(300),
                Handover::EvictAndRelease,
            ),
            ("ReplicaSet", "", [Gone, Responds], None, Handover::Wait),
            ("ReplicaSet", "", [Gone, Gone], Some(300), Handover::Wait),
            (
                "ReplicaSet",
                "true",
                [Lost, Responds],
                Some(300),
                Handover::Wait,
            ),
            ("Cluster", "", [Gone, Responds], Some(300), Handover::Wait),
            (
                "Cluster",
                "true",
                [Gone, Responds],
                Some(300),
                Handover::Release,
            ),
            (
                "Cluster",
                "true",
                [Responds, Gone],
                Some(300),
                Handover::Wait,
            ),
        ] {
            let toleration =
                json!({"key": "node.kubernetes.io/unreachable", "tolerationSeconds": 300});
            let pod = json!({
                "metadata": {"ownerReferences": [{"kind": owner}], "labels": {FAST_FAILOVER: label}},
                "spec": {"nodeName": "node-0", "tolerations": [toleration]},
            });
            let (nodes, now) = taints::tests::nodes(&states, &json!([]));
            let found = choose_handover(&from_value(pod).unwrap(), &nodes, &now, toleration_s);
            assert_eq!(
                found, expected,
                "{owner} {label} {states:?} {toleration_s:?}"
            );
        }
    }
}
