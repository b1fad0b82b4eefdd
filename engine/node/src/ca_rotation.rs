//! Rotates the certificate authorities (CAs) on a node. The planner starts a step once every node has taken the
//! previous one. A step is complete when the node has recorded it, and can be repeated until then.

use crate::certificates::{self, CERTIFICATE_READERS};
use crate::credentials::{self, IssuedCertificate};
use crate::files::FileChange;
use crate::node::{Finished, LockMode, NodeResult, NodeSession};
use crate::paths::{self, CA_ROTATION_STAGE as STAGE, NEXT_CAS as NEXT};
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClientCertificate, ClusterRequest, KubeadmCommand, NodeStep};
use crate::{api, kubeadm, kubelet, pem, proxy, serving_certificate};
use quorate_model::call::ErrorClass;
use quorate_model::resource::CaRotationStep;

/// Paths relative to kubeadm's certificate directory, each with its PEM content.
pub type CaFiles<'a> = [(&'a str, &'a str)];

/// The paths of the CAs, without `.crt` and `.key`.
const CA_NAMES: [&str; 3] = ["ca", "etcd/ca", "front-proxy-ca"];

/// Replaces a directory through a rename, so that it never contains only some of its files.
fn write_dir(node: &mut NodeSession<'_>, dir: &str, files: &CaFiles<'_>) {
    let staging = format!("{dir}.part");
    node.change(FileChange::Remove(staging.clone()));
    for (name, text) in files {
        node.write(&format!("{staging}/{name}"), *text);
    }
    node.change(FileChange::Remove(dir.to_owned()));
    node.change(FileChange::Move(staging, dir.to_owned()));
}

/// Stores the CAs of an earlier cluster, which the next `kubeadm init` on this machine uses.
///
/// # Errors
/// Any error of the driver.
pub async fn put_cas(mut node: NodeSession<'_>, files: &CaFiles<'_>) -> NodeResult<Finished> {
    node.start("store the certificate authorities", LockMode::Shared)
        .await?;
    write_dir(&mut node, paths::OLD_CAS, files);
    node.finish(()).await
}

/// Generates new CAs on a control plane node, unless it already has them. Nothing trusts them yet.
///
/// # Errors
/// kubeadm has failed.
pub async fn generate_cas(mut node: NodeSession<'_>) -> NodeResult<Finished> {
    node.start_on_control_plane("generate certificate authorities", LockMode::Exclusive)
        .await?;
    let certificate = format!("{NEXT}/ca.crt");
    node.read_texts(vec![certificate.clone()]).await?;
    if node.files().text(&certificate).is_none() {
        let staging = format!("{NEXT}.part");
        node.change(FileChange::Remove(staging.clone()));
        let values = kubeadm::current_values(&mut node).await?;
        let config = node.config().with_certificates_in(&staging).phase(&values);
        for name in ["ca", "etcd-ca", "front-proxy-ca"] {
            let make = kubeadm::running_command(&node, KubeadmCommand::MakeCertificate(name))?;
            make.with_config(config.clone()).run(&mut node).await?;
        }
        node.remove(STAGE);
        node.change(FileChange::Remove(NEXT.to_owned()));
        node.change(FileChange::Move(staging, NEXT.to_owned()));
    }
    node.finish(()).await
}

/// Takes one of the steps after generation: trust the new CAs too, use them, or stop trusting the old ones. A worker
/// gets only the Kubernetes CA certificate and, in the `Use` step, a new client certificate, `kubelet_cert`.
///
/// # Errors
/// kubeadm has failed, or a pod or the kubelet does not come back.
pub async fn rotate_cas(
    mut node: NodeSession<'_>,
    step: CaRotationStep,
    new: &CaFiles<'_>,
    kubelet_cert: Option<IssuedCertificate>,
) -> NodeResult<Finished> {
    node.start("replace the certificate authorities", LockMode::Exclusive)
        .await?;
    let result = take_step(&mut node, step, new, kubelet_cert).await;
    proxy::finish(node, result).await
}

