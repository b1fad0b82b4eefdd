//! Requests to the API server of the agent's own machine.

use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use quorate_engine::graph::API_PORT;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Quorate renews it with the other certificates of a control plane.
const KUBECONFIG: &str = "/etc/kubernetes/admin.conf";

/// When a write without an answer is sent, in milliseconds. One that went to a lost leader of etcd has none for
/// seconds. Earlier attempts go on, because the cluster may only be slow.
const ATTEMPTS_MS: [u64; 6] = [0, 500, 1_000, 1_500, 2_500, 4_000];

const REQUEST_LIMIT: Duration = Duration::from_secs(7);

const WRITES_AT_ONCE: usize = 32;

#[derive(Debug)]
pub(crate) struct ObjectPatch {
    pub(crate) path: String,
    pub(crate) content_type: &'static str,
    pub(crate) body: Value,
}

/// The name of a node, and its address in the mesh.
pub(crate) fn mesh_node(node: &Node) -> Option<(&str, Ipv4Addr)> {
    let addresses = node.status.as_ref()?.addresses.iter().flatten();
    let mut internal = addresses.filter(|it| it.type_ == "InternalIP");
    Some((
        node.metadata.name.as_deref()?,
        internal.find_map(|it| it.address.parse().ok())?,
    ))
}

pub(crate) async fn connect(own: Ipv4Addr) -> io::Result<Client> {
    let _ = rustls::crypto::ring::default_provider().install_default();
    // The parser's error would quote the key.
    let unusable = |_| io::Error::other(format!("{KUBECONFIG} cannot be used"));
    let kubeconfig = Kubeconfig::read_from(KUBECONFIG).map_err(unusable)?;
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    let mut config = config.map_err(unusable)?;
    config.cluster_url = format!("https://{own}:{API_PORT}")
        .parse()
        .expect("it is a URL");
    config.proxy_url = None;
    Client::try_from(config).map_err(io::Error::other)
}

/// From the API server's cache, which needs no leader of etcd.
pub(crate) async fn cached<T: DeserializeOwned>(client: &Client, path: &str) -> io::Result<Vec<T>> {
    list(client, &format!("{path}?resourceVersion=0")).await
}

/// The pods of a node, from the cache.
pub(crate) async fn pods_on(client: &Client, node: &str) -> io::Result<Vec<Pod>> {
    list(
        client,
        &format!("/api/v1/pods?resourceVersion=0&fieldSelector=spec.nodeName%3D{node}"),
    )
    .await
}

/// One attempt. Returns whether it has made the change: another control plane may have been faster.
pub(crate) async fn send(
    client: &Client,
    (method, path): (Method, &str),
    body: &Value,
) -> io::Result<bool> {
    let content_type = match method {
        Method::PATCH => "application/merge-patch+json",
        _ => "application/json",
    };
    let request = http::Request::builder().method(method).uri(path);
    let request = request.header(http::header::CONTENT_TYPE, content_type);
    let request = request
        .body(body.to_string().into_bytes())
        .map_err(io::Error::other)?;
    match timeout(REQUEST_LIMIT, client.request_text(request)).await? {
        Ok(_) => Ok(true),
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(false),
        Err(error) => Err(io::Error::other(error)),
    }
}

pub(crate) async fn list<T: DeserializeOwned>(client: &Client, url: &str) -> io::Result<Vec<T>> {
    #[derive(serde::Deserialize)]
    struct List<T> {
        items: Option<Vec<T>>,
    }
    let request = http::Request::get(url).body(Vec::new());
    let answer = client.request::<List<T>>(request.map_err(io::Error::other)?);
    let list = timeout(REQUEST_LIMIT, answer)
        .await?
        .map_err(io::Error::other)?;
    Ok(list.items.unwrap_or_default())
}

/// Ends at the first write without an answer. One that is refused stops no other, and is returned.
pub(crate) async fn write(
    client: &Client,
    patches: Vec<ObjectPatch>,
) -> io::Result<Option<kube::Error>> {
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
