//! The kubelet and the static pods: when they start and stop, and which files they read at startup.

use super::SimNode;
use crate::env::{NodeEffect, NodeEnv, NodeMembership, PodEnd};
use quorate_manifest::time::{Span, Time};
use quorate_node::{Component, StaticPod, paths};
use std::collections::BTreeMap;

/// The files of an etcd member's data, relative to its directory.
pub(crate) const DATABASE: &str = "snap/db";

pub(crate) const WAL: &str = "wal/0";

/// The first word of data that `etcdutl` has restored.
pub(crate) const RESTORED: &str = "restored";

/// The time for the kubelet to notice a file, and also from its start to its first report.
const KUBELET_DELAY: Span = Span::from_secs(1);
/// An API server keeps serving for this long after its termination signal (`shutdown-delay-duration`).
const SHUTDOWN_DELAY: Span = Span::from_secs(5);
/// The grace period after which the kubelet kills a pod that has not terminated.
const GRACE_PERIOD: Span = Span::from_secs(30);
/// The time from a new manifest to its running process.
const CREATION_TIME: Span = Span::from_secs(3);
/// The time from the end of a pod to its successor's process. In the lab, a complete restart of an etcd member takes 25
/// s, and that of an API server with new settings about 30 s.
const REPLACEMENT_TIME: Span = Span::from_secs(12);
/// The delay between two attempts to start a failing pod, while no job is running.
const START_BACK_OFF: Span = Span::from_secs(5);
/// The delay until an API server uses new encryption keys. A real one rereads their file once a minute.
const KEY_RELOAD_DELAY: Span = Span::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(crate) struct NodeProcesses {
    kubelet: Option<Kubelet>,
    /// Whether the kubelet has failed to start because of its settings, or kubeadm has stopped it.
    pub(crate) is_kubelet_down: bool,
    /// Whether the kubelet is waiting for the approval of its serving certificate.
    pub(crate) requests_serving_certificate: bool,
    /// The release of the last kubelet that has started.
    pub(crate) release: String,
    /// The last report that the cluster got from a kubelet before the running one.
    earlier_report: Option<KubeletReport>,
    pods: BTreeMap<Component, RunningPod>,
    /// The time of the next start attempt for each pod that is not running.
    next_starts: BTreeMap<Component, Time>,
    /// The time at which the kubelet next reconciles the static pods with their manifests.
    sync_at: Option<Time>,
    pub(crate) has_new_manifests: bool,
    pub(crate) has_new_keys: bool,
    /// The time from which the API server uses the encryption keys in its file.
    pub(crate) keys_read_at: Time,
    /// Whether etcd's manifest has changed since etcd started.
    is_etcd_restart_due: bool,
    /// The data with which etcd last started.
    opened_data: String,
}

impl NodeProcesses {
    pub(crate) fn due(&self) -> Option<Time> {
        let is_new = self.has_new_manifests || self.has_new_keys;
        is_new.then_some(Time::ZERO).or(self.sync_at)
    }

    fn schedule_sync(&mut self, at: Time) {
        self.sync_at = Some(self.sync_at.map_or(at, |known| known.min(at)));
    }
}

#[derive(Debug, Clone)]
struct Kubelet {
    /// The time of the kubelet's first status report.
    reports_at: Time,
    report: KubeletReport,
    /// The concatenated content of the files that the kubelet read at startup.
    loaded_files: String,
}

/// The status that a kubelet reports after its start.
#[derive(Debug, Clone)]
pub(crate) struct KubeletReport {
    pub(crate) release: String,
    pub(crate) date: Time,
}