async fn take_step(
    node: &mut NodeSession<'_>,
    step: CaRotationStep,
    new: &CaFiles<'_>,
    mut kubelet_cert: Option<IssuedCertificate>,
) -> NodeResult {
    let next_stage = match step {
        CaRotationStep::Trust => Some("trusted"),
        CaRotationStep::Use => Some("used"),
        CaRotationStep::Forget => None,
        CaRotationStep::Make => unreachable!("another procedure makes them"),
    };
    if !store_next_cas(node, new).await? || Some(node.files().trimmed_text(STAGE)) == next_stage {
        return Ok(());
    }
    let is_control_plane = node.has_pod(Component::ApiServer);
    if is_control_plane {
        api::await_api_server_before_restart(node, 60).await?;
        kubelet::require_running(node).await?;
        use_signer_file(node).await?;
    }
    write_cas(node, step, new);
    certificates::trust_in_kubeconfigs(node).await?;
    if is_control_plane {
        kubelet_cert = update_control_plane(node, step).await?;
    }
    if step == CaRotationStep::Use {
        let Some(kubelet_cert) = kubelet_cert else {
            let why = "there is no new certificate for the kubelet";
            return node.fail(ErrorClass::Retryable, why);
        };
        store_kubelet_certificate(node, &kubelet_cert);
    }
    // Removing the kubelet's serving certificate makes it request a new one. Any controller manager may sign that, so a
    // control plane node waits for the `Forget` step, when all of them use the new CA.
    let renewal_step = if is_control_plane {
        CaRotationStep::Forget
    } else {
        CaRotationStep::Use
    };
    if step == renewal_step && serving_certificate::current(node).await?.is_some() {
        node.remove(paths::KUBELET_SERVING_CERTIFICATE);
    }
    if !kubelet::reports_after_restart(node).await? {
        let why = "the kubelet does not reach the API servers with its new certificates";
        return node.fail(ErrorClass::Retryable, why);
    }
    if let Some(next_stage) = next_stage {
        node.write(STAGE, format!("{next_stage}\n"));
        return Ok(());
    }
    if is_control_plane {
        // API servers add their CAs to this ConfigMap and never remove any, so only deleting it removes the old CAs.
        let map = api::system_config_map("extension-apiserver-authentication");
        let response = node
            .step(NodeStep::Api(ApiRoute::Local, ClusterRequest::Delete(map)))
            .await?;
        if response.has_failed && !response.errors.contains("(NotFound)") {
            let why = "cannot delete the ConfigMap extension-apiserver-authentication";
            return node.fail(ErrorClass::Retryable, why);
        }
    }
    node.remove(NEXT);
    node.remove(STAGE);
    Ok(())
}

/// Stores the new CAs beside those in use. Returns false if the node already trusts only the new ones.
async fn store_next_cas(node: &mut NodeSession<'_>, new: &CaFiles<'_>) -> NodeResult<bool> {
    let mut paths: Vec<_> = new
        .iter()
        .map(|(name, _)| format!("{NEXT}/{name}"))
        .collect();
    paths.extend(CA_NAMES.map(|name| format!("{}/{name}.crt", paths::PKI)));
    node.read_texts(paths).await?;
    let files = node.files();
    let desired = pem::certificates(content_of(new, "ca.crt").unwrap_or_default());
    let is_replacing = files.exists(NEXT) || files.exists(STAGE);
    if !is_replacing && pem::certificates(files.trimmed_text(paths::CA)) == desired {
        return Ok(false);
    }
    let stored = files.text(&format!("{NEXT}/ca.crt")).map(pem::certificates);
    let differs = stored.as_ref().is_some_and(|it| *it != desired);
    let is_complete = new
        .iter()
        .all(|(name, _)| files.text(&format!("{NEXT}/{name}")).is_some());
    if differs || !files.exists(STAGE) {
        node.write(STAGE, "known\n");
    }
    // Rewrite the directory only if necessary. `write_dir` briefly removes it, and on the node that generated the CAs
    // it may be the only copy.
    if differs || !is_complete {
        write_dir(node, NEXT, new);
    }
    Ok(true)
}

