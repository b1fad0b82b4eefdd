//! Procedures for an existing control plane node: updating it, changing etcd's timing, and stopping its API server.

use crate::config::{NodeRegistration, ServerFile};
use crate::node::{Finished, LockMode, NodeResult, NodeSession};
use crate::static_pod::Component;
use crate::step::{ApiRoute, NodeStep};
use crate::{
    api, certificates, init, join, kubeadm, kubelet, paths, pem, pods, proxy, settings, upgrade,
};
use quorate_model::call::ErrorClass;

/// Updates a control plane node to the manifest's release, settings and certificate SANs. `files` are the files that
/// its API server reads.
///
/// # Errors
/// `Invalid`: a component did not start with the new settings and was rolled back, or the change would destroy the
/// cluster. `Busy`: the release is not installed yet.
pub async fn update_control_plane(
    mut node: NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    files: &[ServerFile],
) -> NodeResult<Finished> {
    node.start_on_control_plane("update the control plane", LockMode::Exclusive)
        .await?;
    let result = update(&mut node, registration, files).await;
    proxy::finish(node, result).await
}

async fn update(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    files: &[ServerFile],
) -> NodeResult {
    kubeadm::check_programs(node).await?;
    certificates::install_new_certificate(node);
    // Roll back interrupted changes: the kubelet's first, because the kubelet runs the static pods.
    kubelet::revert(node).await?;
    pods::revert_interrupted(node).await?;
    api::await_api_server_before_restart(node, 120).await?;
    check_encryption(node)?;
    settings::write_server_files(node, files).await?;
    finish_interrupted(node, registration).await?;

    let mut stored = api::stored_config(node).await?;
    // If kubeadm's shared configuration refers to the signer file, every control plane node needs that file.
    if stored.uses_signer_file() && !node.files().exists(paths::SIGNER) {
        let signer = pem::first(node.files().trimmed_text(paths::CA));
        node.write(paths::SIGNER, signer);
    }
    upgrade::upgrade(node, registration, &stored).await?;
    proxy::await_own_server_in_use(node).await?;
    kubelet::upgrade(node).await?;
    proxy::route_kube_proxy(node).await?;
    settings::update_control_plane(node, registration).await?;
    settings::remove_unused_files(node);
    certificates::update_cert_sans(node, registration).await?;
    let cert_sans = node.config().names();
    if stored.cert_sans() != cert_sans {
        // Read the stored configuration again: the upgrade or the settings change above may have uploaded the new SANs.
        stored = api::stored_config(node).await?;
    }
    if stored.cert_sans() != cert_sans {
        kubeadm::upload_config(node, Some(registration)).await?;
    }
    kubelet::await_ready(node).await
}

/// Refuses a manifest with which the API server could no longer read its Secrets.
fn check_encryption(node: &NodeSession<'_>) -> NodeResult {
    let files = node.files();
    let is_encrypted =
        files.exists(paths::KEYS) && files.trimmed_text(paths::ENCRYPTED) != "identity";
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
    registration: &NodeRegistration<'_>,
) -> NodeResult {
    match node.files().trimmed_text(paths::PROGRESS_MARKER) {
        init::STARTED => {
            // kubeadm stores its configuration only near the end.
            let stored = api::find_stored_config(node, ApiRoute::Local).await?;
            let version = stored.map_or_else(|| node.release(), |it| it.kubernetes_version);
            let values = kubeadm::local_values(node, &version)?;
            init::run_kubeadm(node, registration, &values, true).await
        }
        join::STARTED => {
            join::finish_registration(node).await?;
            let stored = api::await_stored_config(node, ApiRoute::Local, 60).await?;
            kubeadm::record_cert_sans(node, &stored);
            node.write(paths::PROGRESS_MARKER, join::DONE);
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
    node.start("change etcd's timing", LockMode::Exclusive)
        .await?;
    let result = set_timing(&mut node, timing, fingerprint).await;
    proxy::finish(node, result).await
}

/// Returns the restart marker, a hash that marks the etcd static pod with this timing. Machines store it, and a later
/// release uses it to resume an interrupted change, so the hashed text must not change.
fn timing_marker((heartbeat_ms, election_ms): (u32, u32)) -> String {
    pods::marker_for(&format!("({heartbeat_ms}, {election_ms})"))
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
    let marker = timing_marker(timing);
    if new != old {
        kubelet::require_running(node).await?;
        // Record the fingerprint 0, which matches no spec, so that the next plan resumes this change if it is
        // interrupted.
        node.write(paths::MEMBER_MARKER, "0\n");
        proxy::disable_own_server(node).await?;
        pods::write(node, Component::Etcd, new, &marker);
    }
    // Wait even after an interruption: the next member must not restart before this one is back.
    if node.pod(Component::Etcd)?.restart_marker() == Some(&marker) {
        let deadline = node.deadline(180);
        pods::await_restart(node, Component::Etcd, &marker, deadline, "its new timing").await?;
    }
    api::await_api_server(node, 60, "").await?;
    proxy::await_own_server_in_use(node).await?;
    let stored = api::stored_config(node).await?;
    if flags
        .iter()
        .any(|(name, ms)| stored.etcd_argument(name) != Some(ms))
    {
        kubeadm::upload_config(node, None).await?;
    }
    node.write_fingerprint(paths::MEMBER_MARKER, fingerprint);
    Ok(())
}

/// Stops the API server of a control plane node whose etcd member was removed. It would otherwise keep its connections
/// and let requests hang, so that kubelets could not renew their leases and nodes would become NotReady.
///
/// # Errors
/// Any error of the driver.
pub async fn stop_api_server(mut node: NodeSession<'_>) -> NodeResult<Finished> {
    node.start("stop the API server", LockMode::Shared).await?;
    if node.has_pod(Component::ApiServer) {
        let pod = node.pod(Component::ApiServer)?;
        node.remove(&Component::ApiServer.path());
        // Kill the API server, because the kubelet would let it wait for its hanging requests.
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
    fn timing_marker_is_that_of_earlier_releases() {
        assert_eq!(timing_marker((100, 1000)), "7caee265dc3e4a41");
    }
}
