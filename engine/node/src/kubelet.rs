//! The kubelet of a node: its release, its route to the API, its settings, and the status that it reports.

use crate::api::{self, Condition, Lookup};
use crate::files::FileChange;
use crate::node::{NodeResult, NodeSession, last_error};
use crate::step::{ApiRoute, ClusterObject, ClusterRequest, KubeadmCommand, NodeStep};
use crate::{kubeadm, paths};
use quorate_manifest::manifest::CniName;
use quorate_manifest::time::Span;
use quorate_model::call::ErrorClass;
use serde::Deserialize;

/// How long a restarted kubelet may need to report, in seconds.
const TIMEOUT_S: u64 = 60;

/// After this time, the node restores the kubelet's old settings by itself.
const FAILSAFE_DELAY: Span = Span::from_secs(TIMEOUT_S + 90);

#[derive(Default, Deserialize)]
#[serde(default)]
struct NodeObject {
    status: NodeStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct NodeStatus {
    conditions: Vec<Condition>,
    node_info: NodeInfo,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct NodeInfo {
    kubelet_version: String,
}

/// Reads this node with the kubelet's credentials.
async fn status(node: &mut NodeSession<'_>) -> NodeResult<Lookup<NodeObject>> {
    let object = ClusterObject::node(&node.name());
    api::get(node, ApiRoute::Kubelet, object).await
}

/// Whether the cluster knows this node.
pub(crate) async fn is_registered(node: &mut NodeSession<'_>) -> NodeResult<bool> {
    let has_credentials = node.files().text(paths::KUBELET_CONF).is_some();
    Ok(has_credentials && status(node).await?.found().is_some())
}

/// Checks that the kubelet is running before etcd's static pod is changed. A hung kubelet would restart etcd whenever
/// it recovers, possibly when the quorum needs this member. Skipped if the kubelet has a custom health endpoint.
pub(crate) async fn require_running(node: &mut NodeSession<'_>) -> NodeResult {
    let config = node.config();
    let mut settings = config.settings().kubelet.keys();
    if settings.any(|name| name.starts_with("healthz")) {
        return Ok(());
    }
    let deadline = node.deadline(20);
    while node.step(NodeStep::ProbeKubelet).await?.has_failed {
        let why = "the kubelet does not respond, but is needed to restart etcd";
        node.pause_or_fail(deadline, why).await?;
    }
    Ok(())
}

/// Returns why the node reaches no API server, or `None` if one responds, even with a refusal.
pub(crate) async fn api_connection_error(node: &mut NodeSession<'_>) -> NodeResult<Option<String>> {
    const CONNECTION_ERRORS: [&str; 7] = [
        "refused",
        "reset by peer",
        "eof",
        "timeout",
        "timed out",
        "deadline exceeded",
        "serviceunavailable",
    ];
    Ok(match status(node).await? {
        Lookup::Unknown(why)
            if CONNECTION_ERRORS
                .iter()
                .any(|it| why.to_lowercase().contains(it)) =>
        {
            Some(why)
        }
        Lookup::Unknown(_) | Lookup::Found(_) | Lookup::Missing => None,
    })
}

/// Waits until the node is ready, or is missing only the network plugin, which is installed after the node exists.
pub(crate) async fn await_ready(node: &mut NodeSession<'_>) -> NodeResult {
    const SECONDS: u64 = 120;
    let cni_pending = node.config().settings().cni.name != CniName::Bridge;
    let deadline = node.deadline(SECONDS);
    loop {
        let why = match status(node).await? {
            Lookup::Found(found) => match Condition::ready(&found.status.conditions) {
                Some(ready) if ready.is_true() => return Ok(()),
                Some(ready) if cni_pending && lacks_plugin(&ready.message) => return Ok(()),
                Some(ready) => ready.message.clone(),
                None => "it reports no reason".to_owned(),
            },
            Lookup::Missing => "it is not registered in the cluster".to_owned(),
            Lookup::Unknown(why) => why,
        };
        if node.now() >= deadline {
            let why = format!("the node is not Ready after {SECONDS} s: {why}");
            return node.fail(ErrorClass::Retryable, why);
        }
        let wait = NodeStep::Api(ApiRoute::Kubelet, ClusterRequest::AwaitReady(node.name()));
        if node.step(wait).await?.has_failed {
            node.try_pause(deadline).await?;
        }
    }
}

fn lacks_plugin(message: &str) -> bool {
    let signs = [
        "network plugin",
        "networkpluginnotready",
        "networkready=false",
    ];
    signs.iter().any(|it| message.to_lowercase().contains(it))
}

/// Selects the kubelet of the manifest's release for its next start.
pub(crate) async fn select_release(node: &mut NodeSession<'_>) -> NodeResult {
    let program = paths::program(&node.release(), "kubelet");
    let link = node
        .files()
        .names
        .get(paths::KUBELET_LINK)
        .cloned()
        .flatten();
    if node.files().exists(&program) && link.as_ref() != Some(&program) {
        // The systemd unit may be new too. The link is changed last, because it records that this is done.
        node.require(NodeStep::ReloadUnits, "reload systemd")
            .await?;
        node.change(FileChange::Link(paths::KUBELET_LINK.to_owned(), program));
    }
    Ok(())
}

/// Restarts the kubelet. Returns the node's time before the restart.
async fn restart(node: &mut NodeSession<'_>, kill: bool) -> NodeResult<String> {
    let step = NodeStep::RestartKubelet { kill };
    let time = node.require(step, "restart the kubelet").await?;
    node.remove(paths::KUBELET_OUTDATED);
    Ok(time.trim().to_owned())
}

/// Restarts the kubelet, and returns whether it then reports its status to the API.
pub(crate) async fn reports_after_restart(node: &mut NodeSession<'_>) -> NodeResult<bool> {
    // Wait a second: timestamps have whole seconds, and the last report before the restart must not count as a new one.
    node.step(NodeStep::Pause(Span::from_secs(1))).await?;
    let since = restart(node, false).await?;
    let deadline = node.deadline(TIMEOUT_S);
    loop {
        let found = status(node).await?.found().unwrap_or_default();
        let ready = Condition::ready(&found.status.conditions);
        if ready.is_some_and(|it| it.last_heartbeat_time >= since) {
            return Ok(true);
        }
        if !node.try_pause(deadline).await? {
            return Ok(false);
        }
    }
}

/// Points the kubelet at the node's own API proxy, so that it needs neither a load balancer nor DNS.
pub(crate) async fn route_through_proxy(node: &mut NodeSession<'_>) -> NodeResult {
    let config = api::kubeconfig(node, paths::KUBELET_CONF)?;
    if config.server() != api::proxy_url() {
        node.write(paths::KUBELET_OUTDATED, "");
        let config = config.with_server(&api::proxy_url());
        node.write(paths::KUBELET_CONF, config.to_string());
    }
    if node.files().exists(paths::KUBELET_OUTDATED) {
        restart(node, true).await?;
    }
    Ok(())
}

/// Returns the release of the running kubelet; empty if the API does not report it.
pub(crate) async fn release(node: &mut NodeSession<'_>) -> NodeResult<String> {
    let found = status(node).await?.found().unwrap_or_default();
    Ok(found.status.node_info.kubelet_version)
}

/// Changes the arguments for the kubelet's next start. `change` returns `None` to drop an argument.
pub(crate) fn change_arguments(
    node: &mut NodeSession<'_>,
    change: impl Fn(&str) -> Option<String>,
) {
    let Some(old) = node.files().text(paths::KUBELET_FLAGS) else {
        return;
    };
    // The file is `KUBELET_KUBEADM_ARGS="--a=b --c=d"`.
    let [before, arguments, after] = old.splitn(3, '"').collect::<Vec<_>>()[..] else {
        return;
    };
    let arguments: Vec<_> = arguments.split(' ').filter_map(change).collect();
    let text = format!("{before}\"{}\"{after}", arguments.join(" "));
    if text != old {
        node.change(FileChange::Write {
            path: paths::KUBELET_FLAGS.to_owned(),
            text,
            is_public: true,
        });
    }
}

/// Upgrades the kubelet to the manifest's release, and points it at the node's proxy.
pub(crate) async fn upgrade(node: &mut NodeSession<'_>) -> NodeResult {
    // A worker may have skipped the release of kubeadm that removes this argument.
    if node.config().release().refuses_pod_infra_image() {
        let is_obsolete = |it: &str| it.starts_with("--pod-infra-container-image=");
        change_arguments(node, |it| (!is_obsolete(it)).then(|| it.to_owned()));
    }
    select_release(node).await?;
    route_through_proxy(node).await?;
    if release(node).await? == node.release() {
        return Ok(());
    }
    restart(node, false).await?;
    let deadline = node.deadline(120);
    loop {
        let found = release(node).await?;
        if found == node.release() {
            return Ok(());
        }
        let why = format!("after its restart the kubelet still has version {found}");
        node.pause_or_fail(deadline, &why).await?;
    }
}

fn rollback_change() -> FileChange {
    let (backup, config) = (paths::KUBELET_BACKUP, paths::KUBELET_CONFIG);
    FileChange::Copy(backup.to_owned(), config.to_owned())
}

/// Rolls back an unfinished change of the kubelet's settings, because it is unknown whether the kubelet works with
/// them.
pub(crate) async fn revert(node: &mut NodeSession<'_>) -> NodeResult {
    if node.files().exists(paths::KUBELET_BACKUP) {
        node.change(rollback_change());
        // Wait for the kubelet's status report. A late report could be mistaken for proof that the next settings work.
        reports_after_restart(node).await?;
        node.remove(paths::KUBELET_BACKUP);
    }
    node.send_changes().await
}

/// Applies the cluster's kubelet settings, and restarts the kubelet if they have changed. Its pods keep running.
pub(crate) async fn update_settings(node: &mut NodeSession<'_>) -> NodeResult {
    let (backup, config) = (paths::KUBELET_BACKUP, paths::KUBELET_CONFIG);
    let failsafe = NodeStep::Failsafe {
        name: "kubelet",
        after: FAILSAFE_DELAY,
        condition: backup.to_owned(),
        steps: vec![
            NodeStep::Change(vec![rollback_change()]),
            NodeStep::RestartKubelet { kill: false },
            NodeStep::Change(vec![FileChange::Remove(backup.to_owned())]),
        ],
    };
    node.step(failsafe).await?;
    if node.files().exists(config) {
        node.change(FileChange::Copy(config.to_owned(), backup.to_owned()));
    }
    let mut fetch = kubeadm::command(node, KubeadmCommand::FetchKubeletConfig);
    if node.files().text(paths::ADMIN_CONF).is_some() {
        fetch = fetch.at(node, &api::proxy_url())?;
    }
    let fetched = fetch.run(node).await;
    if node.has_lost_response() {
        return fetched.map(drop);
    }
    node.read_texts(vec![backup.to_owned(), config.to_owned()])
        .await?;
    let is_same = node.files().text(backup) == node.files().text(config);
    if is_same || fetched.is_ok() && reports_after_restart(node).await? {
        node.remove(backup);
        node.send_changes().await?;
        return fetched.map(drop);
    }
    let log = node.step(NodeStep::Log(None)).await?.output;
    revert(node).await?;
    fetched?;
    let why = format!(
        "the kubelet does not start with the settings in spec.kubernetes.kubelet, so its \
         previous settings were restored: {}",
        last_error(&log, &["err", "fail", "invalid"])
    );
    node.fail(ErrorClass::Invalid, why)
}
