//! Joins a machine to the cluster. This module does not know where its credentials come from.

use crate::config::ServerFile;
use crate::config::{JoinCredentials, NodeRegistration};
use crate::files::FileChange;
use crate::node::{Finished, LockMode, NodeResult, NodeRole, NodeSession};
use crate::static_pod::Component;
use crate::step::{ApiRoute, ClusterObject, KubeadmCommand, NodeStep};
use crate::{api, kubeadm, kubelet, paths, pem, settings, worker};
use quorate_model::call::ErrorClass;
use quorate_model::graph::API_PROXY_PORT;
use serde_json::json;

/// The content of the progress marker while a join is unfinished.
pub(crate) const STARTED: &str = "join";
/// The content of the progress marker after a join.
pub(crate) const DONE: &str = "join done\n";

/// The name under which the certificate of [`paths::SIGNER`] is transferred with the API server's files.
pub(crate) const SIGNER_FILE: &str = "signer.crt";

/// The progress of a machine's join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinState {
    /// Nothing has started.
    NotStarted,
    /// A join was interrupted, and has to start again.
    Interrupted,
    /// Everything is running, but kubeadm has not finished.
    Running,
    /// The machine is a node.
    Joined,
}

impl JoinState {
    /// Whether kubeadm has to run, which needs credentials.
    #[must_use]
    pub fn needs_credentials(self) -> bool {
        matches!(self, Self::NotStarted | Self::Interrupted)
    }
}

/// Determines the progress of a machine's join, after waiting for any kubeadm that is still running.
///
/// # Errors
/// `Exists`: the machine has another Kubernetes installation. `Busy`: the release is not installed yet. `Retryable`: a
/// worker cannot reach the cluster.
pub async fn join_state(
    mut node: NodeSession<'_>,
    role: NodeRole,
) -> NodeResult<Finished<JoinState>> {
    node.start("read the state of the node", LockMode::Exclusive)
        .await?;
    kubeadm::check_programs(&mut node).await?;
    kubeadm::refuse_other_installation(&node)?;
    let has_credentials = node.files().text(paths::KUBELET_CONF).is_some();
    let (state_if_working, timeout) = match node.files().trimmed_text(paths::PROGRESS_MARKER) {
        "" => return node.finish(JoinState::NotStarted).await,
        progress if progress.ends_with(" done") => (JoinState::Joined, 20),
        _ => (JoinState::Running, if has_credentials { 30 } else { 0 }),
    };
    let deadline = node.deadline(timeout);
    while !is_working(&mut node, role).await? {
        if node.try_pause(deadline).await? {
            continue;
        }
        // Do not report a worker that merely cannot reach the API as interrupted: its pods may be serving, and joining
        // again would stop them.
        if role == NodeRole::Worker
            && has_credentials
            && let Some(why) = kubelet::api_connection_error(&mut node).await?
        {
            let why = format!("the node has joined, but reaches no API server: {why}");
            return node.fail(ErrorClass::Retryable, why);
        }
        if is_working(&mut node, role).await? {
            break;
        }
        return node.finish(JoinState::Interrupted).await;
    }
    if state_if_working == JoinState::Joined {
        record_ca_rotation(&mut node);
    }
    node.finish(state_if_working).await
}

async fn is_working(node: &mut NodeSession<'_>, role: NodeRole) -> NodeResult<bool> {
    match role {
        NodeRole::ControlPlane => Ok(node.has_pod(Component::Etcd) && api::is_ready(node).await?),
        NodeRole::Worker => kubelet::is_registered(node).await,
    }
}

