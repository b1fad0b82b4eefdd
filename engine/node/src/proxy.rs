//! The node's proxy to the API servers: whether it uses the node's own one, and who uses it.

use crate::api;
use crate::kubeconfig::Kubeconfig;
use crate::node::{Finished, NodeResult, NodeSession};
use crate::paths;
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClusterRequest, NodeStep};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// An API server returns to the proxy by itself after this time, which is longer than a call lasts.
const LONGEST_ASIDE: Span = Span::from_secs(300);

/// By default, load balancers and other nodes ask at least once a second.
const NOTICED: Span = Span::from_secs(1);

/// kube-proxy's ConfigMap has this annotation while its pods have not been told to read it again.
const RESTART_DUE: &str = "quorate.dev/restart";

/// The proxy's name for the API server on this node; none if that is its only one.
fn own_server(node: &NodeSession<'_>) -> Option<String> {
    let pod = node.pod(Component::ApiServer).ok()?;
    let own = format!("{}:6443", pod.flag("advertise-address")?);
    let (mut is_api, mut servers) = (false, Vec::new());
    for line in node.files().text(paths::PROXY_CONFIG)?.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["backend", name, ..] => is_api = name == "api",
            ["server", name, address, ..] if is_api => servers.push((name, address)),
            _ => {}
        }
    }
    let (name, _) = servers.iter().find(|(_, address)| *address == own)?;
    (servers.len() > 1 && node.files().exists(paths::PROXY_SOCKET)).then(|| (*name).to_owned())
}

/// Keeps clients away from the API server on this node. While its etcd restarts, that server lets all requests wait:
/// also those of the kubelet, which has to start etcd, and of kubeadm, which waits for the kubelet. If no other
/// server answers, it stays in use.
pub(crate) async fn set_aside(node: &mut NodeSession<'_>) -> NodeResult {
    let Some(server) = own_server(node) else {
        return Ok(());
    };
    let failsafe = NodeStep::Failsafe {
        name: "proxy",
        after: LONGEST_ASIDE,
        condition: paths::PROXY_SOCKET.to_owned(),
        steps: vec![NodeStep::UseServer(server.clone())],
    };
    node.step(failsafe).await?;
    if node.step(NodeStep::SetAside(server)).await?.has_failed {
        return Ok(());
    }
    node.step(NodeStep::Pause(NOTICED)).await?;
    // The proxy also lists control plane nodes that have not joined yet.
    let deadline = node.deadline(5);
    while !api::answers_by(node, ApiRoute::Proxy).await? {
        if !node.waits(deadline).await? {
            return take_back(node).await.map(drop);
        }
    }
    Ok(())
}

/// Lets them come back. Returns whether the proxy finds the server healthy, or has no say.
pub(crate) async fn take_back(node: &mut NodeSession<'_>) -> NodeResult<bool> {
    let Some(server) = own_server(node) else {
        return Ok(true);
    };
    let response = node.step(NodeStep::UseServer(server.clone())).await?;
    // The status is the 18th field (HAProxy's management guide, 9.1).
    let is_up = |line: &str| {
        let fields: Vec<_> = line.split(',').collect();
        fields.len() >= 18 && fields[..2] == ["api", &server] && fields[17].starts_with("UP")
    };
    Ok(response.has_failed || response.output.lines().any(is_up))
}

/// Waits until the proxy uses the node's own API server, so that the kubelet is never newer than its API server.
pub(crate) async fn use_own_server(node: &mut NodeSession<'_>) -> NodeResult {
    let deadline = node.deadline(20);
    while !take_back(node).await? {
        let why = "this machine's proxy does not use the local API server";
        node.wait(deadline, why).await?;
    }
    Ok(())
}

/// Ends a procedure that may have set the API server aside. After a step without an answer kubeadm may still be
/// working, so the failsafe takes it back.
pub(crate) async fn finish(mut node: NodeSession<'_>, result: NodeResult) -> NodeResult<Finished> {
    if result.is_err() && !node.is_cut_off() {
        // The first error says more.
        drop(take_back(&mut node).await);
    }
    result?;
    node.finish(()).await
}

/// Lets kube-proxy use the proxy of each node, and restarts its pods if it has not. Some clusters have no kube-proxy.
pub(crate) async fn lead_kube_proxy_through(node: &mut NodeSession<'_>) -> NodeResult {
    const FILE: &str = "kubeconfig.conf";
    let object = api::system_map("kube-proxy");
    let Some(map) = api::config_map(node, object.clone()).await? else {
        return Ok(());
    };
    let due = |value: Value| json!({"annotations": {RESTART_DUE: value}});
    let config = map.data.get(FILE).and_then(|it| Kubeconfig::parse(it));
    if let Some(config) = config.filter(|it| it.server() != api::proxy_url()) {
        let text = config.with_server(&api::proxy_url()).to_string();
        let change = json!({"metadata": due(json!("due")), "data": {FILE: text}});
        api::patch(node, ApiRoute::Local, object.clone(), change).await?;
    } else if map.metadata.annotation(RESTART_DUE).is_empty() {
        return Ok(());
    }
    let restart = NodeStep::Api(ApiRoute::Local, ClusterRequest::RestartKubeProxy);
    node.require(restart, "restart kube-proxy").await?;
    let done = json!({"metadata": due(Value::Null)});
    api::patch(node, ApiRoute::Local, object, done).await
}