#[derive(Debug, Clone)]
struct RunningPod {
    manifest: String,
    pod: StaticPod,
    /// The concatenated content of the files that the pod read at startup.
    loaded_files: String,
    state: PodState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PodState {
    Running,
    /// The pod is shutting down, and serves until this time.
    Draining(Time),
    /// The pod is killed at this time unless it has exited.
    Terminating(Time),
}

/// A date in whole seconds, as text that sorts chronologically.
pub(crate) fn time_text(date: Time) -> String {
    format!("{:020}", date.since(Time::ZERO).as_secs())
}

impl SimNode {
    /// Starts the kubelet and its static pods once the container runtime is running after a boot.
    pub fn start_after_boot(&mut self, env: &mut dyn NodeEnv) {
        if self.processes.kubelet.is_none() && self.files().exists(paths::KUBELET_CONFIG) {
            self.start_kubelet(env);
            self.processes.next_starts = Component::ALL.map(|it| (it, env.now())).into();
            self.sync_pods(env);
        }
    }

    /// Stops all processes, as a power loss does.
    pub(crate) fn stop_processes(&mut self, now: Time) {
        self.stop_kubelet(now);
        let processes = &mut self.processes;
        processes.pods.clear();
        processes.next_starts.clear();
        (processes.sync_at, processes.has_new_manifests) = (None, false);
    }

    fn stop_kubelet(&mut self, now: Time) {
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
        self.stop_processes(env.now());
        self.processes.is_kubelet_down = true;
    }

    /// Starts or restarts the kubelet. It fails to start with bad settings, or with a flag that its release has
    /// removed.
    pub(crate) fn start_kubelet(&mut self, env: &mut dyn NodeEnv) {
        self.stop_kubelet(env.now());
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
            env.emit(NodeEffect::KubeletUpgrades { from, to });
        }
        self.processes.requests_serving_certificate = self.bootstraps_serving_certificate()
            && !self.files().exists(paths::KUBELET_SERVING_CERTIFICATE);
        let date = env.date() + KUBELET_DELAY;
        self.processes.kubelet = Some(Kubelet {
            reports_at: env.now() + KUBELET_DELAY,
            report: KubeletReport { release, date },
            loaded_files: self.kubelet_files(),
        });
        self.processes.has_new_manifests |= self.files().exists(paths::MANIFESTS);
    }

    /// Whether the kubelet has reported since its start.
    #[must_use]
    pub fn has_reported(&self, now: Time) -> bool {
        let kubelet = self.processes.kubelet.as_ref();
        kubelet.is_some_and(|it| it.reports_at <= now)
    }

    /// The last report of any kubelet on this node.
    pub(crate) fn last_report(&self, env: &dyn NodeEnv) -> Option<&KubeletReport> {
        let reports = self.has_reported(env.now()) && env.kubelet_runs();
        let running = self.processes.kubelet.as_ref().filter(|_| reports);
        let earlier = self.processes.earlier_report.as_ref();
        running.map(|it| &it.report).or(earlier)
    }

    /// Reconciles the static pods with their manifests, as the kubelet does.
    pub(crate) fn sync_pods(&mut self, env: &mut dyn NodeEnv) {
        self.report_etcd_change(env);
        let (now, processes) = (env.now(), &mut self.processes);
        if std::mem::take(&mut processes.has_new_keys) {
            processes.keys_read_at = now + KEY_RELOAD_DELAY;
        }
        if std::mem::take(&mut processes.has_new_manifests) {
            processes.schedule_sync(now + KUBELET_DELAY);
        }
        let is_due = processes.sync_at.is_some_and(|at| at <= now);
        if !is_due && processes.next_starts.values().all(|at| *at > now) {
            return;
        }
        processes.sync_at = None;
        if processes.kubelet.is_none() {
            return;
        } else if !env.kubelet_runs() {
            return processes.schedule_sync(now + KUBELET_DELAY);
        }
        for component in Component::ALL {
            let next = if self.runs(component) {
                self.sync_running(env, component)
            } else {
                self.sync_missing(env, component)
            };
            next.inspect(|at| self.processes.schedule_sync(*at));
        }
    }

