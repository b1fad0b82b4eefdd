//! Runs kubeadm: which program, with which arguments, and with which configuration.

mod errors;

use crate::api::{self, StoredConfig};
use crate::config::{KubeadmConfig, LocalValues, NodeRegistration};
use crate::files::FileChange;
use crate::node::{NodeResult, NodeSession, first_lines};
use crate::paths;
use crate::static_pod::Component;
use crate::step::{KubeadmCommand, KubeadmRun, NodeResponse, NodeStep};
use quorate_model::call::ErrorClass;

/// Checks that the release of the manifest is installed.
pub(crate) async fn check_programs(node: &mut NodeSession<'_>) -> NodeResult {
    let release = node.release();
    let has = |node: &NodeSession<'_>, name| node.files().exists(&paths::program(&release, name));
    for name in ["kubeadm", "kubelet", "kubectl"] {
        if !has(node, name) && node.step(NodeStep::FindProgram(name)).await?.has_failed {
            let why = format!("the machine is not prepared for Kubernetes yet: no {name}");
            return node.fail(ErrorClass::Busy, why);
        }
    }
    // A kubeadm that Quorate has installed needs no version check: it was checked when it was unpacked.
    if has(node, "kubeadm") {
        return Ok(());
    }
    let found = command(node, KubeadmCommand::Version).run(node).await?;
    if found.trim() != release {
        let found = first_lines(found.lines(), 1);
        let why = format!("the machine is not prepared for {release} yet: kubeadm is {found}");
        return node.fail(ErrorClass::Busy, why);
    }
    Ok(())
}

/// Refuses a machine with a Kubernetes that Quorate has not installed.
pub(crate) fn refuse_other_installation(node: &NodeSession<'_>) -> NodeResult {
    let etcd = Component::Etcd.path();
    let signs_of_installation = [
        paths::KUBELET_CONF,
        paths::ADMIN_CONF,
        &etcd,
        paths::ETCD_MEMBER,
    ];
    let found_path = signs_of_installation
        .into_iter()
        .find(|it| node.files().exists(it));
    match found_path.filter(|_| !node.files().exists(paths::PROGRESS_MARKER)) {
        Some(found_path) => node.fail(
            ErrorClass::Exists,
            format!(
                "this machine has another installation of Kubernetes ({found_path}): if that is not needed \
                 any more, run `kubeadm reset` on the machine"
            ),
        ),
        None => Ok(()),
    }
}

/// Prepares a run of the kubeadm of the manifest's release.
pub(crate) fn command(node: &NodeSession<'_>, command: KubeadmCommand) -> KubeadmRun {
    let release = node.release();
    KubeadmRun {
        arguments: arguments(&command, &node.config(), &release),
        command,
        release,
        config: None,
        kubeconfig: None,
        on_success: Vec::new(),
    }
}

/// Prepares a run of the kubeadm of the running release, because the desired one may not be installed yet.
pub(crate) fn running_command(
    node: &NodeSession<'_>,
    command: KubeadmCommand,
) -> NodeResult<KubeadmRun> {
    let release = node.pod(Component::ApiServer)?.tag().to_owned();
    Ok(KubeadmRun {
        arguments: arguments(&command, &node.config(), &release),
        release,
        ..self::command(node, command)
    })
}

fn arguments(command: &KubeadmCommand, config: &KubeadmConfig<'_>, release: &str) -> Vec<String> {
    use KubeadmCommand as Command;
    let words = match command {
        Command::Version => "version -o short",
        Command::ListImages => "config images list",
        Command::CreateToken(_) => "token create --ttl 30m --print-join-command --description",
        Command::UploadCertificates => "init phase upload-certs --upload-certs",
        Command::Issue(_) => "kubeconfig user",
        Command::Init(_) => "init",
        Command::Join => "join",
        Command::Reset => "reset -f --skip-phases=remove-etcd-member --cri-socket",
        Command::UpgradeCluster => "upgrade apply -y",
        Command::UpgradeNode => "upgrade node",
        Command::UploadConfig => "init phase upload-config kubeadm",
        Command::UploadKubeletConfig => "init phase upload-config kubelet",
        Command::FetchKubeletConfig => "upgrade node phase kubelet-config",
        Command::InstallKubeProxy => "init phase addon kube-proxy",
        Command::RenderPods => "init phase control-plane all --dry-run",
        Command::MakeCertificate(_) => "init phase certs",
        Command::RenewCertificates if is_before_1_20(release) => "alpha certs renew all",
        Command::RenewCertificates => "certs renew all",
    };
    let mut args: Vec<String> = words.split(' ').map(str::to_owned).collect();
    let flag = |name: &str, items: String| (!items.is_empty()).then(|| format!("--{name}={items}"));
    match command {
        Command::CreateToken(node) => args.push(format!("for {node}")),
        Command::Issue(client) => {
            args.push(format!("--client-name={}", client.name));
            args.extend(flag("org", client.groups.join(",")));
            args.push(format!("--validity-period={}s", client.validity.as_secs()));
        }
        Command::Init(skipped) => args.extend(flag("skip-phases", skipped.join(","))),
        Command::Reset => args.push(config.release().runtime().to_owned()),
        Command::UpgradeCluster => args.push(release.to_owned()),
        Command::MakeCertificate(name) => args.push((*name).to_owned()),
        _ => {}
    }
    if let Command::Init(_) | Command::Join | Command::UpgradeCluster | Command::UpgradeNode =
        command
    {
        let ignored = config.settings().ignore_preflight_errors.join(",");
        args.extend(flag("ignore-preflight-errors", ignored));
    }
    args
}