/// Joins a machine, continuing from the state that [`join_state`] found. With credentials, it resets an interrupted
/// join and runs kubeadm. `etcd_fingerprint` is the fingerprint of the etcd member's spec; a worker has none.
///
/// # Errors
/// As [`join_state`]. `Invalid`: kubeadm refuses the machine or the settings.
pub async fn join(
    mut node: NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    credentials: Option<&JoinCredentials>,
    etcd_fingerprint: Option<u64>,
) -> NodeResult<Finished> {
    let role = etcd_fingerprint.map_or(NodeRole::Worker, |_| NodeRole::ControlPlane);
    node.start("join the cluster", LockMode::Exclusive).await?;
    kubeadm::check_programs(&mut node).await?;
    kubeadm::refuse_other_installation(&node)?;
    if let Some(credentials) = credentials {
        run_kubeadm(&mut node, registration, credentials, role).await?;
    } else if node.files().trimmed_text(paths::PROGRESS_MARKER) == STARTED {
        finish_registration(&mut node).await?;
        node.write(paths::PROGRESS_MARKER, DONE);
    }
    remove_drop_in(&mut node).await?;
    record_ca_rotation(&mut node);
    worker::create_pod_dir(&mut node);
    kubelet::route_through_proxy(&mut node).await?;
    let stored = match role {
        // Use any API server, so that the next member need not wait for the one on this machine.
        NodeRole::ControlPlane => {
            Some(api::await_stored_config(&mut node, ApiRoute::Proxy, 120).await?)
        }
        NodeRole::Worker if settings::are_configured(&node) => {
            api::find_stored_config(&mut node, ApiRoute::Kubelet).await?
        }
        NodeRole::Worker => None,
    };
    let is_new = !node.files().exists(role.marker_path());
    if is_new
        && stored
            .as_ref()
            .is_some_and(|it| settings::cluster_is_current(&node, it))
    {
        settings::record_on_node(&mut node, role);
    }
    if let Some((stored, fingerprint)) = stored.zip(etcd_fingerprint) {
        kubeadm::record_cert_sans(&mut node, &stored);
        // Written last, because it records that all of the above is done.
        node.write_fingerprint(paths::MEMBER_MARKER, fingerprint);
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
    if node.files().exists(paths::PROGRESS_MARKER) {
        // Mark the join as unfinished before the reset, so that an interrupted reset is not mistaken for a finished
        // join.
        node.write(paths::PROGRESS_MARKER, format!("{STARTED}\n"));
        kubeadm::reset(node).await?;
    }
    kubelet::select_release(node).await?;
    node.write(paths::PROGRESS_MARKER, format!("{STARTED}\n"));
    if role == NodeRole::ControlPlane {
        // The credentials have the files that kubeadm's configuration in the cluster refers to.
        let received = credentials.files.iter().cloned();
        let (signer, mut files): (Vec<_>, Vec<_>) = received.partition(|it| it.name == SIGNER_FILE);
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
    // Join through the machine's own proxy, which knows the healthy API servers.
    let endpoint = format!("127.0.0.1:{API_PROXY_PORT}");
    let config = node.config().join(registration, credentials, &endpoint);
    let mut join = kubeadm::command(node, KubeadmCommand::Join).with_config(config);
    if node.another_join_follows && node.config().release().join_awaits_components() {
        let skip = "--skip-phases=wait-control-plane";
        join.arguments.push(skip.to_owned());
    }
    let joined = join
        .then([FileChange::write(paths::PROGRESS_MARKER, DONE)])
        .run(node)
        .await;
    if joined.is_err() && !node.has_lost_response() {
        remove_drop_in(node).await?;
    }
    joined.map(drop)
}

/// Returns a systemd drop-in that makes a control plane's kubelet request its certificate through the proxy. kubeadm
/// would point it at the local API server, which starts later, and retries would add up to 20 s. kubeadm writes that
/// kubeconfig, reloads systemd and starts the kubelet in one run, so only systemd can intervene.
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

/// Records the CA rotation stage if the node has joined during a rotation, and so trusts two CAs.
fn record_ca_rotation(node: &mut NodeSession<'_>) {
    let trusted = pem::certificates(node.files().trimmed_text(paths::CA));
    if trusted.len() > 1 && !node.files().exists(paths::CA_ROTATION_STAGE) {
        node.write(paths::CA_ROTATION_STAGE, "known\n");
    }
}

/// Performs kubeadm's last step, which sets the node's annotation and labels. Taints are set later, from the spec.
pub(crate) async fn finish_registration(node: &mut NodeSession<'_>) -> NodeResult {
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
    if config.release().has_master_label() {
        labels["node-role.kubernetes.io/master"] = json!("");
    }
    let change = json!({"metadata": {"labels": labels}});
    api::patch(node, ApiRoute::Local, object, change).await
}
