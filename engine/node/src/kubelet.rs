//! The kubelet of a node: its release, its way to the API, its settings, and what it reports.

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

/// After this time the node gives the kubelet its old settings by itself.
const FAILSAFE: Span = Span::from_secs(TIMEOUT_S + 90);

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

/// Comes before etcd gets another pod. A kubelet that hangs would restart it when it works again, which may be when
/// the other members cannot do without it. One with another address for its health is not asked.
pub(crate) async fn require_running(node: &mut NodeSession<'_>) -> NodeResult {
    let config = node.config();
    let mut settings = config.settings().kubelet.keys();
    if settings.any(|name| name.starts_with("healthz")) {
        return Ok(());
    }
    let deadline = node.deadline(20);
    while node.step(NodeStep::ProbeKubelet).await?.has_failed {
        let why = "the kubelet does not respond, but is needed to restart etcd";
        node.wait(deadline, why).await?;
    }
    Ok(())
}

/// The cause if no API server answers this node. None if one does, also with a refusal.
pub(crate) async fn why_cut_off(node: &mut NodeSession<'_>) -> NodeResult<Option<String>> {
    const SIGNS: [&str; 7] = [
        "refused",
        "reset by peer",
        "eof",
        "timeout",
        "timed out",
        "deadline exceeded",
        "serviceunavailable",
    ];
    Ok(match status(node).await? {
        Lookup::Unknown(why) if SIGNS.iter().any(|it| why.to_lowercase().contains(it)) => Some(why),
        Lookup::Unknown(_) | Lookup::Found(_) | Lookup::Missing => None,
    })
}

/// Waits until the node is ready, or lacks only a network plugin that is installed once it exists.
pub(crate) async fn await_ready(node: &mut NodeSession<'_>) -> NodeResult {
    const SECONDS: u64 = 120;
    let plugin_follows = node.config().settings().cni.name != CniName::Bridge;
    let deadline = node.deadline(SECONDS);
    loop {
        let why = match status(node).await? {
            Lookup::Found(found) => match Condition::ready(&found.status.conditions) {
                Some(ready) if ready.is_true() => return Ok(()),
                Some(ready) if plugin_follows && lacks_plugin(&ready.message) => return Ok(()),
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
            node.waits(deadline).await?;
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
        // Its unit may be new, too. The link comes last, because it says that this is done.
        node.require(NodeStep::ReloadUnits, "reload systemd")
            .await?;
        node.change(FileChange::Link(paths::KUBELET_LINK.to_owned(), program));
    }
    Ok(())
}

/// Returns the node's time before the restart.
async fn restart(node: &mut NodeSession<'_>, kill: bool) -> NodeResult<String> {
    let step = NodeStep::RestartKubelet { kill };
    let time = node.require(step, "restart the kubelet").await?;
    node.remove(paths::KUBELET_OUTDATED);
    Ok(time.trim().to_owned())
}

/// Restarts it. Returns whether it has reported to the API since.
pub(crate) async fn reports_after_restart(node: &mut NodeSession<'_>) -> NodeResult<bool> {
    // Reports have whole seconds, and the last one before the restart must not count.
    node.step(NodeStep::Pause(Span::from_secs(1))).await?;
    let since = restart(node, false).await?;
    let deadline = node.deadline(TIMEOUT_S);
    loop {
        let found = status(node).await?.found().unwrap_or_default();
        let ready = Condition::ready(&found.status.conditions);
        if ready.is_some_and(|it| it.last_heartbeat_time >= since) {
            return Ok(true);
        }
        if !node.waits(deadline).await? {
            return Ok(false);
        }
    }
}

/// Lets the kubelet use the node's proxy, so that it needs neither a load balancer nor DNS.
pub(crate) async fn lead_through_proxy(node: &mut NodeSession<'_>) -> NodeResult {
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

/// The release of the running kubelet; empty if the API does not say.
pub(crate) async fn release(node: &mut NodeSession<'_>) -> NodeResult<String> {
    let found = status(node).await?.found().unwrap_or_default();
    Ok(found.status.node_info.kubelet_version)
}

/// Changes the arguments of the kubelet's next start. `change` returns none to drop one.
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

/// Lets the kubelet run the manifest's release, through the node's proxy.
pub(crate) async fn upgrade(node: &mut NodeSession<'_>) -> NodeResult {
    // A worker may have skipped the release of kubeadm that removes this argument.
    if node.config().release().refuses_pod_infra_image() {
        let is_obsolete = |it: &str| it.starts_with("--pod-infra-container-image=");
        change_arguments(node, |it| (!is_obsolete(it)).then(|| it.to_owned()));
    }
    select_release(node).await?;
    lead_through_proxy(node).await?;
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
        node.wait(deadline, &why).await?;
    }
}

fn reversion() -> FileChange {
    let (kept, config) = (paths::KUBELET_BEFORE, paths::KUBELET_CONFIG);
    FileChange::Copy(kept.to_owned(), config.to_owned())
}

/// Takes an unfinished change of settings back: nobody knows which ones the kubelet has read, and whether it runs.
pub(crate) async fn revert(node: &mut NodeSession<'_>) -> NodeResult {
    if node.files().exists(paths::KUBELET_BEFORE) {
        node.change(reversion());
        // Else its report could come so late that it passes for one with the next settings.
        reports_after_restart(node).await?;
        node.remove(paths::KUBELET_BEFORE);
    }
    node.send_changes().await
}

/// Gives the kubelet the settings that the cluster has for all nodes, and restarts it if they differ. Its pods continue.
pub(crate) async fn update_settings(node: &mut NodeSession<'_>) -> NodeResult {
    let (kept, config) = (paths::KUBELET_BEFORE, paths::KUBELET_CONFIG);
    let failsafe = NodeStep::Failsafe {
        name: "kubelet",
        after: FAILSAFE,
        condition: kept.to_owned(),
        steps: vec![
            NodeStep::Change(vec![reversion()]),
            NodeStep::RestartKubelet { kill: false },
            NodeStep::Change(vec![FileChange::Remove(kept.to_owned())]),
        ],
    };
    node.step(failsafe).await?;
    if node.files().exists(config) {
        node.change(FileChange::Copy(config.to_owned(), kept.to_owned()));
    }
    let mut fetch = kubeadm::command(node, KubeadmCommand::FetchKubeletConfig);
    if node.files().text(paths::ADMIN_CONF).is_some() {
        fetch = fetch.at(node, &api::proxy_url())?;
    }
    let fetched = fetch.run(node).await;
    if node.is_cut_off() {
        return fetched.map(drop);
    }
    node.read_texts(vec![kept.to_owned(), config.to_owned()])
        .await?;
    let is_same = node.files().text(kept) == node.files().text(config);
    if is_same || fetched.is_ok() && reports_after_restart(node).await? {
        node.remove(kept);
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
