//! The kubelet and the static pods: when they start and end, and what they have read at their start.

use super::SimNode;
use crate::env::{NodeEffect, NodeEnv, NodeMembership, PodEnd};
use quorate_manifest::time::{Span, Time};
use quorate_node::{Component, StaticPod, paths};
use std::collections::BTreeMap;

/// The files of a member's data, below its folder.
pub(crate) const DATABASE: &str = "snap/db";

pub(crate) const LOG: &str = "wal/0";

/// The first word of data that etcd's tool has made.
pub(crate) const RESTORED: &str = "restored";

/// Until the kubelet has noticed a file, and from its own start to its first report.
const NOTICE: Span = Span::from_secs(1);
/// An API server goes on serving so long after the signal to end (`shutdown-delay-duration`).
const SHUTDOWN_DELAY: Span = Span::from_secs(5);
/// After this time the kubelet kills a pod that does not end.
const GRACE: Span = Span::from_secs(30);
/// From a new manifest to its process.
const CREATION: Span = Span::from_secs(3);
/// From the end of a pod to the process of its successor. In the lab, the whole restart of a member of etcd takes 25 s,
/// and that of an API server for other settings about 30 s.
const REPLACEMENT: Span = Span::from_secs(12);
/// Between two attempts at a pod that does not start, while nothing else happens.
const BACK_OFF: Span = Span::from_secs(5);
/// An API server looks at its file with keys once a minute.
const KEYS_READ: Span = Span::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(crate) struct NodeProcesses {
    kubelet: Option<Kubelet>,
    /// The kubelet has not started because of its settings, or kubeadm has stopped it.
    pub(crate) is_kubelet_down: bool,
    /// The kubelet waits for the approval of its serving certificate.
    pub(crate) requests_serving_certificate: bool,
    /// The release of the last kubelet that has started.
    pub(crate) release: String,
    /// What the cluster last heard of a kubelet before the running one.
    earlier_report: Option<KubeletReport>,
    pods: BTreeMap<Component, RunningPod>,
    /// When pods that do not run are tried.
    starts: BTreeMap<Component, Time>,
    sync_at: Option<Time>,
    pub(crate) has_new_manifests: bool,
    pub(crate) has_new_keys: bool,
    /// From when on the API server uses the keys in its file.
    pub(crate) keys_read_at: Time,
    /// etcd has had another manifest since its start.
    is_etcd_due: bool,
    /// The data with which etcd has started last.
    opened_data: String,
}

impl NodeProcesses {
    pub(crate) fn due(&self) -> Option<Time> {
        let is_new = self.has_new_manifests || self.has_new_keys;
        is_new.then_some(Time::ZERO).or(self.sync_at)
    }

    fn sync_by(&mut self, at: Time) {
        self.sync_at = Some(self.sync_at.map_or(at, |known| known.min(at)));
    }
}

#[derive(Debug, Clone)]
struct Kubelet {
    reports_at: Time,
    report: KubeletReport,
    read: String,
}

/// What a kubelet says about itself after its start.
#[derive(Debug, Clone)]
pub(crate) struct KubeletReport {
    pub(crate) release: String,
    pub(crate) date: Time,
}

#[derive(Debug, Clone)]
struct RunningPod {
    manifest: String,
    pod: StaticPod,
    read: String,
    state: PodState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PodState {
    Runs,
    /// It serves until this time.
    Leaves(Time),
    /// It is killed at this time.
    Ends(Time),
}

/// A date in whole seconds, as a text that sorts like it.
pub(crate) fn time_text(date: Time) -> String {
    format!("{:020}", date.since(Time::ZERO).as_secs())
}

impl SimNode {
    /// The container runtime runs after a boot: the kubelet of a node starts, and its static pods with it.
    pub fn start_after_boot(&mut self, env: &mut dyn NodeEnv) {
        if self.processes.kubelet.is_none() && self.files().exists(paths::KUBELET_CONFIG) {
            self.start_kubelet(env);
            self.processes.starts = Component::ALL.map(|it| (it, env.now())).into();
            self.sync_pods(env);
        }
    }

