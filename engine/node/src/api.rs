//! Typed access to the cluster objects that a node reads and writes.

use crate::kubeconfig::Kubeconfig;
use crate::node::{NodeResult, NodeSession, first_lines};
use crate::step::{ApiRoute, ClusterObject, ClusterRequest, NodeStep};
use crate::{paths, yaml};
use quorate_model::call::ErrorClass;
use quorate_model::graph::API_PROXY_PORT;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// How long a procedure may rely on the quorum guard's approval of an etcd restart, in seconds.
const GUARD_VALID_S: u64 = 10;

/// The node's own API server.
pub(crate) const LOCAL_URL: &str = "https://127.0.0.1:6443";

/// Returns the URL of the node's proxy to all API servers.
pub(crate) fn proxy_url() -> String {
    format!("https://127.0.0.1:{API_PROXY_PORT}")
}

/// The result of reading an object.
pub(crate) enum Lookup<T> {
    Found(T),
    Missing,
    /// The read failed, for the given reason.
    Unknown(String),
}

impl<T> Lookup<T> {
    pub(crate) fn found(self) -> Option<T> {
        match self {
            Self::Found(object) => Some(object),
            Self::Missing | Self::Unknown(_) => None,
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ObjectMetadata {
    annotations: BTreeMap<String, String>,
}

impl ObjectMetadata {
    /// Returns an annotation's value, or an empty string if it is not set.
    pub(crate) fn annotation(&self, name: &str) -> &str {
        self.annotations.get(name).map_or("", String::as_str)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ConfigMap {
    pub(crate) metadata: ObjectMetadata,
    pub(crate) data: BTreeMap<String, String>,
}

/// A condition of a node or a pod.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Condition {
    r#type: String,
    status: String,
    pub(crate) message: String,
    pub(crate) last_heartbeat_time: String,
}

impl Condition {
    pub(crate) fn ready(conditions: &[Self]) -> Option<&Self> {
        conditions.iter().find(|it| it.r#type == "Ready")
    }

    pub(crate) fn is_true(&self) -> bool {
        self.status == "True"
    }
}

/// The `ClusterConfiguration` that kubeadm stores in the cluster.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct StoredConfig {
    pub(crate) kubernetes_version: String,
    api_server: StoredComponent,
    controller_manager: StoredComponent,
    etcd: StoredEtcd,
    /// The metadata of the ConfigMap that contains it.
    #[serde(skip)]
    pub(crate) metadata: ObjectMetadata,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredEtcd {
    local: StoredComponent,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredComponent {
    #[serde(rename = "certSANs")]
    names: Vec<String>,
    #[serde(rename = "extraArgs")]
    arguments: Option<StoredArguments>,
}

/// kubeadm's `extraArgs`: a list since v1beta4, and a map in earlier versions.
#[derive(Deserialize)]
#[serde(untagged)]
enum StoredArguments {
    List(Vec<StoredArgument>),
    Map(BTreeMap<String, String>),
}

#[derive(Deserialize)]
struct StoredArgument {
    name: String,
    value: String,
}

impl StoredComponent {
    fn argument(&self, name: &str) -> Option<&str> {
        let value = match self.arguments.as_ref()? {
            StoredArguments::List(all) => &all.iter().find(|it| it.name == name)?.value,
            StoredArguments::Map(all) => all.get(name)?,
        };
        Some(value)
    }
}

impl StoredConfig {
    /// Returns the names of the files in [`paths::SERVER_FILES`] that the flags of an API server refer to.
    pub(crate) fn server_file_names(&self) -> Vec<&str> {
        let values = match &self.api_server.arguments {
            None => Vec::new(),
            Some(StoredArguments::List(all)) => all.iter().map(|it| &it.value).collect(),
            Some(StoredArguments::Map(all)) => all.values().collect(),
        };
        let names = values.into_iter();
        names
            .filter_map(|it| it.strip_prefix(paths::SERVER_FILES)?.strip_prefix('/'))
            .collect()
    }

    /// Returns the SANs of the API servers' certificates.
    pub(crate) fn cert_sans(&self) -> &[String] {
        &self.api_server.names
    }

    pub(crate) fn etcd_argument(&self, name: &str) -> Option<&str> {
        self.etcd.local.argument(name)
    }

    /// Whether controller managers are configured to sign with [`paths::SIGNER`] instead of `ca.crt`. During a CA
    /// rotation, `ca.crt` has two certificates, which they would reject.
    pub(crate) fn uses_signer_file(&self) -> bool {
        let file = self
            .controller_manager
            .argument("cluster-signing-cert-file");
        file == Some(paths::SIGNER)
    }
}

pub(crate) fn system_config_map(name: &str) -> ClusterObject {
    ClusterObject::new("configmaps", "kube-system", name)
}

pub(crate) fn kubeadm_config_map() -> ClusterObject {
    system_config_map("kubeadm-config")
}

/// The ConfigMap that nodes read first when they join.
pub(crate) fn cluster_info() -> ClusterObject {
    ClusterObject::new("configmaps", "kube-public", "cluster-info")
}

pub(crate) async fn get<T: DeserializeOwned>(
    node: &mut NodeSession<'_>,
    route: ApiRoute,
    object: ClusterObject,
) -> NodeResult<Lookup<T>> {
    let response = node.step(NodeStep::Api(route, ClusterRequest::Get(object)));
    let response = response.await?;
    Ok(match serde_json::from_str(&response.output) {
        Ok(object) if !response.has_failed => Lookup::Found(object),
        Err(error) if !response.has_failed => Lookup::Unknown(error.to_string()),
        _ if response.errors.contains("(NotFound)") => Lookup::Missing,
        _ => Lookup::Unknown(first_lines(response.errors.lines(), 1)),
    })
}

/// Reads a ConfigMap. Returns `None` if it does not exist.
pub(crate) async fn config_map(
    node: &mut NodeSession<'_>,
    object: ClusterObject,
) -> NodeResult<Option<ConfigMap>> {
    let name = object.name.clone();
    match get(node, ApiRoute::Local, object).await? {
        Lookup::Unknown(why) => {
            let why = format!("cannot read the ConfigMap {name}: {why}");
            node.fail(ErrorClass::Retryable, why)
        }
        lookup => Ok(lookup.found()),
    }
}

pub(crate) async fn patch(
    node: &mut NodeSession<'_>,
    route: ApiRoute,
    object: ClusterObject,
    patch: Value,
) -> NodeResult {
    let what = format!("update {} {}", object.resource, object.name);
    let step = NodeStep::Api(route, ClusterRequest::Patch(object, patch));
    node.require(step, &what).await.map(drop)
}

/// Sets an annotation on kubeadm's ConfigMap, where Quorate stores facts that apply to all nodes.
pub(crate) async fn annotate_cluster(
    node: &mut NodeSession<'_>,
    name: &str,
    value: &str,
) -> NodeResult {
    let annotation = json!({"metadata": {"annotations": {name: value}}});
    patch(node, ApiRoute::Local, kubeadm_config_map(), annotation).await
}

/// Whether the API server on this node is ready.
pub(crate) async fn is_ready(node: &mut NodeSession<'_>) -> NodeResult<bool> {
    is_ready_via(node, ApiRoute::Local).await
}

/// Whether an API server is ready on this route.
pub(crate) async fn is_ready_via(node: &mut NodeSession<'_>, route: ApiRoute) -> NodeResult<bool> {
    if node.files().text(paths::ADMIN_CONF).is_none() {
        return Ok(false);
    }
    let response = node.step(NodeStep::Api(route, ClusterRequest::IsReady));
    Ok(response.await?.output.trim() == "ok")
}

/// Whether the local API server becomes ready within `seconds`.
pub(crate) async fn is_ready_within(node: &mut NodeSession<'_>, seconds: u64) -> NodeResult<bool> {
    let deadline = node.deadline(seconds);
    while !is_ready(node).await? {
        if !node.try_pause(deadline).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Waits until the local API server is ready. `suffix` is appended to the error message.
pub(crate) async fn await_api_server(
    node: &mut NodeSession<'_>,
    seconds: u64,
    suffix: &str,
) -> NodeResult {
    if is_ready_within(node, seconds).await? {
        return Ok(());
    }
    let why = format!("the API server on this machine does not respond{suffix}");
    node.fail(ErrorClass::Retryable, why)
}

/// Like [`await_api_server`], for use before an etcd restart. Fails if the wait was long, because the quorum may then
/// have only just returned, with one member fewer than the quorum guard counted. The guard decides again before the
/// call is retried.
pub(crate) async fn await_api_server_before_restart(
    node: &mut NodeSession<'_>,
    seconds: u64,
) -> NodeResult {
    let guard_expires = node.deadline(GUARD_VALID_S);
    await_api_server(node, seconds, "").await?;
    if node.now() > guard_expires {
        let why = "the API server on this machine has only just become available again";
        return node.fail(ErrorClass::Retryable, why);
    }
    Ok(())
}

/// Reads kubeadm's stored configuration. Returns `None` if it cannot be read.
pub(crate) async fn find_stored_config(
    node: &mut NodeSession<'_>,
    route: ApiRoute,
) -> NodeResult<Option<StoredConfig>> {
    let map = get::<ConfigMap>(node, route, kubeadm_config_map())
        .await?
        .found();
    Ok(map.and_then(|map| {
        let stored: StoredConfig = yaml::parse(map.data.get("ClusterConfiguration")?)?;
        let metadata = map.metadata;
        (!stored.kubernetes_version.is_empty()).then_some(StoredConfig { metadata, ..stored })
    }))
}

/// Reads kubeadm's stored configuration, retrying for up to `seconds`.
pub(crate) async fn await_stored_config(
    node: &mut NodeSession<'_>,
    route: ApiRoute,
    seconds: u64,
) -> NodeResult<StoredConfig> {
    let deadline = node.deadline(seconds);
    loop {
        if let Some(stored) = find_stored_config(node, route).await? {
            return Ok(stored);
        }
        let why = "cannot read kubeadm's configuration in the cluster";
        node.pause_or_fail(deadline, why).await?;
    }
}

/// Reads kubeadm's stored configuration from the local API server.
pub(crate) async fn stored_config(node: &mut NodeSession<'_>) -> NodeResult<StoredConfig> {
    await_stored_config(node, ApiRoute::Local, 0).await
}

/// Changes the kubeconfig in `cluster-info`, which nodes read first when they join.
pub(crate) async fn change_cluster_info(
    node: &mut NodeSession<'_>,
    change: impl Fn(Kubeconfig) -> Kubeconfig,
) -> NodeResult {
    let deadline = node.deadline(30);
    loop {
        let map = get::<ConfigMap>(node, ApiRoute::Local, cluster_info()).await?;
        let text = map.found().and_then(|mut it| it.data.remove("kubeconfig"));
        if let Some(old) = text.as_deref().and_then(Kubeconfig::parse) {
            let new = change(old.clone());
            if new == old {
                return Ok(());
            }
            let data = json!({"data": {"kubeconfig": new.to_string()}});
            let request = ClusterRequest::Patch(cluster_info(), data);
            let response = node.step(NodeStep::Api(ApiRoute::Local, request)).await?;
            if !response.has_failed {
                return Ok(());
            }
        }
        let why = "cannot update the ConfigMap cluster-info, which nodes need to join";
        node.pause_or_fail(deadline, why).await?;
    }
}

/// Parses a kubeconfig from the files that have been read from the node.
pub(crate) fn kubeconfig(node: &NodeSession<'_>, path: &str) -> NodeResult<Kubeconfig> {
    match node.files().text(path).and_then(Kubeconfig::parse) {
        Some(config) => Ok(config),
        None => node.fail(ErrorClass::Retryable, format!("{path} is not a kubeconfig")),
    }
}
