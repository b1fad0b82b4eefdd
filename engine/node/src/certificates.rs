//! The certificates of a control plane: their renewal, and other names in that of its API server.

use crate::config::NodeRegistration;
use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeSession, Turn};
use crate::static_pod::Component;
use crate::step::KubeadmCommand;
use crate::{api, kubeadm, paths, pods, proxy};
use quorate_model::call::IdempotencyKey;

/// The pods that read their certificates only when they start. Those of one list restart together.
pub(crate) const READERS: [&[Component]; 2] = [
    &[Component::ApiServer],
    &[Component::ControllerManager, Component::Scheduler],
];

/// Renews the certificates of a control plane, and restarts its static pods, but not etcd: that reads the files again
/// for each connection. So no quorum is needed, and members whose certificates had ended find each other again. It
/// works without the API, which nobody can use once they have ended. A repetition with the same key does nothing.
///
/// # Errors
/// kubeadm has failed, or a pod does not get ready.
pub async fn renew_certificates(
    mut node: NodeSession<'_>,
    key: IdempotencyKey,
) -> NodeResult<Finished> {
    node.begin_on_control_plane("renew the certificates", Turn::Alone)
        .await?;
    let result = renew_once(&mut node, &key.to_string()).await;
    proxy::finish(node, result).await
}

async fn renew_once(node: &mut NodeSession<'_>, key: &str) -> NodeResult {
    if node.files().mark(paths::RENEWED) != key {
        install_new_certificate(node);
        // The API server of an interrupted renewal may be restarting, and must not restart again unwatched.
        let timeout = if node.files().exists(paths::RENEWING) {
            30
        } else {
            0
        };
        let serves = api::answers_within(node, timeout).await?;
        // Until this file is removed, the machine reports that its certificates have to be renewed.
        node.write(paths::RENEWING, "");
        renew(node).await?;
        restart_pods(node, &READERS, serves).await?;
        node.write(paths::RENEWED, format!("{key}\n"));
    }
    node.remove(paths::RENEWING);
    Ok(())
}

/// Issues the certificates again. kubeadm reads its configuration from the cluster if that answers, else it uses its
/// defaults.
pub(crate) async fn renew(node: &mut NodeSession<'_>) -> NodeResult {
    let renewal = kubeadm::running_command(node, KubeadmCommand::RenewCertificates)?;
    renewal.at(node, api::LOCAL_URL)?.run(node).await?;
    trust_in_kubeconfigs(node).await
}

/// Lets the kubeconfigs trust the same authorities as the rest of the node. kubeadm puts only the first one into those
/// that it renews.
pub(crate) async fn trust_in_kubeconfigs(node: &mut NodeSession<'_>) -> NodeResult {
    let names = [
        "admin",
        "super-admin",
        "controller-manager",
        "scheduler",
        "kubelet",
    ];
    let all = names.map(|name| format!("{}/{name}.conf", paths::KUBERNETES));
    node.read_texts(all.to_vec()).await?;
    let trusted = node.files().text(paths::CA).unwrap_or_default().to_owned();
    for path in all {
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

/// Restarts static pods that have not read the node's certificates as they are. `serves`: the API server has answered
/// before. If it has not, nobody can say when the pods are ready.
pub(crate) async fn restart_pods(
    node: &mut NodeSession<'_>,
    turns: &[&[Component]],
    serves: bool,
) -> NodeResult {
    let patterns = ["*.crt", "etcd/*.crt"].map(|it| format!("{}/{it}", paths::PKI));
    node.read_texts(patterns.into()).await?;
    let all = node.files().texts_in(paths::PKI);
    let all = all.filter(|(name, _)| name.ends_with(".crt") && !name.starts_with("next"));
    let mark = pods::mark_of(&all.map(|(_, text)| text).collect::<String>());
    proxy::set_aside(node).await?;
    let deadline = node.deadline(220);
    for turn in turns {
        for component in *turn {
            let pod = node.pod(*component)?;
            pods::write(node, *component, pod, &mark);
        }
        for component in turn.iter().filter(|_| serves) {
            pods::await_restart(node, *component, &mark, deadline, "its new certificates").await?;
        }
    }
    if serves {
        return pods::serve_again(node).await;
    }
    proxy::take_back(node).await?;
    if !api::answers_within(node, 30).await? {
        node.note(
            "an API server will respond again once a majority of the control plane nodes have \
             new certificates",
        );
        return Ok(());
    }
    // It may have been starting, and answers for the last time. The next control plane must not restart with it.
    let deadline = node.deadline(60);
    for component in turns.concat() {
        pods::runs_before(node, component, &mark, deadline).await?;
    }
    Ok(())
}

/// Puts a new certificate of the API server and its key in place. It does not start with a key that belongs to
/// another certificate, so procedures begin with this.
pub(crate) fn install_new_certificate(node: &mut NodeSession<'_>) {
    for name in ["apiserver.key", "apiserver.crt"] {
        let new = format!("{}/{name}", paths::NEW_CERTIFICATE);
        if node.files().exists(&new) {
            node.change(FileChange::Move(new, format!("{}/{name}", paths::PKI)));
        }
    }
    node.remove(paths::NEW_CERTIFICATE);
}

/// Gives the API server a certificate with the manifest's names, if it has others.
pub(crate) async fn update_names(
    node: &mut NodeSession<'_>,
    place: &NodeRegistration<'_>,
) -> NodeResult {
    let names = kubeadm::lines(&node.config().names());
    if node.files().text(paths::NAMES) == Some(&names) {
        return Ok(());
    }
    // From now on nobody knows which names it has, and the machine differs from every spec.
    if node.files().exists(paths::CONTROL_PLANE_MARK) {
        node.write(paths::CONTROL_PLANE_MARK, "0\n");
    }
    node.write(paths::NAMES, "");
    // It is made beside the old one, which stays in use until then.
    let folder = format!("{}.part", paths::NEW_CERTIFICATE);
    let authority = ["ca.crt", "ca.key"].map(|name| (name, format!("{folder}/{name}")));
    node.change(FileChange::Remove(folder.clone()));
    for (name, copy) in &authority {
        node.change(FileChange::Copy(
            format!("{}/{name}", paths::PKI),
            copy.clone(),
        ));
    }
    let values = kubeadm::current_values(node).await?;
    let config = node
        .config()
        .with_certificates_in(&folder)
        .init(place, &values);
    let make = kubeadm::command(node, KubeadmCommand::MakeCertificate("apiserver"));
    let made = make
        .with_config(config)
        .then(authority.map(|(_, it)| FileChange::Remove(it)));
    let whole = FileChange::Move(folder, paths::NEW_CERTIFICATE.to_owned());
    made.then([whole]).run(node).await?;
    install_new_certificate(node);
    restart_pods(node, &READERS[..1], true).await?;
    node.write(paths::NAMES, names);
    Ok(())
}
