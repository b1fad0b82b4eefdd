//! The effects of each kubeadm phase on the machine and on the cluster.

use super::pods::{PodParams, images, pod};
use crate::config_maps::ClusterObjects;
use crate::env::{NodeEffect, NodeEnv};
use crate::node::SimNode;
use crate::node::job::{Job, Phase, PhaseOutcome};
use crate::node::kubeadm_job::{KubeadmJob, KubeadmPhase};
use crate::node::pki::{CA_PATHS, kubeconfig};
use quorate_node::{Component, FileChange, KubeadmCommand, Kubeconfig, StaticPod, paths};
use serde_json::{Value, json};

const API_URL: &str = "https://api.internal:6443";
const TOKEN: &str = "abcdef.0123456789abcdef";

/// The kubeconfigs of a control plane node, each with the pod whose upgrade renews it.
const KUBECONFIGS: [(Component, &str); 3] = [
    (Component::ApiServer, "admin"),
    (Component::ControllerManager, "controller-manager"),
    (Component::Scheduler, "scheduler"),
];

impl KubeadmJob {
    /// The job's own `ClusterConfiguration`, or else the one stored in the cluster.
    fn cluster_config(&self, objects: &ClusterObjects) -> Value {
        match self.document("ClusterConfiguration") {
            Value::Null => objects.config(),
            own => own.clone(),
        }
    }

    fn skips(&self, phase: &str) -> bool {
        matches!(&self.run.command, KubeadmCommand::Init(skipped) if skipped.contains(&phase))
    }

    fn is_init(&self) -> bool {
        matches!(self.run.command, KubeadmCommand::Init(_))
    }

    fn address(&self) -> Option<&str> {
        let init = &self.document("InitConfiguration")["localAPIEndpoint"];
        let join = &self.document("JoinConfiguration")["controlPlane"]["localAPIEndpoint"];
        let mut endpoints = [init, join].into_iter();
        endpoints.find_map(|it| it["advertiseAddress"].as_str())
    }

    /// Runs a phase that changes only the cluster.
    fn upload(&self, objects: &mut ClusterObjects, phase: KubeadmPhase) {
        let release = &self.run.release;
        match phase {
            KubeadmPhase::UploadConfig => {
                let mut config = self.cluster_config(objects);
                if self.run.command == KubeadmCommand::UpgradeCluster {
                    config["kubernetesVersion"] = json!(release);
                }
                objects.set("kubeadm-config", "ClusterConfiguration", config.to_string());
            }
            KubeadmPhase::UploadKubeletConfig => {
                let config = self.document("KubeletConfiguration").to_string();
                objects.set("kubelet-config", "kubelet", config);
            }
            KubeadmPhase::KubeProxy => {
                let config = self.document("KubeProxyConfiguration").to_string();
                objects.set("kube-proxy", "config.conf", config);
                objects.set("kube-proxy", "kubeconfig.conf", kubeconfig(API_URL, "", ""));
            }
            KubeadmPhase::Addons if self.is_init() => {
                if !self.skips("addon/coredns") {
                    objects.set("coredns", "Corefile", ".");
                }
                self.upload(objects, KubeadmPhase::KubeProxy);
                objects.addons_release.clone_from(release);
            }
            KubeadmPhase::Addons => {
                // Since 1.32, an upgrade installs a missing CoreDNS unless it is disabled. Older releases do not.
                if objects.config()["dns"]["disabled"] != true && release.as_str() >= "v1.32" {
                    objects.set("coredns", "Corefile", ".");
                }
                objects.set("kube-proxy", "kubeconfig.conf", kubeconfig(API_URL, "", ""));
                objects.addons_release.clone_from(release);
            }
            other => unreachable!("{other:?} changes the node"),
        }
    }
}

