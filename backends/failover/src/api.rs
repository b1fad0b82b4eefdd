//! Requests to the API server of the agent's own machine.

use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use quorate_engine::graph::API_PORT;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::timeout;

/// Quorate renews it with the other certificates of a control plane.
const KUBECONFIG: &str = "/etc/kubernetes/admin.conf";

pub(crate) const REQUEST_LIMIT: Duration = Duration::from_secs(7);

/// The name of a node, and its address in the mesh.
pub(crate) fn mesh_node(node: &Node) -> Option<(&str, Ipv4Addr)> {
    let addresses = node.status.as_ref()?.addresses.iter().flatten();
    let mut internal = addresses.filter(|it| it.type_ == "InternalIP");
    Some((
        node.metadata.name.as_deref()?,
        internal.find_map(|it| it.address.parse().ok())?,
    ))
}

/// The mesh address of each node, by its name.
pub(crate) fn mesh_addresses(nodes: &[Node]) -> BTreeMap<String, Ipv4Addr> {
    let nodes = nodes.iter().filter_map(mesh_node);
    nodes
        .map(|(name, address)| (name.to_owned(), address))
        .collect()
}

/// The API server does not validate every name that an object mentions, and a name becomes part of a URL.
pub(crate) fn is_object_name(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || matches!(it, '-' | '.'))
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
    let list: List<T> = get(client, url).await?;
    Ok(list.items.unwrap_or_default())
}

pub(crate) async fn get<T: DeserializeOwned>(client: &Client, url: &str) -> io::Result<T> {
    let request = http::Request::get(url).body(Vec::new());
    let answer = client.request(request.map_err(io::Error::other)?);
    timeout(REQUEST_LIMIT, answer)
        .await?
        .map_err(io::Error::other)
}
