//! Updates a worker to the manifest.

use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeSession, Turn};
use crate::static_pod::Component;
use crate::step::KubeadmCommand;
use crate::{kubeadm, kubelet, paths, settings};
use quorate_model::call::ErrorClass;
use quorate_model::resource::NodeMetadata;
use quorate_placement::label::{REGION, ZONE};

/// Updates the release of a worker and the settings of its kubelet. Leaves a control plane alone, which has its own
/// procedure. `place` has the values of its labels for region and zone.
///
/// # Errors
/// `Invalid`: the kubelet does not start with the settings, and has its old ones again. `Busy`: the release is not
/// installed yet.
pub async fn update_worker(
    mut node: NodeSession<'_>,
    registration: Option<(String, String)>,
) -> NodeResult<Finished> {
    node.begin("update the worker", Turn::Alone).await?;
    kubeadm::check_programs(&mut node).await?;
    if node.files().text(paths::KUBELET_CONF).is_none() {
        return node.fail(ErrorClass::Retryable, "this machine is not a node");
    }
    make_pod_folder(&mut node);
    if !node.has_pod(Component::ApiServer) {
        kubelet::revert(&mut node).await?;
        if kubelet::release(&mut node).await? != node.release() {
            let upgrade = kubeadm::command(&node, KubeadmCommand::UpgradeNode);
            upgrade.run(&mut node).await?;
        }
        if let Some((region, zone)) = registration {
            // At each start, a kubelet sets these two labels to the values with which it has joined.
            kubelet::change_arguments(&mut node, |it| Some(with_place(it, &region, &zone)));
        }
        kubelet::upgrade(&mut node).await?;
        settings::update_worker(&mut node).await?;
    }
    kubelet::await_ready(&mut node).await?;
    node.finish(()).await
}

/// The values of a node's labels for region and zone.
#[must_use]
pub fn region_and_zone(metadata: &NodeMetadata) -> Option<(String, String)> {
    let value = |key: &str| Some(metadata.labels.iter().find(|it| it.0 == key)?.1.clone());
    value(REGION).zip(value(ZONE))
}

/// kubeadm does not make the folder of static pods on workers. Without it the kubelet logs an error every second.
pub(crate) fn make_pod_folder(node: &mut NodeSession<'_>) {
    if !node.files().exists(paths::MANIFESTS) {
        node.change(FileChange::MakeFolder(paths::MANIFESTS.to_owned()));
    }
}

/// An argument of the kubelet, with other values if it has these labels.
fn with_place(argument: &str, region: &str, zone: &str) -> String {
    let Some(labels) = argument.strip_prefix("--node-labels=") else {
        return argument.to_owned();
    };
    let label = |label: &str| match label.split_once('=') {
        Some((key @ REGION, _)) => format!("{key}={region}"),
        Some((key @ ZONE, _)) => format!("{key}={zone}"),
        _ => label.to_owned(),
    };
    let labels: Vec<_> = labels.split(',').map(label).collect();
    format!("--node-labels={}", labels.join(","))
}