impl SimNode {
    pub(crate) fn run_phase(
        &mut self,
        env: &mut dyn NodeEnv,
        job: &mut Job,
        kubeadm: &KubeadmJob,
        phase: KubeadmPhase,
    ) -> PhaseOutcome {
        match phase {
            KubeadmPhase::Print => job.response.output = self.command_output(env, kubeadm),
            KubeadmPhase::Preflight => {
                let leftovers = [paths::KUBELET_CONF, paths::ETCD_MEMBER].into_iter();
                let mut leftovers = leftovers.filter(|_| !kubeadm.skips("preflight"));
                if let Some(path) = leftovers.find(|it| self.files().exists(it)) {
                    return PhaseOutcome::Failed(format!(
                        "[ERROR FileAvailable]: {path} already exists"
                    ));
                }
            }
            KubeadmPhase::Cas => self.obtain_cas(env, kubeadm),
            KubeadmPhase::Certificates => self.issue_certificates(env, kubeadm),
            KubeadmPhase::WritePod(component) => {
                let manifest = self.render(env, kubeadm, component);
                self.put(&component.path(), &manifest);
            }
            KubeadmPhase::UpgradePod(component) => self.upgrade_pod(env, kubeadm, component),
            KubeadmPhase::RenderPods => {
                for component in Component::KUBERNETES {
                    let manifest = self.render(env, kubeadm, component);
                    self.put(&component.path_in(paths::RENDERED_PODS), &manifest);
                }
            }
            KubeadmPhase::KubeletConfig => {
                let config = if kubeadm.is_init() {
                    kubeadm.document("KubeletConfiguration").to_string()
                } else {
                    env.objects().value("kubelet-config", "kubelet").to_owned()
                };
                self.put(paths::KUBELET_CONFIG, &config);
            }
            KubeadmPhase::StartKubelet => self.bootstrap_kubelet(env, kubeadm),
            KubeadmPhase::ClusterInfo => {
                let info = kubeconfig(API_URL, self.read(paths::CA), "");
                env.objects_mut().set("cluster-info", "kubeconfig", info);
            }
            KubeadmPhase::MakeCertificate(name) => self.make_certificate(env, kubeadm, name),
            KubeadmPhase::RenewServerCertificate => self.renew_server_certificate(),
            KubeadmPhase::RenewKubeconfigs => self.write_kubeconfigs(env),
            KubeadmPhase::Reset => self.reset(env, job),
            KubeadmPhase::UploadConfig
            | KubeadmPhase::UploadKubeletConfig
            | KubeadmPhase::Addons
            | KubeadmPhase::KubeProxy => kubeadm.upload(env.objects_mut(), phase),
        }
        PhaseOutcome::DONE
    }

    fn command_output(&mut self, env: &mut dyn NodeEnv, kubeadm: &KubeadmJob) -> String {
        match &kubeadm.run.command {
            KubeadmCommand::Version => self.newest_release(),
            KubeadmCommand::ListImages => images(&kubeadm.run.release),
            KubeadmCommand::CreateToken(_) => {
                let signature = format!("jws-kubeconfig-{}", &TOKEN[..6]);
                env.objects_mut().set("cluster-info", &signature, "signed");
                format!("kubeadm join 127.0.0.1:6443 --token {TOKEN}\n")
            }
            KubeadmCommand::UploadCertificates => {
                let ca_files = self.files().texts_in(paths::PKI);
                let ca_files =
                    ca_files.filter(|(name, _)| name.contains("ca.") && !name.contains("next"));
                let ca_files = ca_files.map(|(name, text)| (name.to_owned(), text.to_owned()));
                env.objects_mut().shared_pki = ca_files.collect();
                String::new()
            }
            KubeadmCommand::Issue(client) => kubeconfig(API_URL, "", &self.sign(&client.name)),
            other => unreachable!("{other:?} changes the node"),
        }
    }

    fn obtain_cas(&mut self, env: &dyn NodeEnv, kubeadm: &KubeadmJob) {
        if kubeadm.is_init() {
            for path in CA_PATHS {
                self.create_ca(paths::PKI, path, &env.new_ca_name());
            }
        } else if kubeadm.joins_control_plane() {
            for (name, text) in &env.objects().shared_pki {
                self.put(&format!("{}/{name}", paths::PKI), text);
            }
        } else {
            let trusted = cluster_info(env).and_then(|it| it.cas());
            self.put(paths::CA, &trusted.unwrap_or_default());
        }
    }

    fn issue_certificates(&mut self, env: &mut dyn NodeEnv, kubeadm: &KubeadmJob) {
        if !self.files().exists(paths::ADMIN_CONF) {
            let config = kubeadm.cluster_config(env.objects());
            let names = config["apiServer"]["certSANs"].to_string();
            self.issue_server_certificate(paths::PKI, &names);
            self.write_kubeconfigs(env);
        }
    }

