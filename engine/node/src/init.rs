//! Initialises a cluster: starts the first member of etcd and the first API server.

use crate::config::{LocalValues, NodeRegistration, ServerFile};
use crate::files::FileChange;
use crate::node::{Finished, LockMode, NodeResult, NodeRole, NodeSession, first_lines};
use crate::static_pod::Component;
use crate::step::{KubeadmCommand, NodeStep};
use crate::{api, kubeadm, kubelet, paths, proxy, settings};
use quorate_model::call::ErrorClass;

/// The content of the progress marker while an init is unfinished.
pub(crate) const STARTED: &str = "init";

/// The CAs of a new cluster, as PEM. Later responses from machines are compared with them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialCas {
    /// The Kubernetes CA.
    pub kubernetes: String,
    /// The etcd CA.
    pub etcd: String,
}

/// Runs `kubeadm init`, or resumes an interrupted one. A finished init is never undone. `files` are the files that the
/// API server reads, and `fingerprint` is that of the etcd member's spec.
///
/// # Errors
/// `Exists`: the machine has another Kubernetes installation. `Busy`: the release is not installed yet. `Invalid`:
/// kubeadm rejects the machine or the settings.
pub async fn init(
    mut node: NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    values: &LocalValues,
    files: &[ServerFile],
    fingerprint: u64,
) -> NodeResult<Finished<InitialCas>> {
    node.start("initialize the cluster", LockMode::Exclusive)
        .await?;
    kubeadm::check_programs(&mut node).await?;
    kubeadm::refuse_other_installation(&node)?;
    let progress = node.files().trimmed_text(paths::PROGRESS_MARKER).to_owned();
    if progress.is_empty() || progress == STARTED {
        let has_started =
            node.has_pod(Component::Etcd) && node.files().text(paths::KUBELET_CONF).is_some();
        let is_resuming =
            progress == STARTED && has_started && api::is_ready_within(&mut node, 60).await?;
        if !is_resuming {
            if progress == STARTED {
                kubeadm::reset(&mut node).await?;
            }
            kubelet::select_release(&mut node).await?;
        }
        node.write(paths::PROGRESS_MARKER, format!("{STARTED}\n"));
        settings::write_server_files(&mut node, files).await?;
        run_kubeadm(&mut node, registration, values, is_resuming).await?;
    }
    node.remove(paths::OLD_CAS);
    api::await_api_server(
        &mut node,
        120,
        ", although the cluster was initialized here",
    )
    .await?;
    kubelet::route_through_proxy(&mut node).await?;
    proxy::route_kube_proxy(&mut node).await?;
    // With the proxy's URL in `cluster-info`, joining nodes use their own proxy from the start, which saves a restart
    // of the kubelet.
    api::change_cluster_info(&mut node, |it| it.with_server(&api::proxy_url())).await?;
    if settings::are_configured(&node) {
        settings::record_in_cluster(&mut node).await?;
    }
    settings::record_on_node(&mut node, NodeRole::ControlPlane);
    // Written last, because it records that all of the above is done.
    node.write_fingerprint(paths::MEMBER_MARKER, fingerprint);
    let [kubernetes, etcd] =
        [paths::CA, paths::ETCD_CA].map(|it| node.files().trimmed_text(it).to_owned());
    node.finish(InitialCas { kubernetes, etcd }).await
}

/// Runs `kubeadm init`. `is_resuming` is true if the API server of an interrupted init is already running.
pub(crate) async fn run_kubeadm(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    values: &LocalValues,
    is_resuming: bool,
) -> NodeResult {
    let config = node.config().init(registration, values);
    let mut skipped_phases = Vec::from_iter(is_resuming.then_some("preflight"));
    if node.config().has_bundled_images() && lacks_coredns(node, &config).await? {
        node.note("the packages have no image of CoreDNS, so the cluster has no DNS service");
        skipped_phases.push("addon/coredns");
    }
    use_old_cas(node).await?;
    let write_cert_sans = FileChange::write(paths::NAMES, kubeadm::lines(&node.config().names()));
    let init = kubeadm::command(node, KubeadmCommand::Init(skipped_phases)).with_config(config);
    let init = init.then(Some(write_cert_sans).filter(|_| !node.files().exists(paths::NAMES)));
    let mark_done = FileChange::write(paths::PROGRESS_MARKER, format!("{STARTED} done\n"));
    let remove_cas = FileChange::Remove(paths::OLD_CAS.to_owned());
    init.then([mark_done, remove_cas]).run(node).await.map(drop)
}

/// Whether the machine has no image of CoreDNS. Other missing images are an error.
async fn lacks_coredns(node: &mut NodeSession<'_>, config: &str) -> NodeResult<bool> {
    let list = kubeadm::command(node, KubeadmCommand::ListImages).with_config(config.to_owned());
    let required = list.attempt(node).await?;
    if required.has_failed {
        let detail = first_lines(required.errors.lines(), 3);
        let why = format!("kubeadm rejects the settings in spec.kubernetes: {detail}");
        return node.fail(ErrorClass::Invalid, why);
    }
    let present = node
        .require(NodeStep::ListImages, "list the images")
        .await?;
    let missing = required
        .output
        .lines()
        .filter(|it| !present.lines().any(|other| other == *it));
    let is_image = |image: &str, name: &str| {
        [":", "@"]
            .iter()
            .any(|it| image.contains(&format!("{name}{it}")))
    };
    // Ignore the pause image, which the container runtime chooses itself.
    let missing = missing.filter(|image| !is_image(image, "pause"));
    let (dns, others): (Vec<_>, Vec<_>) = missing.partition(|image| is_image(image, "coredns"));
    if !others.is_empty() {
        let others = others.join(" ");
        let why = format!(
            "images are missing: {others}: put them into images/ of the packages for new machines, and \
             import them on this one with `ctr --namespace k8s.io images import FILE`"
        );
        return node.fail(ErrorClass::Invalid, why);
    }
    Ok(!dns.is_empty())
}

/// Installs an earlier cluster's CAs, if this cluster is recovered from its snapshot. kubeadm adds only missing CAs.
async fn use_old_cas(node: &mut NodeSession<'_>) -> NodeResult {
    let dir = paths::OLD_CAS;
    if !node.files().exists(dir) {
        return Ok(());
    }
    let patterns = ["*", "etcd/*"].map(|it| format!("{dir}/{it}"));
    node.read_texts(patterns.into()).await?;
    let files = node.files().texts_in(dir);
    let files = files.map(|(name, text)| FileChange::write(format!("{}/{name}", paths::PKI), text));
    for change in files.collect::<Vec<_>>() {
        node.change(change);
    }
    Ok(())
}
