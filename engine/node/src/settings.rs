//! Applies the manifest's settings to a node, and the settings that all nodes share to the cluster.

use crate::api::{self, StoredConfig};
use crate::config::{NodeRegistration, ServerFile};
use crate::files::FileChange;
use crate::node::{NodeResult, NodeRole, NodeSession};
use crate::static_pod::Component;
use crate::step::KubeadmCommand;
use crate::{encryption, kubeadm, kubelet, paths, pods, proxy};
use quorate_model::resource::NodeSettings;

/// The annotation on kubeadm's ConfigMap that stores a hash of the cluster's current settings.
const HASH_ANNOTATION: &str = "quorate.dev/settings";

/// The annotation's value while the cluster's settings are unknown.
const CHANGING: &str = "changing";

/// The manifest's settings for a role, one per line.
fn desired(node: &NodeSession<'_>, role: NodeRole) -> String {
    let config = node.config();
    let settings = match role {
        NodeRole::ControlPlane => NodeSettings::of_control_plane(config.settings()),
        NodeRole::Worker => NodeSettings::of_worker(config.settings()),
    };
    settings.to_string()
}

/// The hash of the manifest's settings, or an empty string if it has none.
fn desired_hash(node: &NodeSession<'_>) -> String {
    let settings = desired(node, NodeRole::ControlPlane);
    if settings.is_empty() {
        settings
    } else {
        pods::marker_for(&settings)
    }
}

/// Whether the manifest has any Kubernetes settings.
pub(crate) fn are_configured(node: &NodeSession<'_>) -> bool {
    !desired_hash(node).is_empty()
}

/// Whether the cluster has the manifest's settings, so that a node which joins gets them.
pub(crate) fn cluster_is_current(node: &NodeSession<'_>, stored: &StoredConfig) -> bool {
    stored.metadata.annotation(HASH_ANNOTATION) == desired_hash(node)
}

/// Records that the cluster has the manifest's settings.
pub(crate) async fn record_in_cluster(node: &mut NodeSession<'_>) -> NodeResult {
    let hash = desired_hash(node);
    api::annotate_cluster(node, HASH_ANNOTATION, &hash).await
}

/// Records that the node has the manifest's settings.
pub(crate) fn record_on_node(node: &mut NodeSession<'_>, role: NodeRole) {
    let settings = desired(node, role);
    node.write(paths::SETTINGS, format!("{}\n", settings.trim_end()));
    node.remove(paths::SETTINGS_CHANGING);
}

/// Starts a change if the node's settings differ or are unknown, and returns whether it did. Until the change finishes,
/// the machine reports the fingerprint 0, which matches no spec. So an interrupted change is resumed even if the
/// manifest is reverted.
fn start_change(node: &mut NodeSession<'_>, role: NodeRole) -> bool {
    let is_same = node.files().trimmed_text(paths::SETTINGS) == desired(node, role).trim_end();
    if is_same && !node.files().exists(paths::SETTINGS_CHANGING) {
        return false;
    }
    if node.files().exists(role.marker_path()) {
        node.write(role.marker_path(), "0\n");
    }
    node.write(paths::SETTINGS_CHANGING, "");
    true
}

pub(crate) async fn update_worker(node: &mut NodeSession<'_>) -> NodeResult {
    if start_change(node, NodeRole::Worker) {
        kubelet::update_settings(node).await?;
        record_on_node(node, NodeRole::Worker);
    }
    Ok(())
}

pub(crate) async fn update_control_plane(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
) -> NodeResult {
    let kube_proxy_lines = |settings: &str| -> Vec<String> {
        let lines = settings
            .lines()
            .filter(|line| line.starts_with("kubeProxy."));
        lines.map(str::to_owned).collect()
    };
    let changes_kube_proxy = node.files().exists(paths::SETTINGS_CHANGING)
        || kube_proxy_lines(node.files().trimmed_text(paths::SETTINGS))
            != kube_proxy_lines(&desired(node, NodeRole::ControlPlane));
    if !start_change(node, NodeRole::ControlPlane) {
        return Ok(());
    }
    let values = kubeadm::current_values(node).await?;
    let config = node.config().init(registration, &values);
    replace_pods(node, &config).await?;
    let stored = api::stored_config(node).await?;
    if !cluster_is_current(node, &stored) {
        let is_unknown = stored.metadata.annotation(HASH_ANNOTATION) == CHANGING;
        upload(
            node,
            registration,
            &config,
            changes_kube_proxy || is_unknown,
        )
        .await?;
    }
    kubelet::update_settings(node).await?;
    record_on_node(node, NodeRole::ControlPlane);
    Ok(())
}

