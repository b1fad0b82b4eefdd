//! New certificate authorities on a node. The planner decides when: a step begins when every node has taken the one
//! before. A step is complete when the node has noted it, and until then it can be repeated.

use crate::certificates::{self, READERS};
use crate::credentials::{self, IssuedCertificate};
use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeSession, Turn};
use crate::paths::{self, CA_ROTATION_STAGE as STAGE, NEXT_CAS as NEXT};
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClientCertificate, ClusterRequest, KubeadmCommand, NodeStep};
use crate::{api, kubeadm, kubelet, pem, proxy, serving_certificate};
use quorate_model::call::ErrorClass;
use quorate_model::resource::CaRotationStep;

/// Paths below kubeadm's folder of certificates, each with its PEM.
pub type CaFiles<'a> = [(&'a str, &'a str)];

/// The authorities, by their paths without `.crt` and `.key`.
const AUTHORITIES: [&str; 3] = ["ca", "etcd/ca", "front-proxy-ca"];

/// Replaces a folder, so that it never has a part of its files.
fn write_folder(node: &mut NodeSession<'_>, folder: &str, files: &CaFiles<'_>) {
    let part = format!("{folder}.part");
    node.change(FileChange::Remove(part.clone()));
    for (name, text) in files {
        node.write(&format!("{part}/{name}"), *text);
    }
    node.change(FileChange::Remove(folder.to_owned()));
    node.change(FileChange::Move(part, folder.to_owned()));
}

/// Stores the authorities of an earlier cluster, which the next init on this machine uses.
///
/// # Errors
/// Those of the driver.
pub async fn put_cas(mut node: NodeSession<'_>, files: &CaFiles<'_>) -> NodeResult<Finished> {
    node.begin("store the certificate authorities", Turn::Shared)
        .await?;
    write_folder(&mut node, paths::OLD_CAS, files);
    node.finish(()).await
}

/// Makes new authorities on a control plane, once. Nothing trusts them yet.
///
/// # Errors
/// kubeadm has failed.
pub async fn generate_cas(mut node: NodeSession<'_>) -> NodeResult<Finished> {
    node.begin_on_control_plane("generate certificate authorities", Turn::Alone)
        .await?;
    let certificate = format!("{NEXT}/ca.crt");
    node.read_texts(vec![certificate.clone()]).await?;
    if node.files().text(&certificate).is_none() {
        let part = format!("{NEXT}.part");
        node.change(FileChange::Remove(part.clone()));
        let values = kubeadm::current_values(&mut node).await?;
        let config = node.config().with_certificates_in(&part).phase(&values);
        for name in ["ca", "etcd-ca", "front-proxy-ca"] {
            let make = kubeadm::running_command(&node, KubeadmCommand::MakeCertificate(name))?;
            make.with_config(config.clone()).run(&mut node).await?;
        }
        node.remove(STAGE);
        node.change(FileChange::Remove(NEXT.to_owned()));
        node.change(FileChange::Move(part, NEXT.to_owned()));
    }
    node.finish(()).await
}

/// Takes a step after that: the node trusts the new authorities beside the old ones, uses them, or forgets the old
/// ones. A worker gets only the certificate of Kubernetes' authority, and to use it a certificate for its `kubelet`.
///
/// # Errors
/// kubeadm has failed, or a pod or the kubelet does not come back.
pub async fn rotate_cas(
    mut node: NodeSession<'_>,
    step: CaRotationStep,
    new: &CaFiles<'_>,
    kubelet: Option<IssuedCertificate>,
) -> NodeResult<Finished> {
    node.begin("replace the certificate authorities", Turn::Alone)
        .await?;
    let result = take_step(&mut node, step, new, kubelet).await;
    proxy::finish(node, result).await
}

