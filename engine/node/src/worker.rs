//! Updates a worker node to match the manifest.

use crate::files::FileChange;
use crate::node::{Finished, LockMode, NodeResult, NodeSession};
use crate::static_pod::Component;
use crate::step::KubeadmCommand;
use crate::{kubeadm, kubelet, paths, settings};
use quorate_model::call::ErrorClass;
use quorate_model::resource::NodeMetadata;
use quorate_placement::label::{REGION, ZONE};

/// Updates a worker's release and kubelet settings. Does not update a control plane node, which has its own procedure.
/// `topology` has the values of the node's region and zone labels.
///
/// # Errors
/// `Invalid` if the kubelet does not start with the new settings, in which case the old ones are restored. `Busy` if
/// the release is not installed yet.
pub async fn update_worker(
    mut node: NodeSession<'_>,
    topology: Option<(String, String)>,
) -> NodeResult<Finished> {
    node.start("update the worker", LockMode::Exclusive).await?;
    kubeadm::check_programs(&mut node).await?;
    if node.files().text(paths::KUBELET_CONF).is_none() {
        return node.fail(ErrorClass::Retryable, "this machine is not a node");
    }
    create_pod_dir(&mut node);
    if !node.has_pod(Component::ApiServer) {
        kubelet::revert(&mut node).await?;
        if kubelet::release(&mut node).await? != node.release() {
            let upgrade = kubeadm::command(&node, KubeadmCommand::UpgradeNode);
            upgrade.run(&mut node).await?;
        }
        if let Some((region, zone)) = topology {
            // At each start, a kubelet resets these two labels to the values in its arguments, so update the arguments.
            kubelet::change_arguments(&mut node, |it| Some(with_topology(it, &region, &zone)));
        }
        kubelet::upgrade(&mut node).await?;
        settings::update_worker(&mut node).await?;
    }
    kubelet::await_ready(&mut node).await?;
    node.finish(()).await
}

/// The values of a node's region and zone labels.
#[must_use]
pub fn region_and_zone(metadata: &NodeMetadata) -> Option<(String, String)> {
    let value = |key: &str| Some(metadata.labels.iter().find(|it| it.0 == key)?.1.clone());
    value(REGION).zip(value(ZONE))
}

/// kubeadm does not create the static pod directory on workers. Without it, the kubelet logs an error every second.
pub(crate) fn create_pod_dir(node: &mut NodeSession<'_>) {
    if !node.files().exists(paths::MANIFESTS) {
        node.change(FileChange::CreateDir(paths::MANIFESTS.to_owned()));
    }
}

/// Replaces the region and zone in a `--node-labels` argument. Returns other kubelet arguments unchanged.
fn with_topology(argument: &str, region: &str, zone: &str) -> String {
    let Some(labels) = argument.strip_prefix("--node-labels=") else {
        return argument.to_owned();
    };
    let relabel = |label: &str| match label.split_once('=') {
        Some((key @ REGION, _)) => format!("{key}={region}"),
        Some((key @ ZONE, _)) => format!("{key}={zone}"),
        _ => label.to_owned(),
    };
    let labels: Vec<_> = labels.split(',').map(relabel).collect();
    format!("--node-labels={}", labels.join(","))
}
