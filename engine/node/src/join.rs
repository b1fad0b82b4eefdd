//! Joins a machine to the cluster. Does not know where its credentials come from.

use crate::config::ServerFile;
use crate::config::{JoinCredentials, NodeRegistration};
use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeRole, NodeSession, Turn};
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClusterObject, KubeadmCommand, NodeStep};
use crate::{api, kubeadm, kubelet, paths, pem, settings, worker};
use quorate_model::call::ErrorClass;
use quorate_model::graph::API_PROXY_PORT;
use serde_json::json;

/// The mark of a join that has not ended.
pub(crate) const BEGUN: &str = "join";
/// The content of the same file afterwards.
pub(crate) const DONE: &str = "join done\n";

/// The name under which the certificate of [`paths::SIGNER`] comes with the files of API servers.
pub(crate) const SIGNER_FILE: &str = "signer.crt";

/// The progress of a machine that becomes a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinState {
    /// Nothing has started.
    NotBegun,
    /// A join was interrupted, and has to start again.
    Interrupted,
    /// Everything runs, but kubeadm has not ended.
    Running,
    /// The machine is a node.
    Joined,
}

impl JoinState {
    /// Whether kubeadm has to run, which needs credentials.
    #[must_use]
    pub fn needs_credentials(self) -> bool {
        matches!(self, Self::NotBegun | Self::Interrupted)
    }
}

/// Finds out how far the join of a machine is, after the end of a kubeadm that still runs.
///
/// # Errors
/// `Exists`: the machine has another Kubernetes. `Busy`: the release is not installed yet. `Retryable`: a worker cannot
/// ask the cluster.
pub async fn join_state(
    mut node: NodeSession<'_>,
    role: NodeRole,
) -> NodeResult<Finished<JoinState>> {
    node.begin("read the state of the node", Turn::Alone)
        .await?;
    kubeadm::check_programs(&mut node).await?;
    kubeadm::check_unused(&node)?;
    let has_credentials = node.files().text(paths::KUBELET_CONF).is_some();
    let (if_working, timeout) = match node.files().mark(paths::BEGUN) {
        "" => return node.finish(JoinState::NotBegun).await,
        begun if begun.ends_with(" done") => (JoinState::Joined, 20),
        _ => (JoinState::Running, if has_credentials { 30 } else { 0 }),
    };
    let deadline = node.deadline(timeout);
    while !works(&mut node, role).await? {
        if node.waits(deadline).await? {
            continue;
        }
        // Its pods may be serving, and another join would end them.
        if role == NodeRole::Worker
            && has_credentials
            && let Some(why) = kubelet::why_cut_off(&mut node).await?
        {
            let why = format!("the node has joined, but reaches no API server: {why}");
            return node.fail(ErrorClass::Retryable, why);
        }
        if works(&mut node, role).await? {
            break;
        }
        return node.finish(JoinState::Interrupted).await;
    }
    if if_working == JoinState::Joined {
        note_two_cas(&mut node);
    }
    node.finish(if_working).await
}

async fn works(node: &mut NodeSession<'_>, role: NodeRole) -> NodeResult<bool> {
    match role {
        NodeRole::ControlPlane => Ok(node.has_pod(Component::Etcd) && api::answers(node).await?),
        NodeRole::Worker => kubelet::is_registered(node).await,
    }
}

/// Joins a machine, from the state that [`join_state`] has found. With credentials it runs kubeadm, after the reset of
/// an interrupted join. `member` is the fingerprint of the spec of a control plane's member; a worker has none.
///
/// # Errors
/// As [`join_state`]. `Invalid`: kubeadm refuses the machine or the settings.
pub async fn join(
    mut node: NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    credentials: Option<&JoinCredentials>,
    member: Option<u64>,
) -> NodeResult<Finished> {
    let role = member.map_or(NodeRole::Worker, |_| NodeRole::ControlPlane);
    node.begin("join the cluster", Turn::Alone).await?;
    kubeadm::check_programs(&mut node).await?;
    kubeadm::check_unused(&node)?;
    if let Some(credentials) = credentials {
        run_kubeadm(&mut node, registration, credentials, role).await?;
    } else if node.files().mark(paths::BEGUN) == BEGUN {
        mark_in_cluster(&mut node).await?;
        node.write(paths::BEGUN, DONE);
    }
    remove_drop_in(&mut node).await?;
    note_two_cas(&mut node);
    worker::make_pod_folder(&mut node);
    kubelet::lead_through_proxy(&mut node).await?;
    let kept = match role {
        // Any API server: the next member does not have to wait for the one on this machine.
        NodeRole::ControlPlane => {
            Some(api::await_kept_config(&mut node, ApiRoute::Proxy, 120).await?)
        }
        NodeRole::Worker if settings::are_any(&node) => {
            api::find_kept_config(&mut node, ApiRoute::Kubelet).await?
        }
        NodeRole::Worker => None,
    };
    let is_new = !node.files().exists(role.mark());
    if is_new
        && kept
            .as_ref()
            .is_some_and(|it| settings::cluster_has_them(&node, it))
    {
        settings::store(&mut node, role);
    }
    if let Some((kept, fingerprint)) = kept.zip(member) {
        kubeadm::store_names(&mut node, &kept);
        // Last, because it says that all of the above is done.
        node.write_fingerprint(paths::MEMBER_MARK, fingerprint);
    } else {
        kubelet::await_ready(&mut node).await?;
    }
    node.finish(()).await
}

