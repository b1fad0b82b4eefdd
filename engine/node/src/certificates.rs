//! The certificates of a control plane node: their renewal, and changes to the SANs of its API server.

use crate::config::NodeRegistration;
use crate::files::FileChange;
use crate::node::{Finished, LockMode, NodeResult, NodeSession};
use crate::static_pod::Component;
use crate::step::KubeadmCommand;
use crate::{api, kubeadm, paths, pods, proxy};
use quorate_model::call::IdempotencyKey;

/// The pods that read their certificates only at startup. The pods in each inner list restart together.
pub(crate) const CERTIFICATE_READERS: [&[Component]; 2] = [
    &[Component::ApiServer],
    &[Component::ControllerManager, Component::Scheduler],
];

/// Renews a control plane node's certificates and restarts its static pods, except etcd, which rereads the files for
/// each connection. Because etcd does not restart, the renewal needs no quorum, and members with expired certificates
/// reconnect. It also works without the API, which expired certificates make unusable. A retry with the same
/// idempotency key does nothing.
///
/// # Errors
/// kubeadm fails, or a pod does not become ready.
pub async fn renew_certificates(
    mut node: NodeSession<'_>,
    key: IdempotencyKey,
) -> NodeResult<Finished> {
    node.start_on_control_plane("renew the certificates", LockMode::Exclusive)
        .await?;
    let result = renew_once(&mut node, &key.to_string()).await;
    proxy::finish(node, result).await
}

async fn renew_once(node: &mut NodeSession<'_>, key: &str) -> NodeResult {
    if node.files().trimmed_text(paths::RENEWED) != key {
        install_new_certificate(node);
        // After an interrupted renewal, the API server may still be restarting. Wait for it, because `restart_pods`
        // checks each restart only if the API server was ready beforehand.
        let timeout = if node.files().exists(paths::RENEWING) {
            30
        } else {
            0
        };
        let was_ready = api::is_ready_within(node, timeout).await?;
        // Until this file is removed, the machine reports that its certificates have to be renewed.
        node.write(paths::RENEWING, "");
        renew(node).await?;
        restart_pods(node, &CERTIFICATE_READERS, was_ready).await?;
        node.write(paths::RENEWED, format!("{key}\n"));
    }
    node.remove(paths::RENEWING);
    Ok(())
}

/// Reissues the certificates. kubeadm reads its configuration from the cluster if the API responds, and otherwise uses
/// its defaults.
pub(crate) async fn renew(node: &mut NodeSession<'_>) -> NodeResult {
    let renewal = kubeadm::running_command(node, KubeadmCommand::RenewCertificates)?;
    renewal.at(node, api::LOCAL_URL)?.run(node).await?;
    trust_in_kubeconfigs(node).await
}

/// Makes the kubeconfigs trust the same CAs as the rest of the node, because kubeadm puts only the first CA into the
/// kubeconfigs that it renews.
pub(crate) async fn trust_in_kubeconfigs(node: &mut NodeSession<'_>) -> NodeResult {
    let names = [
        "admin",
        "super-admin",
        "controller-manager",
        "scheduler",
        "kubelet",
    ];
    let kubeconfigs = names.map(|name| format!("{}/{name}.conf", paths::KUBERNETES));
    node.read_texts(kubeconfigs.to_vec()).await?;
    let trusted = node.files().text(paths::CA).unwrap_or_default().to_owned();
    for path in kubeconfigs {
        if node.files().text(&path).is_some() {
            let old = api::kubeconfig(node, &path)?;
            let new = old.clone().with_cas(&trusted);
            if new != old {
                node.write(&path, new.to_string());
            }
        }
    }
    Ok(())
}

/// Restarts the static pods that have not read the current certificates. `was_ready` says whether the API server
/// responded beforehand; if it did not, there is no way to tell when the pods are ready.
pub(crate) async fn restart_pods(
    node: &mut NodeSession<'_>,
    batches: &[&[Component]],
    was_ready: bool,
) -> NodeResult {
    let patterns = ["*.crt", "etcd/*.crt"].map(|it| format!("{}/{it}", paths::PKI));
    node.read_texts(patterns.into()).await?;
    let certs = node.files().texts_in(paths::PKI);
    let certs = certs.filter(|(name, _)| name.ends_with(".crt") && !name.starts_with("next"));
    let marker = pods::marker_for(&certs.map(|(_, text)| text).collect::<String>());
    proxy::disable_own_server(node).await?;
    let deadline = node.deadline(220);
    for batch in batches {
        for component in *batch {
            let pod = node.pod(*component)?;
            pods::write(node, *component, pod, &marker);
        }
        for component in batch.iter().filter(|_| was_ready) {
            pods::await_restart(node, *component, &marker, deadline, "its new certificates")
                .await?;
        }
    }
    if was_ready {
        return pods::return_to_rotation(node).await;
    }
    proxy::enable_own_server(node).await?;
    if !api::is_ready_within(node, 30).await? {
        node.note(
            "an API server will respond again once a majority of the control plane nodes have \
             new certificates",
        );
        return Ok(());
    }
    // The old API server may have sent that response. Wait for the new pods before the next node restarts its own.
    let deadline = node.deadline(60);
    for component in batches.concat() {
        pods::is_ready_before(node, component, &marker, deadline).await?;
    }
    Ok(())
}

/// Moves a pending API server certificate and its key into place. The API server does not start with a mismatched key,
/// so procedures call this first, in case an earlier one was interrupted between the two files.
pub(crate) fn install_new_certificate(node: &mut NodeSession<'_>) {
    for name in ["apiserver.key", "apiserver.crt"] {
        let new = format!("{}/{name}", paths::NEW_CERTIFICATE);
        if node.files().exists(&new) {
            node.change(FileChange::Move(new, format!("{}/{name}", paths::PKI)));
        }
    }
    node.remove(paths::NEW_CERTIFICATE);
}

/// Reissues the API server's certificate if its SANs differ from the manifest's.
pub(crate) async fn update_cert_sans(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
) -> NodeResult {
    let cert_sans = kubeadm::lines(&node.config().names());
    if node.files().text(paths::NAMES) == Some(&cert_sans) {
        return Ok(());
    }
    // Record the fingerprint 0, which matches no spec. If this change is interrupted, the certificate's SANs are
    // unknown, and the next plan must update the node whatever the manifest says.
    if node.files().exists(paths::CONTROL_PLANE_MARKER) {
        node.write(paths::CONTROL_PLANE_MARKER, "0\n");
    }
    node.write(paths::NAMES, "");
    // The new certificate is created in a separate directory, while the old one stays in use.
    let dir = format!("{}.part", paths::NEW_CERTIFICATE);
    let ca_files = ["ca.crt", "ca.key"].map(|name| (name, format!("{dir}/{name}")));
    node.change(FileChange::Remove(dir.clone()));
    for (name, copy) in &ca_files {
        node.change(FileChange::Copy(
            format!("{}/{name}", paths::PKI),
            copy.clone(),
        ));
    }
    let values = kubeadm::current_values(node).await?;
    let config = node
        .config()
        .with_certificates_in(&dir)
        .init(registration, &values);
    let make = kubeadm::command(node, KubeadmCommand::MakeCertificate("apiserver"));
    let command = make
        .with_config(config)
        .then(ca_files.map(|(_, it)| FileChange::Remove(it)));
    let publish = FileChange::Move(dir, paths::NEW_CERTIFICATE.to_owned());
    command.then([publish]).run(node).await?;
    install_new_certificate(node);
    restart_pods(node, &CERTIFICATE_READERS[..1], true).await?;
    node.write(paths::NAMES, cert_sans);
    Ok(())
}
