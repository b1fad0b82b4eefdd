//! Requests to the API server of the agent's own machine.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use quorate_model::graph::API_PORT;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::Duration;
use tokio::time::timeout;

/// Quorate renews this file with the other certificates of a control plane node. Only the `identity` helper can read
/// it: the agent itself is sandboxed.
const ADMIN_KUBECONFIG: &str = "/etc/kubernetes/admin.conf";

/// The privileged helper process (`identity`) writes this file, and the agent can only read it.
pub(crate) const TOKEN_FILE: &str = "/var/lib/quorate/failover-identity.json";

pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(7);

/// Returns the name of a node and its mesh address.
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

/// Whether `name` is safe to use in a URL. The API server does not validate every name that an object mentions.
pub(crate) fn is_object_name(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || matches!(it, '-' | '.'))
}

/// The token of the agent's ServiceAccount, and the CA certificates of the cluster.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct ServiceAccountToken {
    pub(crate) token: String,
    pub(crate) ca: String,
}

impl ServiceAccountToken {
    pub(crate) fn read() -> io::Result<Self> {
        let text = std::fs::read(TOKEN_FILE).ok();
        let found = text.and_then(|text| serde_json::from_slice(&text).ok());
        let missing = "the agent has no token yet: see `journalctl -u quorate-failover-identity`";
        found.ok_or_else(|| io::Error::other(missing))
    }

    pub(crate) fn store(&self) -> io::Result<()> {
        let temp_path = format!("{TOKEN_FILE}.new");
        let mut options = std::fs::File::options();
        options.write(true).create(true).truncate(true).mode(0o600);
        let file = options.open(&temp_path)?;
        serde_json::to_writer(&file, self)?;
        file.sync_all()?;
        std::fs::rename(temp_path, TOKEN_FILE)
    }
}

/// Returns a client with the agent's own identity.
pub(crate) async fn connect(own_ip: Ipv4Addr) -> io::Result<Client> {
    let ServiceAccountToken { token, ca } = ServiceAccountToken::read()?;
    let cluster =
        json!({"server": server_url(own_ip), "certificate-authority-data": BASE64.encode(ca)});
    let kubeconfig = serde_json::from_value(json!({
        "clusters": [{"name": "own", "cluster": cluster}],
        "users": [{"name": "own", "user": {"token": token}}],
        "contexts": [{"name": "own", "context": {"cluster": "own", "user": "own"}}],
        "current-context": "own",
    }));
    client(own_ip, kubeconfig.ok(), TOKEN_FILE).await
}

pub(crate) async fn connect_as_admin(own_ip: Ipv4Addr) -> io::Result<Client> {
    let kubeconfig = Kubeconfig::read_from(ADMIN_KUBECONFIG);
    client(own_ip, kubeconfig.ok(), ADMIN_KUBECONFIG).await
}

fn server_url(own_ip: Ipv4Addr) -> String {
    format!("https://{own_ip}:{API_PORT}")
}

async fn client(
    own_ip: Ipv4Addr,
    kubeconfig: Option<Kubeconfig>,
    file: &str,
) -> io::Result<Client> {
    let _ = rustls::crypto::ring::default_provider().install_default();
    // The parser's error is not shown, because it could quote the private key or the token.
    let unusable = || io::Error::other(format!("{file} cannot be used"));
    let (kubeconfig, options) = (
        kubeconfig.ok_or_else(unusable)?,
        KubeConfigOptions::default(),
    );
    let config = Config::from_custom_kubeconfig(kubeconfig, &options).await;
    let mut config = config.map_err(|_| unusable())?;
    config.cluster_url = server_url(own_ip).parse().expect("it is a URL");
    config.proxy_url = None;
    Client::try_from(config).map_err(io::Error::other)
}

/// The HTTP status with which the API server has refused a request.
pub(crate) fn status_code(error: &io::Error) -> Option<u16> {
    match error.get_ref()?.downcast_ref()? {
        kube::Error::Api(status) => Some(status.code),
        _ => None,
    }
}

/// Lists objects from the API server's cache, which works without an etcd leader.
pub(crate) async fn list_cached<T: DeserializeOwned>(
    client: &Client,
    path: &str,
) -> io::Result<Vec<T>> {
    list(client, &format!("{path}?resourceVersion=0")).await
}

/// Lists the pods of a node from the API server's cache.
pub(crate) async fn pods_on(client: &Client, node: &str) -> io::Result<Vec<Pod>> {
    list(
        client,
        &format!("/api/v1/pods?resourceVersion=0&fieldSelector=spec.nodeName%3D{node}"),
    )
    .await
}

/// Sends one write request. Returns false after a conflict or if the object no longer exists, which happens if another
/// control plane node was faster.
pub(crate) async fn send(
    client: &Client,
    method: Method,
    path: &str,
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
    match timeout(REQUEST_TIMEOUT, client.request_text(request)).await? {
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
    request_json(client, http::Request::get(url).body(Vec::new())).await
}

pub(crate) async fn post<T: DeserializeOwned>(
    client: &Client,
    url: &str,
    body: &Value,
) -> io::Result<T> {
    let request = http::Request::post(url).header(http::header::CONTENT_TYPE, "application/json");
    request_json(client, request.body(body.to_string().into_bytes())).await
}

async fn request_json<T: DeserializeOwned>(
    client: &Client,
    request: http::Result<http::Request<Vec<u8>>>,
) -> io::Result<T> {
    let response = client.request(request.map_err(io::Error::other)?);
    timeout(REQUEST_TIMEOUT, response)
        .await?
        .map_err(io::Error::other)
}
