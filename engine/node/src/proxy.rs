//! The node's proxy to the API servers: taking the local server out of rotation, and routing kube-proxy through it.

use crate::api;
use crate::kubeconfig::Kubeconfig;
use crate::node::{Finished, NodeResult, NodeSession};
use crate::paths;
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClusterRequest, NodeStep};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// The failsafe puts an API server back into rotation after this time, which is longer than any call.
const FAILSAFE_DELAY: Span = Span::from_secs(300);

/// By default, load balancers and other nodes run a health check at least once a second.
const HEALTH_CHECK_INTERVAL: Span = Span::from_secs(1);

/// kube-proxy's ConfigMap has this annotation while its pods still need a restart to read it again.
const RESTART_DUE: &str = "quorate.dev/restart";

/// Returns the proxy's name for the local API server, or `None` if the proxy has no other server.
fn own_server(node: &NodeSession<'_>) -> Option<String> {
    let pod = node.pod(Component::ApiServer).ok()?;
    let own_address = format!("{}:6443", pod.flag("advertise-address")?);
    let (mut is_api, mut servers) = (false, Vec::new());
    for line in node.files().text(paths::PROXY_CONFIG)?.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["backend", name, ..] => is_api = name == "api",
            ["server", name, address, ..] if is_api => servers.push((name, address)),
            _ => {}
        }
    }
    let (name, _) = servers
        .iter()
        .find(|(_, address)| *address == own_address)?;
    (servers.len() > 1 && node.files().exists(paths::PROXY_SOCKET)).then(|| (*name).to_owned())
}

/// Takes the local API server out of rotation. While its etcd restarts, that server stalls all requests, including
/// those of the kubelet (which has to start etcd) and of kubeadm (which waits for the kubelet). If no other server
/// responds, the local one stays in use.
pub(crate) async fn disable_own_server(node: &mut NodeSession<'_>) -> NodeResult {
    let Some(server) = own_server(node) else {
        return Ok(());
    };
    let failsafe = NodeStep::Failsafe {
        name: "proxy",
        after: FAILSAFE_DELAY,
        condition: paths::PROXY_SOCKET.to_owned(),
        steps: vec![NodeStep::EnableServer(server.clone())],
    };
    node.step(failsafe).await?;
    if node.step(NodeStep::DisableServer(server)).await?.has_failed {
        return Ok(());
    }
    node.step(NodeStep::Pause(HEALTH_CHECK_INTERVAL)).await?;
    // Check that another API server responds, because the proxy also lists control plane nodes that have not joined
    // yet.
    let deadline = node.deadline(5);
    while !api::is_ready_via(node, ApiRoute::Proxy).await? {
        if !node.try_pause(deadline).await? {
            return enable_own_server(node).await.map(drop);
        }
    }
    Ok(())
}

/// Puts the local API server back into rotation. Returns whether the proxy reports it as up, or cannot report on it.
pub(crate) async fn enable_own_server(node: &mut NodeSession<'_>) -> NodeResult<bool> {
    let Some(server) = own_server(node) else {
        return Ok(true);
    };
    let response = node.step(NodeStep::EnableServer(server.clone())).await?;
    // The status is the 18th field (HAProxy's management guide, 9.1).
    let is_up = |line: &str| {
        let fields: Vec<_> = line.split(',').collect();
        fields.len() >= 18 && fields[..2] == ["api", &server] && fields[17].starts_with("UP")
    };
    Ok(response.has_failed || response.output.lines().any(is_up))
}

/// Waits until the proxy uses the node's own API server, so that the kubelet is never newer than its API server.
pub(crate) async fn await_own_server_in_use(node: &mut NodeSession<'_>) -> NodeResult {
    let deadline = node.deadline(20);
    while !enable_own_server(node).await? {
        let why = "this machine's proxy does not use the local API server";
        node.pause_or_fail(deadline, why).await?;
    }
    Ok(())
}

/// Finishes a procedure that may have taken the API server out of rotation. After an error, it puts the server back. If
/// a step got no response, kubeadm may still be running, so that is left to the failsafe.
pub(crate) async fn finish(mut node: NodeSession<'_>, result: NodeResult) -> NodeResult<Finished> {
    if result.is_err() && !node.has_lost_response() {
        // Ignore an error here, because the procedure's own error is more informative.
        drop(enable_own_server(&mut node).await);
    }
    result?;
    node.finish(()).await
}

/// Points kube-proxy at each node's proxy, and restarts its pods if needed. Some clusters have no kube-proxy.
pub(crate) async fn route_kube_proxy(node: &mut NodeSession<'_>) -> NodeResult {
    const FILE: &str = "kubeconfig.conf";
    let object = api::system_config_map("kube-proxy");
    let Some(map) = api::config_map(node, object.clone()).await? else {
        return Ok(());
    };
    let annotate = |value: Value| json!({"annotations": {RESTART_DUE: value}});
    let config = map.data.get(FILE).and_then(|it| Kubeconfig::parse(it));
    if let Some(config) = config.filter(|it| it.server() != api::proxy_url()) {
        let text = config.with_server(&api::proxy_url()).to_string();
        let change = json!({"metadata": annotate(json!("due")), "data": {FILE: text}});
        api::patch(node, ApiRoute::Local, object.clone(), change).await?;
    } else if map.metadata.annotation(RESTART_DUE).is_empty() {
        return Ok(());
    }
    let restart = NodeStep::Api(ApiRoute::Local, ClusterRequest::RestartKubeProxy);
    node.require(restart, "restart kube-proxy").await?;
    let clear = json!({"metadata": annotate(Value::Null)});
    api::patch(node, ApiRoute::Local, object, clear).await
}