async fn run_kubeadm(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    credentials: &JoinCredentials,
    role: NodeRole,
) -> NodeResult {
    if node.files().exists(paths::BEGUN) {
        // An interrupted reset must not pass for a node that has joined.
        node.write(paths::BEGUN, format!("{BEGUN}\n"));
        kubeadm::reset(node).await?;
    }
    kubelet::select_release(node).await?;
    node.write(paths::BEGUN, format!("{BEGUN}\n"));
    if role == NodeRole::ControlPlane {
        // The files of the control plane that lets it in fit kubeadm's configuration in the cluster.
        let theirs = credentials.files.iter().cloned();
        let (signer, mut files): (Vec<_>, Vec<_>) = theirs.partition(|it| it.name == SIGNER_FILE);
        files.extend(
            node.config()
                .with_defaults_of(Some(&ServerFile::defaults().text))
                .server_files(),
        );
        settings::write_server_files(node, &files).await?;
        for signer in signer {
            node.write(paths::SIGNER, signer.text);
        }
        node.write(paths::JOIN_DROP_IN, drop_in());
    }
    // Through the machine's own proxy, which knows the live API servers.
    let endpoint = format!("127.0.0.1:{API_PROXY_PORT}");
    let config = node.config().join(registration, credentials, &endpoint);
    let mut join = kubeadm::command(node, KubeadmCommand::Join).with_config(config);
    if node.another_join_follows && node.config().release().join_awaits_components() {
        let skip = "--skip-phases=wait-control-plane";
        join.arguments.push(skip.to_owned());
    }
    let joined = join
        .then([FileChange::write(paths::BEGUN, DONE)])
        .run(node)
        .await;
    if joined.is_err() && !node.is_cut_off() {
        remove_drop_in(node).await?;
    }
    joined.map(drop)
}

/// Lets the kubelet of a control plane ask for its certificate through the proxy. kubeadm would send it to the local
/// API server, which starts later, and its retries would take up to 20 s more. kubeadm writes that file, reloads
/// systemd and starts the kubelet in one run, so only systemd can step in.
fn drop_in() -> String {
    format!(
        "[Service]\nExecStartPre=-/bin/sed -i \"s|server: .*|server: {}|\" {}/bootstrap-kubelet.conf\n",
        api::proxy_url(),
        paths::KUBERNETES
    )
}

async fn remove_drop_in(node: &mut NodeSession<'_>) -> NodeResult {
    if node.files().exists(paths::JOIN_DROP_IN) {
        node.remove(paths::JOIN_DROP_IN);
        node.require(NodeStep::ReloadUnits, "reload systemd")
            .await?;
    }
    Ok(())
}

/// Notes that the node has joined while the certificate authorities are replaced.
fn note_two_cas(node: &mut NodeSession<'_>) {
    let trusted = pem::certificates(node.files().mark(paths::CA));
    if trusted.len() > 1 && !node.files().exists(paths::CA_ROTATION_STAGE) {
        node.write(paths::CA_ROTATION_STAGE, "known\n");
    }
}

/// Does what kubeadm does last: sets its annotation and its labels. Taints follow with the spec.
pub(crate) async fn mark_in_cluster(node: &mut NodeSession<'_>) -> NodeResult {
    let (object, config) = (ClusterObject::node(&node.name()), node.config());
    let socket = json!({"kubeadm.alpha.kubernetes.io/cri-socket": config.release().runtime()});
    let change = json!({"metadata": {"annotations": socket}});
    api::patch(node, ApiRoute::Kubelet, object.clone(), change).await?;
    if !node.has_pod(Component::ApiServer) {
        return Ok(());
    }
    let mut labels = json!({
        "node-role.kubernetes.io/control-plane": "",
        "node.kubernetes.io/exclude-from-external-load-balancers": "",
    });
    if config.release().has_masters() {
        labels["node-role.kubernetes.io/master"] = json!("");
    }
    let change = json!({"metadata": {"labels": labels}});
    api::patch(node, ApiRoute::Local, object, change).await
}