    /// The power is gone.
    pub(crate) fn end_processes(&mut self, now: Time) {
        self.end_kubelet(now);
        let processes = &mut self.processes;
        processes.pods.clear();
        processes.starts.clear();
        (processes.sync_at, processes.has_new_manifests) = (None, false);
    }

    fn end_kubelet(&mut self, now: Time) {
        let old = self.processes.kubelet.take();
        if let Some(old) = old.filter(|it| it.reports_at <= now) {
            self.processes.earlier_report = Some(old.report);
        }
    }

    /// Stops the kubelet, and kills all pods.
    pub fn stop_kubernetes(&mut self, env: &mut dyn NodeEnv) {
        for component in Component::ALL {
            self.kill_pod(env, component);
        }
        self.end_processes(env.now());
        self.processes.is_kubelet_down = true;
    }

    /// It does not start with bad settings, nor with an argument that its release no longer has.
    pub(crate) fn start_kubelet(&mut self, env: &mut dyn NodeEnv) {
        self.end_kubelet(env.now());
        let link = self.files().names.get(paths::KUBELET_LINK);
        let link = link.and_then(Option::as_deref).unwrap_or_default();
        let release = format!("v{}", link.split('/').nth(4).unwrap_or_default());
        let config = self.read(paths::KUBELET_CONFIG);
        let is_obsolete =
            release.as_str() >= "v1.35" && self.read(paths::KUBELET_FLAGS).contains("pod-infra");
        let fails = link.is_empty() || config.is_empty() || is_obsolete || env.refuses(config);
        self.processes.is_kubelet_down = fails;
        if fails {
            return;
        }
        let from = std::mem::replace(&mut self.processes.release, release.clone());
        if !from.is_empty() && from != release {
            let to = release.clone();
            env.changed(NodeEffect::KubeletUpgrades { from, to });
        }
        self.processes.requests_serving_certificate = self.bootstraps_serving_certificate()
            && !self.files().exists(paths::KUBELET_SERVING_CERTIFICATE);
        let date = env.date() + NOTICE;
        self.processes.kubelet = Some(Kubelet {
            reports_at: env.now() + NOTICE,
            report: KubeletReport { release, date },
            read: self.kubelet_files(),
        });
        self.processes.has_new_manifests |= self.files().exists(paths::MANIFESTS);
    }

    /// Whether the kubelet has reported since its start.
    #[must_use]
    pub fn has_reported(&self, now: Time) -> bool {
        let kubelet = self.processes.kubelet.as_ref();
        kubelet.is_some_and(|it| it.reports_at <= now)
    }

    /// The last report of a kubelet here.
    pub(crate) fn last_report(&self, env: &dyn NodeEnv) -> Option<&KubeletReport> {
        let reports = self.has_reported(env.now()) && env.kubelet_runs();
        let running = self.processes.kubelet.as_ref().filter(|_| reports);
        let earlier = self.processes.earlier_report.as_ref();
        running.map(|it| &it.report).or(earlier)
    }

    /// The kubelet lets the pods follow their manifests.
    pub(crate) fn sync_pods(&mut self, env: &mut dyn NodeEnv) {
        self.notice_new_etcd(env);
        let (now, processes) = (env.now(), &mut self.processes);
        if std::mem::take(&mut processes.has_new_keys) {
            processes.keys_read_at = now + KEYS_READ;
        }
        if std::mem::take(&mut processes.has_new_manifests) {
            processes.sync_by(now + NOTICE);
        }
        let is_due = processes.sync_at.is_some_and(|at| at <= now);
        if !is_due && processes.starts.values().all(|at| *at > now) {
            return;
        }
        processes.sync_at = None;
        if processes.kubelet.is_none() {
            return;
        } else if !env.kubelet_runs() {
            return processes.sync_by(now + NOTICE);
        }
        for component in Component::ALL {
            let next = if self.runs(component) {
                self.sync_running(env, component)
            } else {
                self.sync_missing(env, component)
            };
            next.inspect(|at| self.processes.sync_by(*at));
        }
    }