    fn write_kubeconfigs(&mut self, env: &mut dyn NodeEnv) {
        for (_, name) in KUBECONFIGS {
            self.write_kubeconfig(name, API_URL);
        }
        env.emit(NodeEffect::IssuesCertificates);
    }

    fn make_certificate(&mut self, env: &dyn NodeEnv, kubeadm: &KubeadmJob, name: &str) {
        let config = kubeadm.document("ClusterConfiguration");
        let dir = config["certificatesDir"].as_str().unwrap_or(paths::PKI);
        if name == "apiserver" {
            self.issue_server_certificate(dir, &config["apiServer"]["certSANs"].to_string());
        } else {
            // The three CAs of one set (Kubernetes, etcd and front proxy) share a name.
            let existing = self.read(&format!("{dir}/ca.crt")).lines().nth(1);
            let ca_name = existing.map_or_else(|| env.new_ca_name(), str::to_owned);
            self.create_ca(dir, &name.replace("etcd-", "etcd/"), &ca_name);
        }
    }

    fn render(&self, env: &dyn NodeEnv, kubeadm: &KubeadmJob, component: Component) -> String {
        let config = kubeadm.cluster_config(env.objects());
        let old = StaticPod::parse(self.read(&component.path()));
        let old = |name: &str| old.as_ref()?.flag(name);
        let release = match kubeadm.run.command {
            KubeadmCommand::UpgradeCluster => None,
            _ => config["kubernetesVersion"].as_str(),
        };
        let address = kubeadm.address().or_else(|| old("advertise-address"));
        let params = PodParams {
            address: address.unwrap_or_default(),
            release: release.unwrap_or(&kubeadm.run.release),
            joins: kubeadm.joins_control_plane()
                || old("initial-cluster-state") == Some("existing"),
        };
        pod(component, &config, &params)
    }

    /// Upgrades a static pod and renews its certificates. Like kubeadm, does nothing if the manifest would not change.
    fn upgrade_pod(&mut self, env: &mut dyn NodeEnv, kubeadm: &KubeadmJob, component: Component) {
        let manifest = self.render(env, kubeadm, component);
        if StaticPod::parse(&manifest) == StaticPod::parse(self.read(&component.path())) {
            return;
        }
        if component == Component::ApiServer {
            self.renew_server_certificate();
            env.emit(NodeEffect::IssuesCertificates);
        }
        for (_, name) in KUBECONFIGS.iter().filter(|it| it.0 == component) {
            self.write_kubeconfig(name, API_URL);
        }
        self.put(&component.path(), &manifest);
    }

    fn bootstrap_kubelet(&mut self, env: &mut dyn NodeEnv, kubeadm: &KubeadmJob) {
        let info = cluster_info(env).filter(|_| !kubeadm.is_init());
        let mut server = info.as_ref().map_or(API_URL, Kubeconfig::server);
        if kubeadm.joins_control_plane() && !self.files().exists(paths::JOIN_DROP_IN) {
            server = "https://own:6443";
        }
        let config = kubeconfig(server, self.read(paths::CA), "kubelet");
        self.put(paths::KUBELET_CONF, &config);
        self.put(paths::KUBELET_FLAGS, "KUBELET_KUBEADM_ARGS=\"--v=1\"\n");
        self.issue_kubelet_certificate();
        self.start_kubelet(env);
    }

    fn reset(&mut self, env: &mut dyn NodeEnv, job: &mut Job) {
        env.emit(NodeEffect::Resets);
        self.stop_kubernetes(env);
        let is_kubeconfig = |it: &&str| it.starts_with(paths::KUBERNETES) && it.ends_with(".conf");
        let configs = self.files().paths().filter(is_kubeconfig);
        let dirs = ["/var/lib/kubelet", paths::MANIFESTS, paths::PKI];
        let removed: Vec<_> = dirs.into_iter().chain(configs).collect();
        for path in removed.into_iter().rev() {
            let removal = FileChange::Remove(path.to_owned());
            job.phases.push_front(Phase::File(removal));
        }
    }
}

/// The `cluster-info` kubeconfig, which nodes read first when they join.
fn cluster_info(env: &dyn NodeEnv) -> Option<Kubeconfig> {
    Kubeconfig::parse(env.objects().value("cluster-info", "kubeconfig"))
}