    /// Reports once that etcd's manifest has changed, regardless of when the kubelet acts on the change.
    fn report_etcd_change(&mut self, env: &mut dyn NodeEnv) {
        let Some(running) = self.processes.pods.get(&Component::Etcd) else {
            return;
        };
        let manifest = self.read(&Component::Etcd.path());
        let differs = || StaticPod::parse(manifest).is_some_and(|new| new != running.pod);
        if !self.processes.is_etcd_restart_due && manifest != running.manifest && differs() {
            self.processes.is_etcd_restart_due = true;
            env.emit(NodeEffect::OrdersEtcdRestart);
        }
    }

    /// Syncs a running pod, and returns the time of its next sync.
    fn sync_running(&mut self, env: &mut dyn NodeEnv, component: Component) -> Option<Time> {
        let (now, manifest) = (env.now(), self.read(&component.path()).to_owned());
        let running = self.processes.pods.get_mut(&component)?;
        match running.state {
            PodState::Running if running.manifest == manifest => return None,
            PodState::Running if StaticPod::parse(&manifest).as_ref() == Some(&running.pod) => {
                running.manifest = manifest;
                return None;
            }
            PodState::Running if component == Component::ApiServer => {
                running.state = PodState::Draining(now + SHUTDOWN_DELAY);
                return Some(now + SHUTDOWN_DELAY);
            }
            PodState::Draining(at) if at > now => return Some(at),
            PodState::Running | PodState::Draining(_) => {
                running.state = PodState::Terminating(now + GRACE_PERIOD);
                let end = if manifest.is_empty() {
                    PodEnd::Removed
                } else {
                    PodEnd::Replaced
                };
                env.emit(NodeEffect::PodEnds(component, end));
            }
            PodState::Terminating(at) if component == Component::Etcd && env.etcd_runs() => {
                if at <= now {
                    env.emit(NodeEffect::PodEnds(component, PodEnd::Killed));
                }
            }
            PodState::Terminating(_) => {
                self.processes.pods.remove(&component);
                let at = now + env.duration(REPLACEMENT_TIME);
                self.processes.next_starts.insert(component, at);
                return self.sync_missing(env, component);
            }
        }
        Some(now + KUBELET_DELAY)
    }

    /// Like `sync_running`, for a pod that is not running.
    fn sync_missing(&mut self, env: &mut dyn NodeEnv, component: Component) -> Option<Time> {
        let (now, manifest) = (env.now(), self.read(&component.path()).to_owned());
        let at = self.processes.next_starts.remove(&component);
        if manifest.is_empty() {
            return None;
        }
        let mut at = at.unwrap_or_else(|| now + env.duration(CREATION_TIME));
        if at <= now {
            let pod = StaticPod::parse(&manifest)?;
            if self.can_start(env, component, &pod) && !env.refuses(&manifest) {
                self.start_pod(env, component, manifest, pod);
                return None;
            }
            at = now
                + if self.jobs.is_empty() {
                    START_BACK_OFF
                } else {
                    KUBELET_DELAY
                };
        }
        self.processes.next_starts.insert(component, at);
        Some(at)
    }

