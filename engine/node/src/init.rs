//! Initialises a cluster: starts the first member of etcd and the first API server.

use crate::config::{LocalValues, NodeRegistration, ServerFile};
use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeRole, NodeSession, Turn, first_lines};
use crate::static_pod::Component;
use crate::step::{KubeadmCommand, NodeStep};
use crate::{api, kubeadm, kubelet, paths, proxy, settings};
use quorate_model::call::ErrorClass;

/// The mark of an init that has not ended.
pub(crate) const BEGUN: &str = "init";

/// The certificate authorities of a new cluster, as PEM. Later answers of machines are compared with them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialCas {
    /// That of Kubernetes.
    pub kubernetes: String,
    /// That of etcd.
    pub etcd: String,
}

/// Runs `kubeadm init`, or continues an interrupted one. One that has ended is never undone. `files` are those that the
/// API server reads, and `fingerprint` is that of the member's spec.
///
/// # Errors
/// `Exists`: the machine has another Kubernetes. `Busy`: the release is not installed yet. `Invalid`: kubeadm refuses
/// the machine or the settings.
pub async fn init(
    mut node: NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    values: &LocalValues,
    files: &[ServerFile],
    fingerprint: u64,
) -> NodeResult<Finished<InitialCas>> {
    node.begin("initialize the cluster", Turn::Alone).await?;
    kubeadm::check_programs(&mut node).await?;
    kubeadm::check_unused(&node)?;
    let begun = node.files().mark(paths::BEGUN).to_owned();
    if begun.is_empty() || begun == BEGUN {
        let has_started =
            node.has_pod(Component::Etcd) && node.files().text(paths::KUBELET_CONF).is_some();
        let continues = begun == BEGUN && has_started && api::answers_within(&mut node, 60).await?;
        if !continues {
            if begun == BEGUN {
                kubeadm::reset(&mut node).await?;
            }
            kubelet::select_release(&mut node).await?;
        }
        node.write(paths::BEGUN, format!("{BEGUN}\n"));
        settings::write_server_files(&mut node, files).await?;
        run_kubeadm(&mut node, registration, values, continues).await?;
    }
    node.remove(paths::OLD_CAS);
    api::await_response(
        &mut node,
        120,
        ", although the cluster was initialized here",
    )
    .await?;
    kubelet::lead_through_proxy(&mut node).await?;
    proxy::lead_kube_proxy_through(&mut node).await?;
    // Nodes that join use their proxy from the beginning then, which saves a restart of the kubelet.
    api::change_cluster_info(&mut node, |it| it.with_server(&api::proxy_url())).await?;
    if settings::are_any(&node) {
        settings::mark_cluster(&mut node).await?;
    }
    settings::store(&mut node, NodeRole::ControlPlane);
    // Last, because it says that all of the above is done.
    node.write_fingerprint(paths::MEMBER_MARK, fingerprint);
    let [kubernetes, etcd] = [paths::CA, paths::ETCD_CA].map(|it| node.files().mark(it).to_owned());
    node.finish(InitialCas { kubernetes, etcd }).await
}

/// `continues`: the API server of an interrupted init runs already.
pub(crate) async fn run_kubeadm(
    node: &mut NodeSession<'_>,
    registration: &NodeRegistration<'_>,
    values: &LocalValues,
    continues: bool,
) -> NodeResult {
    let config = node.config().init(registration, values);
    let mut skipped = Vec::from_iter(continues.then_some("preflight"));
    if node.config().brings_images() && lacks_coredns(node, &config).await? {
        node.note("the packages have no image of CoreDNS, so the cluster has no DNS service");
        skipped.push("addon/coredns");
    }
    use_old_cas(node).await?;
    let names = FileChange::write(paths::NAMES, kubeadm::lines(&node.config().names()));
    let init = kubeadm::command(node, KubeadmCommand::Init(skipped)).with_config(config);
    let init = init.then(Some(names).filter(|_| !node.files().exists(paths::NAMES)));
    let done = FileChange::write(paths::BEGUN, format!("{BEGUN} done\n"));
    let used = FileChange::Remove(paths::OLD_CAS.to_owned());
    init.then([done, used]).run(node).await.map(drop)
}

/// Whether the machine has no image of CoreDNS. Other missing images are an error.
async fn lacks_coredns(node: &mut NodeSession<'_>, config: &str) -> NodeResult<bool> {
    let list = kubeadm::command(node, KubeadmCommand::ListImages).with_config(config.to_owned());
    let wanted = list.attempt(node).await?;
    if wanted.has_failed {
        let words = first_lines(wanted.errors.lines(), 3);
        let why = format!("kubeadm rejects the settings in spec.kubernetes: {words}");
        return node.fail(ErrorClass::Invalid, why);
    }
    let there = node
        .require(NodeStep::ListImages, "list the images")
        .await?;
    let missing = wanted
        .output
        .lines()
        .filter(|it| !there.lines().any(|other| other == *it));
    let is = |image: &str, name: &str| {
        [":", "@"]
            .iter()
            .any(|it| image.contains(&format!("{name}{it}")))
    };
    // The pause image belongs to the container runtime.
    let missing = missing.filter(|image| !is(image, "pause"));
    let (dns, others): (Vec<_>, Vec<_>) = missing.partition(|image| is(image, "coredns"));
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

/// Those of an earlier cluster, if this one is recovered from its snapshot. kubeadm makes only what is missing.
async fn use_old_cas(node: &mut NodeSession<'_>) -> NodeResult {
    let folder = paths::OLD_CAS;
    if !node.files().exists(folder) {
        return Ok(());
    }
    let patterns = ["*", "etcd/*"].map(|it| format!("{folder}/{it}"));
    node.read_texts(patterns.into()).await?;
    let files = node.files().texts_in(folder);
    let files = files.map(|(name, text)| FileChange::write(format!("{}/{name}", paths::PKI), text));
    for change in files.collect::<Vec<_>>() {
        node.change(change);
    }
    Ok(())
}
