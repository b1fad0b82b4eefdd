//! Procedures of a control plane that exists: its update to the spec, the timing of its etcd, and its end.

use crate::config::{NodeRegistration, ServerFile};
use crate::node::{Finished, NodeResult, NodeSession, Turn};
use crate::static_pod::Component;
use crate::step::{ApiRoute, NodeStep};
use crate::{
    api, certificates, init, join, kubeadm, kubelet, paths, pem, pods, proxy, settings, upgrade,
};
use quorate_model::call::ErrorClass;

/// Updates a control plane to the manifest: release, settings, and the names in its certificate. `files` are those
/// that its API server reads.
///
/// # Errors
/// `Invalid`: a component does not start with the settings and has its old ones again, or the change would destroy
/// the cluster. `Busy`: the release is not installed yet.
pub async fn update_control_plane(
    mut node: NodeSession<'_>,
    place: &NodeRegistration<'_>,
    files: &[ServerFile],
) -> NodeResult<Finished> {
    node.begin_on_control_plane("update the control plane", Turn::Alone)
        .await?;
    let result = update(&mut node, place, files).await;
    proxy::finish(node, result).await
}

async fn update(
    node: &mut NodeSession<'_>,
    place: &NodeRegistration<'_>,
    files: &[ServerFile],
) -> NodeResult {
    kubeadm::check_programs(node).await?;
    certificates::install_new_certificate(node);
    // First, because the kubelet runs the pods.
    kubelet::revert(node).await?;
    pods::revert_interrupted(node).await?;
    api::await_response_under_guard(node, 120).await?;
    check_encryption(node)?;
    settings::write_server_files(node, files).await?;
    finish_interrupted(node, place).await?;

    let mut kept = api::kept_config(node).await?;
    // The same file on all control planes, because they share kubeadm's configuration.
    if kept.signs_with_own_file() && !node.files().exists(paths::SIGNER) {
        let signer = pem::first(node.files().mark(paths::CA));
        node.write(paths::SIGNER, signer);
    }
    upgrade::upgrade(node, place, &kept).await?;
    proxy::use_own_server(node).await?;
    kubelet::upgrade(node).await?;
    proxy::lead_kube_proxy_through(node).await?;
    settings::update_control_plane(node, place).await?;
    settings::remove_unused_files(node);
    certificates::update_names(node, place).await?;
    let names = node.config().names();
    if kept.names() != names {
        // An upload may have brought them meanwhile.
        kept = api::kept_config(node).await?;
    }
    if kept.names() != names {
        kubeadm::upload_config(node, Some(place)).await?;
    }
    kubelet::await_ready(node).await
}

/// Refuses a manifest with which the API server could not read its Secrets any more.
fn check_encryption(node: &NodeSession<'_>) -> NodeResult {
    let files = node.files();
    let is_encrypted = files.exists(paths::KEYS) && files.mark(paths::ENCRYPTED) != "identity";
    if is_encrypted && !node.config().reads_keys() {
        let why = "Secrets in etcd are encrypted, and the API server needs the keys: apply \
                   `apiServer.encryption: {provider: identity}` first";
        return node.fail(ErrorClass::Invalid, why);
    }
    Ok(())
}

/// Finishes an init or a join that was interrupted after everything had started.
async fn finish_interrupted(
    node: &mut NodeSession<'_>,
    place: &NodeRegistration<'_>,
) -> NodeResult {
    match node.files().mark(paths::BEGUN) {
        init::BEGUN => {
            // kubeadm stores its configuration only near the end.
            let kept = api::find_kept_config(node, ApiRoute::Local).await?;
            let version = kept.map_or_else(|| node.release(), |it| it.kubernetes_version);
            let values = kubeadm::local_values(node, &version)?;
            init::run_kubeadm(node, place, &values, true).await
        }
        join::BEGUN => {
            join::mark_in_cluster(node).await?;
            let kept = api::await_kept_config(node, ApiRoute::Local, 60).await?;
            kubeadm::store_names(node, &kept);
            node.write(paths::BEGUN, join::DONE);
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Changes heartbeat interval and election timeout of a member of etcd, in milliseconds.
///
/// # Errors
/// The member or its API server does not come back.
pub async fn change_etcd_timing(
    mut node: NodeSession<'_>,
    timing: (u32, u32),
    fingerprint: u64,
) -> NodeResult<Finished> {
    node.begin("change etcd's timing", Turn::Alone).await?;
    let result = set_timing(&mut node, timing, fingerprint).await;
    proxy::finish(node, result).await
}

/// The mark of etcd's static pod with this timing. Machines store it, and a later release continues an interrupted change
/// by it, so the hashed text must not change.
fn timing_mark((heartbeat_ms, election_ms): (u32, u32)) -> String {
    pods::mark_of(&format!("({heartbeat_ms}, {election_ms})"))
}

async fn set_timing(
    node: &mut NodeSession<'_>,
    timing: (u32, u32),
    fingerprint: u64,
) -> NodeResult {
    kubeadm::check_programs(node).await?;
    if !node.has_pod(Component::Etcd) {
        return node.fail(ErrorClass::Retryable, "this machine has no etcd member");
    }
    let flags = [
        ("heartbeat-interval", timing.0),
        ("election-timeout", timing.1),
    ];
    let flags = flags.map(|(name, ms)| (name, ms.to_string()));
    let old = node.pod(Component::Etcd)?;
    let mut new = old.clone();
    for (name, ms) in &flags {
        new.set_flag(name, ms);
    }
    let mark = timing_mark(timing);
    if new != old {
        kubelet::require_running(node).await?;
        // From now on the machine differs from every spec.
        node.write(paths::MEMBER_MARK, "0\n");
        proxy::set_aside(node).await?;
        pods::write(node, Component::Etcd, new, &mark);
    }
    // Also after an interruption: the next member must not restart before this one is back.
    if node.pod(Component::Etcd)?.mark() == Some(&mark) {
        let deadline = node.deadline(180);
        pods::await_restart(node, Component::Etcd, &mark, deadline, "its new timing").await?;
    }
    api::await_response(node, 60, "").await?;
    proxy::use_own_server(node).await?;
    let kept = api::kept_config(node).await?;
    if flags
        .iter()
        .any(|(name, ms)| kept.etcd_argument(name) != Some(ms))
    {
        kubeadm::upload_config(node, None).await?;
    }
    node.write_fingerprint(paths::MEMBER_MARK, fingerprint);
    Ok(())
}

/// Ends the API server of a control plane whose member of etcd was removed. It would keep its connections and let
/// their requests wait: kubelets could not renew their leases, and their nodes would not be ready.
///
/// # Errors
/// Those of the driver.
pub async fn stop_api_server(mut node: NodeSession<'_>) -> NodeResult<Finished> {
    node.begin("stop the API server", Turn::Shared).await?;
    if node.has_pod(Component::ApiServer) {
        let pod = node.pod(Component::ApiServer)?;
        node.remove(&Component::ApiServer.path());
        // The kubelet would let it wait for these requests.
        if let Some(address) = pod.flag("advertise-address") {
            node.step(NodeStep::KillApiServer(address.to_owned()))
                .await?;
        }
    }
    node.finish(()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timing_mark_is_that_of_earlier_releases() {
        assert_eq!(timing_mark((100, 1000)), "7caee265dc3e4a41");
    }
}
