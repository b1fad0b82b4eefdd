//! A witness takes the pods of lost nodes out of their Services, through the API server of its own machine.
//!
//! It marks them as not ready, as Kubernetes does most of a minute later, and their kubelets take that back. It also
//! changes their EndpointSlices, because the controller that would do so may be lost, too. All witnesses make the
//! same changes, so they need no leader.

mod changes;

use crate::reports::WithdrawnPods;
use crate::system::ErrorLog;
use changes::{ClusterLists, ObjectPatch};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use quorate_failover::MachineState;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The state of each machine; empty while there is nothing to do.
pub(crate) type NodeStates = BTreeMap<Ipv4Addr, MachineState>;

/// Quorate renews it with the other certificates of a control plane.
const KUBECONFIG: &str = "/etc/kubernetes/admin.conf";

/// When a write without an answer is sent, in milliseconds. One that went to a lost leader of etcd has none for
/// seconds. Earlier attempts go on, because the cluster may only be slow.
const ATTEMPTS_MS: [u64; 6] = [0, 500, 1_000, 1_500, 2_500, 4_000];

const REQUEST_LIMIT: Duration = Duration::from_secs(7);

/// The pause after a round. It doubles while nothing is done.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LAST_PAUSE: Duration = Duration::from_secs(10);

const WRITES_AT_ONCE: usize = 32;

pub(crate) async fn keep(
    own: Ipv4Addr,
    mut nodes: watch::Receiver<NodeStates>,
    withdrawn: watch::Sender<WithdrawnPods>,
) -> Infallible {
    let (mut errors, mut pause) = (ErrorLog::default(), FIRST_PAUSE);
    let mut is_unfinished = false;
    loop {
        nodes.mark_unchanged();
        let result = round(own, &nodes, &withdrawn, &mut is_unfinished).await;
        pause = match errors.check("withdraw pods", result) {
            Some(true) => FIRST_PAUSE,
            Some(false) | None => LAST_PAUSE.min(pause * 2),
        };
        if timeout(pause, nodes.changed()).await.is_ok() {
            pause = FIRST_PAUSE;
        }
    }
}

/// Returns whether it has changed something. `is_unfinished`: slices may have changed without their pods.
async fn round(
    own: Ipv4Addr,
    nodes: &watch::Receiver<NodeStates>,
    withdrawn: &watch::Sender<WithdrawnPods>,
    is_unfinished: &mut bool,
) -> io::Result<bool> {
    if nodes.borrow().is_empty() {
        withdrawn.send_replace(WithdrawnPods::new());
        return Ok(false);
    }
    let client = connect(own).await?;
    let lists = tokio::try_join!(
        list(&client, "/api/v1/nodes"),
        list(&client, "/api/v1/services"),
        list(&client, "/apis/discovery.k8s.io/v1/endpointslices"),
    )?;
    let lists = ClusterLists {
        nodes: lists.0,
        services: lists.1,
        slices: lists.2,
    };
    let changes = lists.changes(&nodes.borrow(), &Time(jiff::Timestamp::now()));
    withdrawn.send_replace(changes.withdrawn);
    *is_unfinished |= !changes.slices.is_empty();
    if !*is_unfinished {
        return Ok(false);
    }
    let count = changes.pods.len();
    // Slices first. The controller would change them pod by pod, and kube-proxy takes one change a second.
    let slices = write(&client, changes.slices).await?;
    let pods = write(&client, changes.pods).await?;
    if let Some(refusal) = slices.or(pods) {
        return Err(io::Error::other(refusal));
    }
    eprintln!("pods withdrawn from their Services: {count}");
    *is_unfinished = false;
    Ok(true)
}

async fn connect(own: Ipv4Addr) -> io::Result<Client> {
    let _ = rustls::crypto::ring::default_provider().install_default();
    // The parser's error would quote the key.
    let unusable = |_| io::Error::other(format!("{KUBECONFIG} cannot be used"));
    let kubeconfig = Kubeconfig::read_from(KUBECONFIG).map_err(unusable)?;
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    let mut config = config.map_err(unusable)?;
    config.cluster_url = format!("https://{own}:6443").parse().expect("it is a URL");
    config.proxy_url = None;
    Client::try_from(config).map_err(io::Error::other)
}

/// From the API server's cache, which needs no leader of etcd.
async fn list<T: DeserializeOwned>(client: &Client, path: &str) -> io::Result<Vec<T>> {
    #[derive(serde::Deserialize)]
    struct List<T> {
        items: Option<Vec<T>>,
    }
    let request = http::Request::get(format!("{path}?resourceVersion=0")).body(Vec::new());
    let answer = client.request::<List<T>>(request.map_err(io::Error::other)?);
    let list = timeout(REQUEST_LIMIT, answer)
        .await?
        .map_err(io::Error::other)?;
    Ok(list.items.unwrap_or_default())
}

/// Ends at the first write without an answer. One that is refused stops no other, and is returned.
async fn write(client: &Client, patches: Vec<ObjectPatch>) -> io::Result<Option<kube::Error>> {
    let (mut patches, mut writes, mut refusal) = (patches.into_iter(), JoinSet::new(), None);
    loop {
        for patch in patches.by_ref().take(WRITES_AT_ONCE - writes.len()) {
            let request = http::Request::patch(patch.path + "?fieldManager=quorate-failover")
                .header(http::header::CONTENT_TYPE, patch.content_type)
                .body(patch.body.to_string().into_bytes());
            let (client, request) = (client.clone(), request.map_err(io::Error::other)?);
            let attempt = move || {
                let (client, request) = (client.clone(), request.clone());
                async move { client.request_text(request).await }
            };
            writes.spawn(first_answer(attempt));
        }
        let Some(answer) = writes.join_next().await else {
            return Ok(refusal);
        };
        refusal = refusal.or(answer??.err());
    }
}

async fn first_answer<F>(attempt: impl Fn() -> F) -> io::Result<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    let mut attempts = JoinSet::new();
    for delay in ATTEMPTS_MS.map(Duration::from_millis) {
        let answer = attempt();
        attempts.spawn(async move {
            sleep(delay).await;
            answer.await
        });
    }
    let first = timeout(REQUEST_LIMIT, attempts.join_next()).await?;
    Ok(first.expect("there are attempts")?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn a_lost_write_is_repeated_and_a_slow_one_is_awaited() {
        for (election_ms, write_ms, expected_ms) in [(700, 10, 1_010), (0, 900, 900)] {
            let begun = Instant::now();
            let write = move || async move {
                let is_lost = begun.elapsed().as_millis() < election_ms;
                sleep(Duration::from_millis(if is_lost {
                    60_000
                } else {
                    write_ms
                }))
                .await;
            };
            first_answer(write).await.unwrap();
            assert_eq!(begun.elapsed().as_millis(), expected_ms);
        }
    }
}