    /// Reports once that etcd has another manifest, whenever the kubelet may act on that.
    fn notice_new_etcd(&mut self, env: &mut dyn NodeEnv) {
        let Some(running) = self.processes.pods.get(&Component::Etcd) else {
            return;
        };
        let manifest = self.read(&Component::Etcd.path());
        let differs = || StaticPod::parse(manifest).is_some_and(|new| new != running.pod);
        if !self.processes.is_etcd_due && manifest != running.manifest && differs() {
            self.processes.is_etcd_due = true;
            env.changed(NodeEffect::OrdersEtcdRestart);
        }
    }

    /// Returns when it has to be looked at again.
    fn sync_running(&mut self, env: &mut dyn NodeEnv, component: Component) -> Option<Time> {
        let (now, manifest) = (env.now(), self.read(&component.path()).to_owned());
        let running = self.processes.pods.get_mut(&component)?;
        match running.state {
            PodState::Runs if running.manifest == manifest => return None,
            PodState::Runs if StaticPod::parse(&manifest).as_ref() == Some(&running.pod) => {
                running.manifest = manifest;
                return None;
            }
            PodState::Runs if component == Component::ApiServer => {
                running.state = PodState::Leaves(now + SHUTDOWN_DELAY);
                return Some(now + SHUTDOWN_DELAY);
            }
            PodState::Leaves(at) if at > now => return Some(at),
            PodState::Runs | PodState::Leaves(_) => {
                running.state = PodState::Ends(now + GRACE);
                let end = if manifest.is_empty() {
                    PodEnd::Removed
                } else {
                    PodEnd::Replaced
                };
                env.changed(NodeEffect::PodEnds(component, end));
            }
            PodState::Ends(at) if component == Component::Etcd && env.etcd_runs() => {
                if at <= now {
                    env.changed(NodeEffect::PodEnds(component, PodEnd::Killed));
                }
            }
            PodState::Ends(_) => {
                self.processes.pods.remove(&component);
                let at = now + env.duration(REPLACEMENT);
                self.processes.starts.insert(component, at);
                return self.sync_missing(env, component);
            }
        }
        Some(now + NOTICE)
    }

    /// The same for a pod that does not run.
    fn sync_missing(&mut self, env: &mut dyn NodeEnv, component: Component) -> Option<Time> {
        let (now, manifest) = (env.now(), self.read(&component.path()).to_owned());
        let at = self.processes.starts.remove(&component);
        if manifest.is_empty() {
            return None;
        }
        let mut at = at.unwrap_or_else(|| now + env.duration(CREATION));
        if at <= now {
            let pod = StaticPod::parse(&manifest)?;
            if self.can_start(env, component, &pod) && !env.refuses(&manifest) {
                self.start_pod(env, component, manifest, pod);
                return None;
            }
            at = now
                + if self.jobs.is_empty() {
                    BACK_OFF
                } else {
                    NOTICE
                };
        }
        self.processes.starts.insert(component, at);
        Some(at)
    }

    fn can_start(&self, env: &dyn NodeEnv, component: Component, pod: &StaticPod) -> bool {
        const SIGNER: &str = "cluster-signing-cert-file";
        let files = ["audit-policy-file", "encryption-provider-config", SIGNER];
        let mut files = files.iter().filter_map(|it| pod.flag(it));
        let signer = pod.flag(SIGNER).map(|it| self.read(it));
        // A learner serves no API server.
        let serves = || self.has_key_of_certificate() && env.membership() == NodeMembership::Voter;
        files.all(|it| self.files().exists(it))
            && signer.is_none_or(|it| it.matches("BEGIN").count() == 1)
            && (component != Component::ApiServer || serves())
    }

    fn start_pod(
        &mut self,
        env: &mut dyn NodeEnv,
        component: Component,
        manifest: String,
        pod: StaticPod,
    ) {
        match component {
            Component::Etcd => self.open_data(env, &pod),
            Component::ApiServer => self.processes.keys_read_at = env.now(),
            Component::ControllerManager | Component::Scheduler => {}
        }
        let running = RunningPod {
            read: self.pod_files(component),
            state: PodState::Runs,
            manifest,
            pod,
        };
        self.processes.pods.insert(component, running);
        env.changed(NodeEffect::PodStarts(component));
    }

