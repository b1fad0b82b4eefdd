//! Upgrades a control plane node's static pods to the manifest's release. The first node also upgrades the cluster.

use crate::api::{self, StoredConfig};
use crate::config::NodeRegistration;
use crate::files::FileChange;
use crate::node::{NodeResult, NodeSession};
use crate::static_pod::{Component, image_tag};
use crate::step::{ApiRoute, ClusterRequest, KubeadmCommand, NodeStep};
use crate::{kubeadm, kubelet, paths, proxy};
use quorate_model::call::ErrorClass;

/// The first patch release of etcd 3.5 from which an upgrade to 3.6 is safe. 3.6 reads membership data that 3.5 writes
/// but does not use. In earlier releases, all members that joined as learners remain learners in this data, and 3.6
/// does not start with more than one learner (etcd issues 19557 and 20793).
const SAFE_ETCD_3_5: u32 = 24;

/// Upgrades the static pods with kubeadm. Does nothing if the pods and the cluster already have the manifest's release.
pub(crate) async fn upgrade(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    stored: &StoredConfig,
) -> NodeResult {
    let release = node.release();
    let mut has_old_pod = false;
    for component in Component::KUBERNETES {
        has_old_pod |= node.pod(component)?.tag() != release;
    }
    // `kubeadm upgrade apply` updates the stored version before it finishes. So the marker `apply` makes an interrupted
    // run repeat that command, whose work `kubeadm upgrade node` would not complete.
    let command = if stored.kubernetes_version != release
        || node.files().trimmed_text(paths::UPGRADING) == "apply"
    {
        check_etcd(node, registration, &stored.kubernetes_version).await?;
        // kubeadm renders the new pods from its configuration in the cluster, which therefore needs the current
        // settings, in an API version that the new release reads.
        kubeadm::upload_config(node, Some(registration)).await?;
        node.write(paths::UPGRADING, "apply\n");
        KubeadmCommand::UpgradeCluster
    } else if has_old_pod || node.files().exists(paths::UPGRADING) {
        node.write(paths::UPGRADING, "");
        KubeadmCommand::UpgradeNode
    } else {
        return Ok(());
    };
    kubelet::require_running(node).await?;
    proxy::disable_own_server(node).await?;
    let upgrade = kubeadm::command(node, command).at(node, &api::proxy_url())?;
    let remove_marker = FileChange::Remove(paths::UPGRADING.to_owned());
    upgrade.then([remove_marker]).run(node).await?;
    api::await_api_server(node, 120, " after the upgrade").await
}

/// The minor and patch version of an etcd 3 image.
fn etcd_version(image: &str) -> Option<(u32, u32)> {
    let tag = image_tag(image)
        .trim_start_matches('v')
        .strip_prefix("3.")?;
    let mut numbers = tag.split(['.', '-']).map(|it| it.parse().ok());
    numbers.next()?.zip(numbers.next()?)
}

/// Refuses an upgrade to etcd 3.6 that would stop the cluster.
async fn check_etcd(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    current: &str,
) -> NodeResult {
    let release = node.release();
    let config = node
        .config()
        .init(registration, &kubeadm::local_values(node, &release)?);
    let list = kubeadm::command(node, KubeadmCommand::ListImages).with_config(config);
    let images = list.attempt(node).await?.output;
    let new_image = images.lines().find(|image| image.contains("/etcd:"));
    if new_image
        .and_then(etcd_version)
        .is_some_and(|(minor, _)| minor <= 5)
    {
        return Ok(());
    }
    let list = NodeStep::Api(ApiRoute::Local, ClusterRequest::ListEtcdImages);
    let response = node.step(list).await?;
    if response.has_failed || response.output.trim().is_empty() {
        let why = "cannot read the versions of etcd in the cluster";
        return node.fail(ErrorClass::Retryable, why);
    }
    let versions = response.output.lines().filter_map(etcd_version);
    match versions.filter(|(minor, _)| *minor == 5).min() {
        Some((_, patch)) if patch < SAFE_ETCD_3_5 => {
            let minor = current.rsplit_once('.').map_or(current, |(minor, _)| minor);
            let why = format!(
                "the cluster has etcd 3.5.{patch}, which cannot be upgraded safely to the etcd of {release}: \
                 upgrade to the newest patch release of {minor} first, which has 3.5.{SAFE_ETCD_3_5} or newer"
            );
            node.fail(ErrorClass::Invalid, why)
        }
        _ => Ok(()),
    }
}
