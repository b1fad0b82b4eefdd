//! Brings the manifest's settings to a node, and those that hold for all nodes to the cluster.

use crate::api::{self, KeptConfig};
use crate::config::{NodeRegistration, ServerFile};
use crate::files::FileChange;
use crate::node::{NodeResult, NodeRole, NodeSession};
use crate::static_pod::Component;
use crate::step::KubeadmCommand;
use crate::{encryption, kubeadm, kubelet, paths, pods, proxy};
use quorate_model::resource::NodeSettings;

/// The annotation of kubeadm's ConfigMap with a hash of the settings that the cluster has.
const CLUSTER_MARK: &str = "quorate.dev/settings";

/// Its value while nobody knows.
const CHANGING: &str = "changing";

/// The manifest's settings for a role, one a line.
fn wanted(node: &NodeSession<'_>, role: NodeRole) -> String {
    let config = node.config();
    let settings = match role {
        NodeRole::ControlPlane => NodeSettings::of_control_plane(config.settings()),
        NodeRole::Worker => NodeSettings::of_worker(config.settings()),
    };
    settings.to_string()
}

/// The mark of the manifest's settings; empty if it has none.
fn wanted_mark(node: &NodeSession<'_>) -> String {
    let all = wanted(node, NodeRole::ControlPlane);
    if all.is_empty() {
        all
    } else {
        pods::mark_of(&all)
    }
}

/// Whether the manifest has settings.
pub(crate) fn are_any(node: &NodeSession<'_>) -> bool {
    !wanted_mark(node).is_empty()
}

/// Whether the cluster has the manifest's settings, so that a node which joins gets them.
pub(crate) fn cluster_has_them(node: &NodeSession<'_>, kept: &KeptConfig) -> bool {
    kept.metadata.annotation(CLUSTER_MARK) == wanted_mark(node)
}

/// Notes that it has them.
pub(crate) async fn mark_cluster(node: &mut NodeSession<'_>) -> NodeResult {
    let mark = wanted_mark(node);
    api::annotate_cluster(node, CLUSTER_MARK, &mark).await
}

/// Notes that the node has them.
pub(crate) fn store(node: &mut NodeSession<'_>, role: NodeRole) {
    let settings = wanted(node, role);
    node.write(paths::SETTINGS, format!("{}\n", settings.trim_end()));
    node.remove(paths::SETTINGS_CHANGING);
}

/// Begins a change if the node's settings differ, or are unknown. Until its end the machine reports that it differs
/// from every spec, also from the old one.
fn begin(node: &mut NodeSession<'_>, role: NodeRole) -> bool {
    let is_same = node.files().mark(paths::SETTINGS) == wanted(node, role).trim_end();
    if is_same && !node.files().exists(paths::SETTINGS_CHANGING) {
        return false;
    }
    if node.files().exists(role.mark()) {
        node.write(role.mark(), "0\n");
    }
    node.write(paths::SETTINGS_CHANGING, "");
    true
}

pub(crate) async fn update_worker(node: &mut NodeSession<'_>) -> NodeResult {
    if begin(node, NodeRole::Worker) {
        kubelet::update_settings(node).await?;
        store(node, NodeRole::Worker);
    }
    Ok(())
}

pub(crate) async fn update_control_plane(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
) -> NodeResult {
    let of_kube_proxy = |all: &str| -> Vec<String> {
        let lines = all.lines().filter(|line| line.starts_with("kubeProxy."));
        lines.map(str::to_owned).collect()
    };
    let changes_kube_proxy = node.files().exists(paths::SETTINGS_CHANGING)
        || of_kube_proxy(node.files().mark(paths::SETTINGS))
            != of_kube_proxy(&wanted(node, NodeRole::ControlPlane));
    if !begin(node, NodeRole::ControlPlane) {
        return Ok(());
    }
    let values = kubeadm::current_values(node).await?;
    let config = node.config().init(registration, &values);
    replace_pods(node, &config).await?;
    let kept = api::kept_config(node).await?;
    if !cluster_has_them(node, &kept) {
        let is_unknown = kept.metadata.annotation(CLUSTER_MARK) == CHANGING;
        upload(
            node,
            registration,
            &config,
            changes_kube_proxy || is_unknown,
        )
        .await?;
    }
    kubelet::update_settings(node).await?;
    store(node, NodeRole::ControlPlane);
    Ok(())
}

/// Lets kubeadm make the static pods anew, and replaces those that differ, one after the other.
async fn replace_pods(node: &mut NodeSession<'_>, config: &str) -> NodeResult {
    let folder = paths::RENDERED_PODS;
    node.change(FileChange::Remove(folder.to_owned()));
    node.change(FileChange::MakeFolder(folder.to_owned()));
    let render = kubeadm::command(node, KubeadmCommand::RenderPods);
    render.with_config(config.to_owned()).run(node).await?;
    node.read_texts(vec![format!("{folder}/kube-*.yaml")])
        .await?;
    let mut rendered = Vec::new();
    for component in Component::KUBERNETES {
        rendered.push((component, node.pod_at(&component.path_in(folder))?));
    }
    node.remove(folder);
    for (component, pod) in rendered {
        pods::replace(node, component, pod).await?;
    }
    pods::serve_again(node).await
}

/// Stores the settings of all nodes in the cluster.
async fn upload(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    config: &str,
    changes_kube_proxy: bool,
) -> NodeResult {
    // Else the old mark would stand beside new settings, and a return to the old manifest would change nothing.
    api::annotate_cluster(node, CLUSTER_MARK, CHANGING).await?;
    kubeadm::upload_config(node, Some(registration)).await?;
    let phase = |node: &NodeSession<'_>, command| {
        let run = kubeadm::command(node, command).with_config(config.to_owned());
        run.at(node, api::LOCAL_URL)
    };
    let kubelets = phase(node, KubeadmCommand::UploadKubeletConfig)?;
    kubelets.run(node).await?;
    let kube_proxy = api::system_map("kube-proxy");
    if changes_kube_proxy && api::config_map(node, kube_proxy).await?.is_some() {
        let install = phase(node, KubeadmCommand::InstallKubeProxy)?;
        install.run(node).await?;
        // kubeadm has written the API's name into its kubeconfig, so this restarts the pods.
        proxy::lead_kube_proxy_through(node).await?;
    }
    mark_cluster(node).await
}

/// Writes files that the API server reads. One that needs a new key is made only once, because what is encrypted with
/// a lost key is lost, too.
pub(crate) async fn write_server_files(
    node: &mut NodeSession<'_>,
    files: &[ServerFile],
) -> NodeResult {
    for file in files {
        let is_final = has_hash(&file.name) || encryption::needs_key(&file.text);
        if !(is_final && node.files().exists(&file.path())) {
            let text = encryption::with_new_key(node, &file.text).await?;
            node.write(&file.path(), text);
        }
    }
    Ok(())
}

/// Whether the name of a file has a hash of its content.
fn has_hash(name: &str) -> bool {
    let stem = name.rsplit_once('.').map_or("", |(stem, _)| stem);
    stem.rsplit_once('-')
        .is_some_and(|(_, hash)| hash.len() == 16)
}

/// Removes such files if the API server no longer reads them.
pub(crate) fn remove_unused_files(node: &mut NodeSession<'_>) {
    let files = node.files();
    let pod = files.mark(&Component::ApiServer.path());
    let all = files
        .paths()
        .filter(|it| it.starts_with(paths::SERVER_FILES));
    let unused = all.filter(|path| has_hash(path) && !pod.contains(path));
    for path in unused.map(str::to_owned).collect::<Vec<_>>() {
        node.remove(&path);
    }
}