    fn open_data(&mut self, env: &mut dyn NodeEnv, pod: &StaticPod) {
        let [database, log] = [DATABASE, LOG].map(|it| format!("{}/{it}", paths::ETCD_MEMBER));
        let data = self.read(&log).to_owned();
        if data.is_empty() {
            self.put(&database, "data");
            self.put(&log, "data");
            let ms = |name: &str| pod.flag(name)?.parse().ok();
            if pod.flag("initial-cluster-state") != Some("existing") {
                env.changed(NodeEffect::FoundsCluster {
                    heartbeat_ms: ms("heartbeat-interval").unwrap_or(100),
                    election_ms: ms("election-timeout").unwrap_or(1_000),
                });
            }
        } else if data.starts_with(RESTORED) && data != self.processes.opened_data {
            env.changed(NodeEffect::OpensRestoredData);
        }
        (self.processes.opened_data, self.processes.is_etcd_due) = (data, false);
    }

    /// Ends a pod at once. The kubelet starts it again if it can.
    pub fn kill_pod(&mut self, env: &mut dyn NodeEnv, component: Component) {
        if self.processes.pods.remove(&component).is_some() {
            env.changed(NodeEffect::PodEnds(component, PodEnd::Killed));
            self.processes.has_new_manifests = true;
        }
    }

    pub(crate) fn runs(&self, component: Component) -> bool {
        self.processes.pods.contains_key(&component)
    }

    /// A pod as it has started.
    pub(crate) fn running_pod(&self, component: Component) -> Option<&StaticPod> {
        Some(&self.processes.pods.get(&component)?.pod)
    }

    /// Whether a pod runs as its manifest says.
    pub(crate) fn is_current(&self, component: Component) -> bool {
        let running = self.processes.pods.get(&component);
        running.is_some_and(|it| {
            it.state == PodState::Runs && it.manifest == self.read(&component.path())
        })
    }

    fn kubelet_files(&self) -> String {
        let files = [paths::KUBELET_CONFIG, paths::KUBELET_CONF, paths::CA];
        files.map(|path| self.read(path)).concat() + self.kubelet_certificate()
    }

    fn pod_files(&self, component: Component) -> String {
        let files: &[&str] = match component {
            Component::Etcd => &["pki/etcd/ca.crt"],
            Component::ApiServer => &["pki/ca.crt", "pki/etcd/ca.crt", "pki/apiserver.crt"],
            Component::ControllerManager => &["pki/ca.crt", "controller-manager.conf"],
            Component::Scheduler => &["scheduler.conf"],
        };
        let read = |name: &&str| self.read(&format!("{}/{name}", paths::KUBERNETES));
        let mut lines: Vec<_> = files.iter().map(read).flat_map(str::lines).collect();
        // The order of the authorities does not matter to etcd.
        if component == Component::Etcd {
            lines.sort_unstable();
        }
        lines.concat()
    }

    /// The release of the kubelet, if that runs.
    #[must_use]
    pub fn kubelet_release(&self) -> Option<&str> {
        Some(&self.processes.kubelet.as_ref()?.report.release)
    }

    /// The processes that run, but not with their files as these are now, and that nothing will restart.
    #[must_use]
    pub fn outdated_processes(&self) -> Vec<&'static str> {
        let kubelet = self.processes.kubelet.iter();
        let kubelet = kubelet.filter(|it| it.read != self.kubelet_files());
        let pods = self.processes.pods.iter();
        let pods = pods.filter(|(at, it)| self.is_current(**at) && it.read != self.pod_files(**at));
        let pods = pods.map(|(component, _)| component.name());
        kubelet.map(|_| "the kubelet").chain(pods).collect()
    }

    /// The processes of a node that do not run as their manifests say.
    #[must_use]
    pub fn missing_processes(&self) -> Vec<&'static str> {
        let pods = Component::ALL.into_iter();
        let pods = pods.filter(|it| self.files().exists(&it.path()) && !self.is_current(*it));
        let kubelet = self.processes.kubelet.is_none().then_some("the kubelet");
        kubelet
            .into_iter()
            .chain(pods.map(Component::name))
            .collect()
    }
}