/// Has kubeadm render the static pods again, and replaces those that differ, one at a time.
async fn replace_pods(node: &mut NodeSession<'_>, config: &str) -> NodeResult {
    let dir = paths::RENDERED_PODS;
    node.change(FileChange::Remove(dir.to_owned()));
    node.change(FileChange::CreateDir(dir.to_owned()));
    let render = kubeadm::command(node, KubeadmCommand::RenderPods);
    render.with_config(config.to_owned()).run(node).await?;
    node.read_texts(vec![format!("{dir}/kube-*.yaml")]).await?;
    let mut rendered = Vec::new();
    for component in Component::KUBERNETES {
        rendered.push((component, node.pod_at(&component.path_in(dir))?));
    }
    node.remove(dir);
    for (component, pod) in rendered {
        pods::replace(node, component, pod).await?;
    }
    pods::return_to_rotation(node).await
}

/// Stores the settings of all nodes in the cluster.
async fn upload(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    config: &str,
    changes_kube_proxy: bool,
) -> NodeResult {
    // Invalidate the hash first. Otherwise an interruption could leave the new settings with the old hash, and
    // reverting the manifest would then change nothing.
    api::annotate_cluster(node, HASH_ANNOTATION, CHANGING).await?;
    kubeadm::upload_config(node, Some(registration)).await?;
    let phase = |node: &NodeSession<'_>, command| {
        let run = kubeadm::command(node, command).with_config(config.to_owned());
        run.at(node, api::LOCAL_URL)
    };
    let upload_kubelet = phase(node, KubeadmCommand::UploadKubeletConfig)?;
    upload_kubelet.run(node).await?;
    let kube_proxy = api::system_config_map("kube-proxy");
    if changes_kube_proxy && api::config_map(node, kube_proxy).await?.is_some() {
        let install = phase(node, KubeadmCommand::InstallKubeProxy)?;
        install.run(node).await?;
        // kubeadm has reset kube-proxy's kubeconfig to the API's host name. Pointing it at the proxy again also
        // restarts the pods, which then read their new settings.
        proxy::route_kube_proxy(node).await?;
    }
    record_in_cluster(node).await
}

/// Writes files that the API server reads. A file that needs a new key is created only once, because losing a key loses
/// all data that is encrypted with it.
pub(crate) async fn write_server_files(
    node: &mut NodeSession<'_>,
    files: &[ServerFile],
) -> NodeResult {
    for file in files {
        let is_write_once = has_hash(&file.name) || encryption::needs_key(&file.text);
        if !(is_write_once && node.files().exists(&file.path())) {
            let text = encryption::with_new_key(node, &file.text).await?;
            node.write(&file.path(), text);
        }
    }
    Ok(())
}

/// Whether a file's name contains a hash of its content.
fn has_hash(name: &str) -> bool {
    let stem = name.rsplit_once('.').map_or("", |(stem, _)| stem);
    stem.rsplit_once('-')
        .is_some_and(|(_, hash)| hash.len() == 16)
}

/// Removes the files with a hash in their name that the API server no longer reads.
pub(crate) fn remove_unused_files(node: &mut NodeSession<'_>) {
    let files = node.files();
    let pod = files.trimmed_text(&Component::ApiServer.path());
    let all = files
        .paths()
        .filter(|it| it.starts_with(paths::SERVER_FILES));
    let unused = all.filter(|path| has_hash(path) && !pod.contains(path));
    for path in unused.map(str::to_owned).collect::<Vec<_>>() {
        node.remove(&path);
    }
}