async fn take_step(
    node: &mut NodeSession<'_>,
    step: CaRotationStep,
    new: &CaFiles<'_>,
    mut kubelet: Option<IssuedCertificate>,
) -> NodeResult {
    let reached = match step {
        CaRotationStep::Trust => Some("trusted"),
        CaRotationStep::Use => Some("used"),
        CaRotationStep::Forget => None,
        CaRotationStep::Make => unreachable!("another procedure makes them"),
    };
    if !store_next(node, new).await? || Some(node.files().mark(STAGE)) == reached {
        return Ok(());
    }
    let is_control_plane = node.has_pod(Component::ApiServer);
    if is_control_plane {
        api::await_response_under_guard(node, 60).await?;
        kubelet::require_running(node).await?;
        sign_with_own_file(node).await?;
    }
    write_cas(node, step, new);
    certificates::trust_in_kubeconfigs(node).await?;
    if is_control_plane {
        kubelet = update_control_plane(node, step).await?;
    }
    if step == CaRotationStep::Use {
        let Some(kubelet) = kubelet else {
            let why = "there is no new certificate for the kubelet";
            return node.fail(ErrorClass::Retryable, why);
        };
        store_kubelet_certificate(node, &kubelet);
    }
    // Any controller manager may sign the next serving certificate, so all of them must use the new CA by then.
    let renews_at = if is_control_plane {
        CaRotationStep::Forget
    } else {
        CaRotationStep::Use
    };
    if step == renews_at && serving_certificate::current(node).await?.is_some() {
        node.remove(paths::KUBELET_SERVING_CERTIFICATE);
    }
    if !kubelet::reports_after_restart(node).await? {
        let why = "the kubelet does not reach the API servers with its new certificates";
        return node.fail(ErrorClass::Retryable, why);
    }
    if let Some(reached) = reached {
        node.write(STAGE, format!("{reached}\n"));
        return Ok(());
    }
    if is_control_plane {
        // Each API server adds its authorities to this ConfigMap, and removes none.
        let map = api::system_map("extension-apiserver-authentication");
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

/// Stores the new authorities beside those in use. False if the node trusts only them already.
async fn store_next(node: &mut NodeSession<'_>, new: &CaFiles<'_>) -> NodeResult<bool> {
    let mut paths: Vec<_> = new
        .iter()
        .map(|(name, _)| format!("{NEXT}/{name}"))
        .collect();
    paths.extend(AUTHORITIES.map(|name| format!("{}/{name}.crt", paths::PKI)));
    node.read_texts(paths).await?;
    let files = node.files();
    let wanted = pem::certificates(file(new, "ca.crt").unwrap_or_default());
    let is_replacing = files.exists(NEXT) || files.exists(STAGE);
    if !is_replacing && pem::certificates(files.mark(paths::CA)) == wanted {
        return Ok(false);
    }
    let stored = files.text(&format!("{NEXT}/ca.crt")).map(pem::certificates);
    let is_other = stored.as_ref().is_some_and(|it| *it != wanted);
    let is_whole = new
        .iter()
        .all(|(name, _)| files.text(&format!("{NEXT}/{name}")).is_some());
    if is_other || !files.exists(STAGE) {
        node.write(STAGE, "known\n");
    }
    // The control plane that has made them may have the only copy, which must not be missing for a moment.
    if is_other || !is_whole {
        write_folder(node, NEXT, new);
    }
    Ok(true)
}

fn file<'a>(files: &CaFiles<'a>, name: &str) -> Option<&'a str> {
    files.iter().find(|it| it.0 == name).map(|it| it.1)
}

/// Lets the controller manager here sign with a file of its own, and those of control planes that join.
async fn sign_with_own_file(node: &mut NodeSession<'_>) -> NodeResult {
    const FLAG: &str = "cluster-signing-cert-file";
    if !node.files().exists(paths::SIGNER) {
        write_signer(node);
    }
    let mut pod = node.pod(Component::ControllerManager)?;
    if pod.flag(FLAG) == Some(paths::CA) {
        pod.set_flag(FLAG, paths::SIGNER);
        node.write(&Component::ControllerManager.path(), pod.to_string());
    }
    if !api::kept_config(node).await?.signs_with_own_file() {
        kubeadm::upload_config(node, None).await?;
    }
    Ok(())
}

fn write_signer(node: &mut NodeSession<'_>) {
    let signer = pem::first(node.files().mark(paths::CA));
    node.write(paths::SIGNER, signer);
}

/// The authority that signs comes first in each file, because kubeadm uses that one.
fn write_cas(node: &mut NodeSession<'_>, step: CaRotationStep, new: &CaFiles<'_>) {
    for name in AUTHORITIES {
        let Some(certificate) = file(new, &format!("{name}.crt")) else {
            continue;
        };
        let path = format!("{}/{name}.crt", paths::PKI);
        let old = pem::certificates(node.files().mark(&path));
        let new_one = pem::certificates(certificate);
        let trusted = match step {
            CaRotationStep::Make | CaRotationStep::Trust => [old, new_one].concat(),
            CaRotationStep::Use => [new_one, old].concat(),
            CaRotationStep::Forget => new_one,
        };
        let key = file(new, &format!("{name}.key")).filter(|_| step != CaRotationStep::Trust);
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

/// Returns a new certificate for its kubelet, if this step needs one.
async fn update_control_plane(
    node: &mut NodeSession<'_>,
    step: CaRotationStep,
) -> NodeResult<Option<IssuedCertificate>> {
    write_signer(node);
    let mut issued = None;
    // A member of etcd reads the authorities that it trusts when it starts, and its certificates for each connection.
    let mut turns = READERS.to_vec();
    if step == CaRotationStep::Use {
        certificates::renew(node).await?;
        let client = ClientCertificate::of_kubelet(&node.name());
        issued = Some(credentials::issue(node, client).await?);
    } else {
        turns.insert(0, &[Component::Etcd]);
    }
    certificates::restart_pods(node, &turns, true).await?;
    // Nodes that join trust what this control plane trusts.
    let trusted = node.files().text(paths::CA).unwrap_or_default().to_owned();
    api::change_cluster_info(node, |it| it.with_cas(&trusted)).await?;
    Ok(issued)
}

/// Gives the kubelet a certificate and its key. Later ones it gets by itself.
fn store_kubelet_certificate(node: &mut NodeSession<'_>, issued: &IssuedCertificate) {
    let folder = paths::KUBELET_PKI;
    let file = format!(
        "{folder}/kubelet-client-{}.pem",
        node.now().0 / 1_000_000_000
    );
    node.write(&file, format!("{}{}", issued.certificate, issued.key));
    node.change(FileChange::Link(
        format!("{folder}/kubelet-client-current.pem"),
        file,
    ));
}
