//! The state of a node, and the order in which things happen on it.

use crate::env::{NodeEffect, NodeEnv};
use crate::job::{Job, Outcome, Phase};
use crate::processes::Processes;
use quorate_manifest::time::Time;
use quorate_model::resource::ProxyBackend;
use quorate_node::{FileChange, NodeAnswer, NodeFiles, NodeResult, NodeStep, paths};
use std::collections::BTreeMap;

/// It exists while programs run with files that updates have replaced.
pub(crate) const REBOOT_REQUIRED: &str = "/run/reboot-required";

/// A machine that Quorate has prepared. All of it is plain data.
#[derive(Debug, Clone)]
pub struct SimNode {
    pub(crate) name: String,
    files: NodeFiles,
    changes: u64,
    pub(crate) processes: Processes,
    pub(crate) jobs: Vec<Job>,
    pub(crate) failsafes: BTreeMap<&'static str, Failsafe>,
    pub(crate) is_aside: bool,
    pub(crate) boots: u32,
    /// Numbers certificates and keys.
    pub(crate) serial: u32,
}

/// See [`NodeStep::Failsafe`].
#[derive(Debug, Clone)]
pub(crate) struct Failsafe {
    pub(crate) due: Time,
    pub(crate) condition: String,
    pub(crate) steps: Vec<NodeStep>,
}

impl SimNode {
    /// A machine without Kubernetes, whose node will have this name.
    #[must_use]
    pub fn new(name: String) -> Self {
        let mut node = Self {
            name,
            files: NodeFiles::default(),
            changes: 0,
            processes: Processes::default(),
            jobs: Vec::new(),
            failsafes: BTreeMap::new(),
            is_aside: false,
            boots: 1,
            serial: 0,
        };
        node.put(paths::OWNER, "cluster\n");
        node
    }

    /// Installs a release of Kubernetes beside the others.
    pub fn install(&mut self, release: &str) {
        for name in ["kubeadm", "kubelet", "kubectl"] {
            self.put(&paths::program(release, name), "program");
        }
    }

    /// Gives its proxy these API servers.
    pub fn set_proxy(&mut self, servers: &[ProxyBackend]) {
        let line = |it: &ProxyBackend| format!("    server {} {}:6443\n", it.machine, it.address);
        let lines: String = servers.iter().map(line).collect();
        self.put(paths::PROXY_CONFIG, &format!("backend api\n{lines}"));
        self.put(paths::PROXY_SOCKET, "");
    }

    /// Lets it ask for a reboot, as after an update of its kernel.
    pub fn require_reboot(&mut self) {
        self.put(REBOOT_REQUIRED, "");
    }

    /// Its files.
    #[must_use]
    pub fn files(&self) -> &NodeFiles {
        &self.files
    }

    /// The number of their changes so far.
    #[must_use]
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// The content of a file; empty if it is missing. Follows a link.
    #[must_use]
    pub fn read(&self, path: &str) -> &str {
        let target = self.files.names.get(path).and_then(Option::as_deref);
        self.files.text(target.unwrap_or(path)).unwrap_or_default()
    }

    /// Writes a file.
    pub fn put(&mut self, path: &str, text: &str) {
        self.apply(&FileChange::write(path, text));
    }

    /// Changes files. The kubelet notices a static pod after the next [`Self::advance`].
    pub fn apply(&mut self, change: &FileChange) {
        self.changes += 1;
        self.files.apply(change);
        let path = match change {
            FileChange::Write { path, .. }
            | FileChange::Copy(_, path)
            | FileChange::Move(_, path)
            | FileChange::Remove(path) => path,
            _ => return,
        };
        self.processes.has_new_manifests |= path.starts_with(paths::MANIFESTS);
        self.processes.has_new_keys |= path == paths::KEYS;
    }