fn content_of<'a>(files: &CaFiles<'a>, name: &str) -> Option<&'a str> {
    files.iter().find(|it| it.0 == name).map(|it| it.1)
}

/// Makes the controller manager sign with a separate certificate file, here and on control planes that join later.
async fn use_signer_file(node: &mut NodeSession<'_>) -> NodeResult {
    const FLAG: &str = "cluster-signing-cert-file";
    if !node.files().exists(paths::SIGNER) {
        write_signer(node);
    }
    let mut pod = node.pod(Component::ControllerManager)?;
    if pod.flag(FLAG) == Some(paths::CA) {
        pod.set_flag(FLAG, paths::SIGNER);
        node.write(&Component::ControllerManager.path(), pod.to_string());
    }
    if !api::stored_config(node).await?.uses_signer_file() {
        kubeadm::upload_config(node, None).await?;
    }
    Ok(())
}

/// Copies the signing CA's certificate, which is the first in `ca.crt`, to [`paths::SIGNER`].
fn write_signer(node: &mut NodeSession<'_>) {
    let signer = pem::first(node.files().trimmed_text(paths::CA));
    node.write(paths::SIGNER, signer);
}

/// Writes the CA files for a step. The signing CA comes first in each file, because kubeadm uses the first one.
fn write_cas(node: &mut NodeSession<'_>, step: CaRotationStep, new: &CaFiles<'_>) {
    for name in CA_NAMES {
        let Some(certificate) = content_of(new, &format!("{name}.crt")) else {
            continue;
        };
        let path = format!("{}/{name}.crt", paths::PKI);
        let old = pem::certificates(node.files().trimmed_text(&path));
        let added = pem::certificates(certificate);
        let trusted = match step {
            CaRotationStep::Make | CaRotationStep::Trust => [old, added].concat(),
            CaRotationStep::Use => [added, old].concat(),
            CaRotationStep::Forget => added,
        };
        let key = content_of(new, &format!("{name}.key")).filter(|_| step != CaRotationStep::Trust);
        if let Some(key) = key {
            node.write(&format!("{}/{name}.key", paths::PKI), key);
        }
        node.change(FileChange::Write {
            path,
            text: pem::text(&trusted),
            is_public: true,
        });
    }
}

/// Applies a step to the control plane components. Returns a new kubelet certificate if the step needs one.
async fn update_control_plane(
    node: &mut NodeSession<'_>,
    step: CaRotationStep,
) -> NodeResult<Option<IssuedCertificate>> {
    write_signer(node);
    let mut issued = None;
    // etcd reads its trusted CAs only at startup, but rereads its own certificates for each connection.
    let mut batches = CERTIFICATE_READERS.to_vec();
    if step == CaRotationStep::Use {
        certificates::renew(node).await?;
        let client = ClientCertificate::of_kubelet(&node.name());
        issued = Some(credentials::issue(node, client).await?);
    } else {
        batches.insert(0, &[Component::Etcd]);
    }
    certificates::restart_pods(node, &batches, true).await?;
    // Publish this node's CAs in `cluster-info`, so that joining nodes trust the same ones.
    let trusted = node.files().text(paths::CA).unwrap_or_default().to_owned();
    api::change_cluster_info(node, |it| it.with_cas(&trusted)).await?;
    Ok(issued)
}

/// Installs a client certificate and key for the kubelet, which obtains later ones itself.
fn store_kubelet_certificate(node: &mut NodeSession<'_>, issued: &IssuedCertificate) {
    let dir = paths::KUBELET_PKI;
    let file = format!("{dir}/kubelet-client-{}.pem", node.now().0 / 1_000_000_000);
    node.write(&file, format!("{}{}", issued.certificate, issued.key));
    node.change(FileChange::Link(
        format!("{dir}/kubelet-client-current.pem"),
        file,
    ));
}