fn is_before_1_20(release: &str) -> bool {
    let minor = release.split('.').nth(1).and_then(|it| it.parse().ok());
    minor.is_some_and(|minor: u32| minor < 20)
}

impl KubeadmRun {
    pub(crate) fn with_config(mut self, config: String) -> Self {
        self.config = Some(config);
        self
    }

    /// Runs with the administrator's credentials, against the API server at `url`.
    pub(crate) fn at(mut self, node: &NodeSession<'_>, url: &str) -> NodeResult<Self> {
        let admin = api::kubeconfig(node, paths::ADMIN_CONF)?;
        self.kubeconfig = Some(admin.with_server(url).to_string());
        Ok(self)
    }

    /// Adds file changes that the node makes if kubeadm succeeds.
    pub(crate) fn then(mut self, changes: impl IntoIterator<Item = FileChange>) -> Self {
        self.on_success.extend(changes);
        self
    }

    /// Runs kubeadm, and rereads the node's files that it may have changed.
    pub(crate) async fn attempt(self, node: &mut NodeSession<'_>) -> NodeResult<NodeResponse> {
        let changes_node = self.command.changes_node();
        let response = node.step(NodeStep::Kubeadm(self)).await?;
        if changes_node {
            node.read_facts(None).await?;
        }
        Ok(response)
    }

    /// Like [`Self::attempt`], but returns an error if kubeadm fails. Returns its output.
    pub(crate) async fn run(self, node: &mut NodeSession<'_>) -> NodeResult<String> {
        let command = self.command.clone();
        let response = self.attempt(node).await?;
        // A command that does not change the node may print secrets, so only its standard error is used in messages.
        let log = if command.changes_node() {
            &response.output
        } else {
            &response.errors
        };
        let is_worker = !node.has_pod(Component::ApiServer);
        if response.has_failed && !errors::is_harmless(&command, is_worker, log) {
            let (class, why) = errors::explain(log, node.config().has_bundled_images());
            return node.fail(class, why);
        }
        Ok(response.output)
    }
}

/// Returns a control plane node's current values for kubeadm's configuration, with the given cluster version.
pub(crate) fn local_values(node: &NodeSession<'_>, version: &str) -> NodeResult<LocalValues> {
    let (server, etcd) = (node.pod(Component::ApiServer)?, node.pod(Component::Etcd)?);
    let ms = |name: &str| etcd.flag(name)?.parse().ok();
    Ok(LocalValues {
        address: server
            .flag("advertise-address")
            .unwrap_or_default()
            .to_owned(),
        heartbeat_ms: ms("heartbeat-interval").unwrap_or(100),
        election_ms: ms("election-timeout").unwrap_or(1_000),
        version: version.to_owned(),
        has_signer: node.files().exists(paths::SIGNER),
    })
}

/// Like [`local_values`], with the version that is stored in the cluster.
pub(crate) async fn current_values(node: &mut NodeSession<'_>) -> NodeResult<LocalValues> {
    let stored = api::stored_config(node).await?;
    local_values(node, &stored.kubernetes_version)
}

/// Stores the manifest's configuration in the cluster, where later joins and upgrades read it.
pub(crate) async fn upload_config(
    node: &mut NodeSession<'_>,
    registration: Option<&NodeRegistration<'_>>,
) -> NodeResult {
    // Init may have skipped CoreDNS, or a user may have removed an add-on. Disable such add-ons in the configuration,
    // so that an upgrade does not install them again.
    let mut absent_addons = Vec::new();
    if node.config().release().installs_missing_addons() {
        for (addon, map) in [("dns", "coredns"), ("proxy", "kube-proxy")] {
            let found = api::config_map(node, api::system_config_map(map)).await?;
            absent_addons.extend(found.is_none().then_some(addon));
        }
    }
    let values = current_values(node).await?;
    let config = node.config().without_addons(absent_addons);
    let config = match registration {
        Some(registration) => config.init(registration, &values),
        None => config.phase(&values),
    };
    let upload = command(node, KubeadmCommand::UploadConfig).with_config(config);
    upload.at(node, api::LOCAL_URL)?.run(node).await.map(drop)
}

/// Undoes an interrupted init or join.
pub(crate) async fn reset(node: &mut NodeSession<'_>) -> NodeResult {
    let response = command(node, KubeadmCommand::Reset).attempt(node).await?;
    if response.has_failed {
        let detail = errors::last_lines(&response.output, 2);
        node.note(format!("kubeadm reset: {detail}"));
    }
    for component in Component::ALL {
        node.remove(&component.path());
    }
    for path in [
        paths::ETCD_MEMBER,
        paths::SERVER_FILES,
        paths::NAMES,
        paths::RENEWING,
        paths::SETTINGS,
        paths::SETTINGS_CHANGING,
        paths::PODS_BACKUP,
        paths::KUBELET_BACKUP,
        paths::UPGRADING,
        paths::CA_ROTATION_STAGE,
    ] {
        node.change(FileChange::Remove(path.to_owned()));
    }
    Ok(())
}

/// Records the SANs of a new certificate, which kubeadm has taken from its configuration in the cluster.
pub(crate) fn record_cert_sans(node: &mut NodeSession<'_>, stored: &StoredConfig) {
    if !node.files().exists(paths::NAMES) {
        node.write(paths::NAMES, lines(stored.cert_sans()));
    }
}

/// Joins strings into a text with one on each line.
pub(crate) fn lines(items: &[String]) -> String {
    items.iter().flat_map(|line| [line, "\n"]).collect()
}