    fn can_start(&self, env: &dyn NodeEnv, component: Component, pod: &StaticPod) -> bool {
        const SIGNER: &str = "cluster-signing-cert-file";
        let files = ["audit-policy-file", "encryption-provider-config", SIGNER];
        let mut files = files.iter().filter_map(|it| pod.flag(it));
        let signer = pod.flag(SIGNER).map(|it| self.read(it));
        // An API server needs a matching key, and a local etcd member that votes, because a learner cannot serve it.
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
            loaded_files: self.pod_files(component),
            state: PodState::Running,
            manifest,
            pod,
        };
        self.processes.pods.insert(component, running);
        env.emit(NodeEffect::PodStarts(component));
    }

    /// Opens or creates the data of a starting etcd, and reports a new cluster or newly restored data.
    fn open_data(&mut self, env: &mut dyn NodeEnv, pod: &StaticPod) {
        let [database, log] = [DATABASE, WAL].map(|it| format!("{}/{it}", paths::ETCD_MEMBER));
        let data = self.read(&log).to_owned();
        if data.is_empty() {
            self.put(&database, "data");
            self.put(&log, "data");
            let ms = |name: &str| pod.flag(name)?.parse().ok();
            if pod.flag("initial-cluster-state") != Some("existing") {
                env.emit(NodeEffect::FoundsCluster {
                    heartbeat_ms: ms("heartbeat-interval").unwrap_or(100),
                    election_ms: ms("election-timeout").unwrap_or(1_000),
                });
            }
        } else if data.starts_with(RESTORED) && data != self.processes.opened_data {
            env.emit(NodeEffect::OpensRestoredData);
        }
        (
            self.processes.opened_data,
            self.processes.is_etcd_restart_due,
        ) = (data, false);
    }

    /// Kills a pod immediately. The kubelet restarts it if it can.
    pub fn kill_pod(&mut self, env: &mut dyn NodeEnv, component: Component) {
        if self.processes.pods.remove(&component).is_some() {
            env.emit(NodeEffect::PodEnds(component, PodEnd::Killed));
            self.processes.has_new_manifests = true;
        }
    }

    pub(crate) fn runs(&self, component: Component) -> bool {
        self.processes.pods.contains_key(&component)
    }

    /// A running pod, with the manifest that it was started from.
    pub(crate) fn running_pod(&self, component: Component) -> Option<&StaticPod> {
        Some(&self.processes.pods.get(&component)?.pod)
    }

    /// Whether a pod is running with its current manifest.
    pub(crate) fn is_current(&self, component: Component) -> bool {
        let running = self.processes.pods.get(&component);
        running.is_some_and(|it| {
            it.state == PodState::Running && it.manifest == self.read(&component.path())
        })
    }

    fn kubelet_files(&self) -> String {
        let files = [paths::KUBELET_CONFIG, paths::KUBELET_CONF, paths::CA];
        files.map(|path| self.read(path)).concat() + self.kubelet_certificate()
    }

    /// Returns the concatenated content of the certificates and kubeconfigs that a static pod reads only at startup.
    fn pod_files(&self, component: Component) -> String {
        let files: &[&str] = match component {
            Component::Etcd => &["pki/etcd/ca.crt"],
            Component::ApiServer => &["pki/ca.crt", "pki/etcd/ca.crt", "pki/apiserver.crt"],
            Component::ControllerManager => &["pki/ca.crt", "controller-manager.conf"],
            Component::Scheduler => &["scheduler.conf"],
        };
        let read = |name: &&str| self.read(&format!("{}/{name}", paths::KUBERNETES));
        let mut lines: Vec<_> = files.iter().map(read).flat_map(str::lines).collect();
        // The order of the CAs does not matter to etcd.
        if component == Component::Etcd {
            lines.sort_unstable();
        }
        lines.concat()
    }

    /// The release of the kubelet, if it is running.
    #[must_use]
    pub fn kubelet_release(&self) -> Option<&str> {
        Some(&self.processes.kubelet.as_ref()?.report.release)
    }

    /// The running processes whose files have changed since they started, and that nothing will restart.
    #[must_use]
    pub fn outdated_processes(&self) -> Vec<&'static str> {
        let kubelet = self.processes.kubelet.iter();
        let kubelet = kubelet.filter(|it| it.loaded_files != self.kubelet_files());
        let pods = self.processes.pods.iter();
        let pods = pods
            .filter(|(at, it)| self.is_current(**at) && it.loaded_files != self.pod_files(**at));
        let pods = pods.map(|(component, _)| component.name());
        kubelet.map(|_| "the kubelet").chain(pods).collect()
    }

    /// The node's processes that are not running, or not with their current manifests.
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
