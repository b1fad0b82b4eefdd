//! The phases of each kubeadm command, and their durations. The module `phases` implements them.
//!
//! The totals match real machines: about 20 s for an init, 15 s for a join, and a minute for a control plane upgrade.

mod phases;
mod pods;

pub(crate) use pods::images;

use super::job::{Awaited, Phase};
use super::kubeadm_job::{KubeadmJob, KubeadmPhase};
use crate::env::NodeEffect;
use quorate_manifest::time::Span;
use quorate_node::{ApiRoute, Component, KubeadmCommand, KubeadmRun};
use std::sync::Arc;

/// Appends the phases of a kubeadm run.
pub(crate) fn plan(mut run: KubeadmRun, output: &mut Vec<Phase>) {
    let on_success = std::mem::take(&mut run.on_success);
    // Commands that only print are frequent and need little of their configuration, so it is not parsed.
    let texts = run.config.iter().filter(|_| run.command.changes_node());
    let texts = texts.flat_map(|it| it.split("\n---\n"));
    let documents = texts.filter_map(|it| serde_json::from_str(it).ok());
    let job = Arc::new(KubeadmJob {
        documents: documents.collect(),
        run,
    });
    let mut plan = Plan { job: &job, output };
    plan.start();
    match &job.run.command {
        KubeadmCommand::Init(_) => plan.init(),
        KubeadmCommand::Join => plan.join(),
        KubeadmCommand::UpgradeCluster | KubeadmCommand::UpgradeNode => plan.upgrade(),
        other => {
            plan.work(if other.changes_node() { 1_000 } else { 300 });
            plan.add(short_phases(other));
        }
    }
    output.extend(on_success.into_iter().map(Phase::File));
}

/// Returns the phases of a command other than init, join and upgrade.
fn short_phases(command: &KubeadmCommand) -> Vec<KubeadmPhase> {
    use {KubeadmCommand as Command, KubeadmPhase as Phase};
    match command {
        Command::Reset => vec![Phase::Reset],
        Command::UploadConfig => vec![Phase::UploadConfig],
        Command::UploadKubeletConfig => vec![Phase::UploadKubeletConfig],
        Command::FetchKubeletConfig => vec![Phase::KubeletConfig],
        Command::InstallKubeProxy => vec![Phase::KubeProxy],
        Command::RenderPods => vec![Phase::RenderPods],
        Command::MakeCertificate(name) => vec![Phase::MakeCertificate(name)],
        Command::RenewCertificates => vec![Phase::RenewServerCertificate, Phase::RenewKubeconfigs],
        _ => vec![Phase::Print],
    }
}

/// Appends the phases of one kubeadm run to `output`.
struct Plan<'a> {
    job: &'a Arc<KubeadmJob>,
    output: &'a mut Vec<Phase>,
}

impl Plan<'_> {
    fn add(&mut self, phases: impl IntoIterator<Item = KubeadmPhase>) {
        let phases = phases.into_iter();
        self.output
            .extend(phases.map(|it| Phase::Kubeadm(Arc::clone(self.job), it)));
    }

    fn work(&mut self, ms: u64) {
        self.output.push(Phase::Work(Span::from_ms(ms)));
    }

    fn wait(&mut self, awaited: Awaited, timeout_s: u64) {
        self.output.push(Phase::Await(awaited, timeout_s));
    }

    /// The route to the API that the command needs from its start.
    fn route(&self) -> Option<ApiRoute> {
        match (&self.job.run.command, &self.job.run.kubeconfig) {
            (KubeadmCommand::RenewCertificates, _) => None,
            (_, Some(config)) if config.contains("127.0.0.1:6443") => Some(ApiRoute::Local),
            (_, Some(_)) => Some(ApiRoute::Proxy),
            (KubeadmCommand::UpgradeNode | KubeadmCommand::FetchKubeletConfig, None) => {
                Some(ApiRoute::Kubelet)
            }
            (_, None) => None,
        }
    }

    fn start(&mut self) {
        if self.job.run.command.changes_node() {
            self.output.push(Phase::Detach);
        }
        if let Some(route) = self.route() {
            self.wait(Awaited::Api(route), 10);
        }
    }

    fn init(&mut self) {
        use KubeadmPhase::*;
        self.add([Preflight]);
        self.work(7_000);
        self.add([Cas, Certificates]);
        self.add(Component::ALL.map(WritePod));
        self.add([KubeletConfig, StartKubelet]);
        self.wait(Awaited::Api(ApiRoute::Local), 240);
        self.output.push(Phase::Effect(NodeEffect::Registers));
        self.work(2_000);
        self.add([UploadConfig, UploadKubeletConfig, ClusterInfo, Addons]);
    }

    fn join(&mut self) {
        use KubeadmPhase::*;
        let is_control_plane = self.job.joins_control_plane();
        self.add([Preflight]);
        self.work(if is_control_plane { 4_000 } else { 10_000 });
        self.wait(Awaited::Api(ApiRoute::Proxy), 60);
        self.add([Cas]);
        if is_control_plane {
            self.add([Certificates]);
            self.add(Component::KUBERNETES.map(WritePod));
        }
        self.add([KubeletConfig, StartKubelet]);
        self.work(1_000);
        self.wait(Awaited::Api(ApiRoute::Kubelet), 60);
        self.output.push(Phase::Effect(NodeEffect::Registers));
        if is_control_plane {
            self.wait(Awaited::Learner, 120);
            self.work(3_000);
            self.add([WritePod(Component::Etcd)]);
            self.wait(Awaited::Voter, 120);
        }
    }

    fn upgrade(&mut self) {
        use KubeadmPhase::*;
        // Only a control plane node is given the administrator's kubeconfig, so this condition selects the nodes with
        // static pods.
        if self.job.run.kubeconfig.is_some() {
            self.work(8_000);
            self.wait(Awaited::HealthyMembers, 0);
            for component in Component::ALL {
                self.add([UpgradePod(component)]);
                self.wait(Awaited::Pod(component), 300);
            }
        }
        self.work(2_000);
        if let Some(route) = self.route() {
            self.wait(Awaited::Api(route), 60);
        }
        if self.job.run.command == KubeadmCommand::UpgradeCluster {
            self.add([UploadConfig, Addons]);
        }
        self.add([KubeletConfig]);
    }
}