    /// Begins a step, whose answer [`Self::advance`] gives with this id. `locks`: it waits for a kubeadm that runs.
    pub fn begin(&mut self, now: Time, (id, locks): (u64, bool), step: NodeStep) {
        let mut phases = Vec::from_iter(locks.then_some(Phase::Lock));
        self.plan(step, &mut phases);
        self.jobs.push(Job::new(Some(id), now, phases));
    }

    /// When the next thing happens by itself.
    #[must_use]
    pub fn due(&self) -> Option<Time> {
        let jobs = self.jobs.iter().map(|job| job.due);
        let failsafes = self.failsafes.values().map(|it| it.due);
        jobs.chain(failsafes).chain(self.processes.due()).min()
    }

    /// Whether the next [`Self::advance`] is for a change, and if so, whether that happens without Quorate, too.
    #[must_use]
    pub fn next_change(&self, now: Time) -> Option<bool> {
        let job = self.jobs.iter().find(|job| job.due <= now)?;
        let is_next = self.processes.due().is_none_or(|at| at > now);
        (is_next && job.phases.front()?.is_change()).then_some(job.is_detached)
    }

    /// Does one thing that is due. Returns the answer to a step, if that ends with it.
    pub fn advance(&mut self, env: &mut dyn NodeEnv) -> Option<(u64, NodeResult<NodeAnswer>)> {
        let now = env.now();
        if self.processes.due().is_some_and(|at| at <= now) {
            self.sync_pods(env);
            return None;
        }
        let Some(at) = self.jobs.iter().position(|job| job.due <= now) else {
            self.release_failsafe(now);
            return None;
        };
        let mut job = self.jobs.remove(at);
        let Some(phase) = job.phases.pop_front() else {
            return Some((job.id?, Ok(job.answer)));
        };
        match self.perform(env, &mut job, phase) {
            Outcome::Next(after) => (job.due, job.since) = (now + after, now + after),
            Outcome::Again(phase, after) => {
                job.phases.push_front(phase);
                job.due = now + after;
            }
            Outcome::Failed(why) => {
                job.phases.clear();
                job.answer.has_failed = true;
                job.answer.output.clone_from(&why);
                job.answer.errors = why;
            }
            Outcome::Refused(error) => return Some((job.id?, Err(error))),
        }
        self.jobs.insert(at, job);
        None
    }

    fn release_failsafe(&mut self, now: Time) {
        let Some((_, due)) = self.failsafes.extract_if(.., |_, it| it.due <= now).next() else {
            return;
        };
        let mut phases = vec![Phase::Failsafe(due.condition)];
        for step in due.steps {
            self.plan(step, &mut phases);
        }
        self.jobs.push(Job::new(None, now, phases));
    }

    /// Quorate is gone, and its steps end wherever they are. kubeadm runs to its end. Returns the ids of the steps.
    pub fn drop_callers(&mut self) -> Vec<u64> {
        let ids = self.jobs.iter().filter_map(|job| job.id).collect();
        self.jobs.retain(|job| job.is_detached || job.id.is_none());
        self.jobs.iter_mut().for_each(|job| job.id = None);
        ids
    }

    /// All its processes end. Returns the ids of the steps that get no answer.
    pub fn power_off(&mut self, env: &mut dyn NodeEnv) -> Vec<u64> {
        self.apply(&FileChange::Remove("/run".to_owned()));
        if self.files.exists(paths::PROXY_CONFIG) {
            self.put(paths::PROXY_SOCKET, "");
        }
        self.boots += 1;
        self.failsafes.clear();
        self.set_aside(env, false);
        self.end_processes(env.now());
        self.jobs.drain(..).filter_map(|job| job.id).collect()
    }

    pub(crate) fn set_aside(&mut self, env: &mut dyn NodeEnv, is_aside: bool) {
        if std::mem::replace(&mut self.is_aside, is_aside) != is_aside {
            env.changed(NodeEffect::Aside(is_aside));
        }
    }

    /// Whether a step or kubeadm is under way.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        !self.jobs.is_empty()
    }
}
