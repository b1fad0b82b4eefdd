//! The state of a node, and the order in which things happen on it.
//!
//! Each child module adds one part of the node, such as kubeadm or the static pods.

mod api;
mod job;
mod kubeadm;
mod kubeadm_job;
mod pki;
mod processes;
mod serving_certificate;
mod status;
mod steps;

pub use pki::cas_pem;
pub use status::NodeTrust;

use crate::env::{NodeEffect, NodeEnv};
use job::{Job, Phase, PhaseOutcome};
use processes::NodeProcesses;
use quorate_manifest::time::Time;
use quorate_model::resource::ProxyBackend;
use quorate_node::{FileChange, NodeFiles, NodeResponse, NodeResult, NodeStep, paths};
use std::collections::BTreeMap;

/// This file exists when the machine needs a reboot, because updates have replaced files of running programs.
const REBOOT_REQUIRED: &str = "/run/reboot-required";

/// A machine that Quorate has prepared. Its whole state is plain data.
#[derive(Debug, Clone)]
pub struct SimNode {
    pub(crate) name: String,
    files: NodeFiles,
    /// The number of changes to `files`.
    change_count: u64,
    processes: NodeProcesses,
    /// The steps and failsafes that are running.
    jobs: Vec<Job>,
    /// The failsafes that have not started yet, by name.
    failsafes: BTreeMap<&'static str, Failsafe>,
    /// Whether proxies and load balancers send no requests to this node's API server.
    is_out_of_rotation: bool,
    boot_count: u32,
    /// The last serial number of a certificate or key.
    serial: u32,
}

/// A change that a node is about to make. Faults can interrupt a procedure at this point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingChange {
    /// Whether the change happens even if Quorate dies, because kubeadm or a failsafe makes it.
    pub is_detached: bool,
}

/// Steps that the node runs at `due` if the file `condition` still exists. See [`NodeStep::Failsafe`].
#[derive(Debug, Clone)]
struct Failsafe {
    due: Time,
    condition: String,
    steps: Vec<NodeStep>,
}

impl SimNode {
    /// A machine without Kubernetes, whose node will have this name.
    #[must_use]
    pub fn new(name: String) -> Self {
        let mut node = Self {
            name,
            files: NodeFiles::default(),
            change_count: 0,
            processes: NodeProcesses::default(),
            jobs: Vec::new(),
            failsafes: BTreeMap::new(),
            is_out_of_rotation: false,
            boot_count: 1,
            serial: 0,
        };
        node.put(paths::OWNER, "cluster\n");
        node
    }

    /// Installs a Kubernetes release alongside any others.
    pub fn install(&mut self, release: &str) {
        for name in ["kubeadm", "kubelet", "kubectl"] {
            self.put(&paths::program(release, name), "program");
        }
    }

    /// Sets the backends of the node's API proxy.
    pub fn set_proxy(&mut self, servers: &[ProxyBackend]) {
        let line = |it: &ProxyBackend| format!("    server {} {}:6443\n", it.machine, it.address);
        let lines: String = servers.iter().map(line).collect();
        self.put(paths::PROXY_CONFIG, &format!("backend api\n{lines}"));
        self.put(paths::PROXY_SOCKET, "");
    }

    /// Marks the node as needing a reboot, as a kernel update does.
    pub fn require_reboot(&mut self) {
        self.put(REBOOT_REQUIRED, "");
    }

    /// The node's file system, in the form in which procedures read it.
    #[must_use]
    pub fn files(&self) -> &NodeFiles {
        &self.files
    }

    /// The number of file changes so far, by which a caller can tell that the files have changed.
    #[must_use]
    pub fn changes(&self) -> u64 {
        self.change_count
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

    /// Changes files. The kubelet notices a changed static pod manifest after the next [`Self::advance`].
    pub fn apply(&mut self, change: &FileChange) {
        self.change_count += 1;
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

    /// Starts a step. [`Self::advance`] returns its result with this `id`. With `waits_for_lock`, the step waits until
    /// a running kubeadm has exited.
    pub fn start_step(&mut self, now: Time, id: u64, waits_for_lock: bool, step: NodeStep) {
        let mut phases = Vec::from_iter(waits_for_lock.then_some(Phase::Lock));
        self.plan(step, &mut phases);
        self.jobs.push(Job::new(Some(id), now, phases));
    }

    /// The time at which [`Self::advance`] next has work to do.
    #[must_use]
    pub fn due(&self) -> Option<Time> {
        let jobs = self.jobs.iter().map(|job| job.due);
        let failsafes = self.failsafes.values().map(|it| it.due);
        jobs.chain(failsafes).chain(self.processes.due()).min()
    }

    /// The change that the next [`Self::advance`] makes, if it makes one.
    #[must_use]
    pub fn next_change(&self, now: Time) -> Option<PendingChange> {
        let job = self.jobs.iter().find(|job| job.due <= now)?;
        let job_is_next = self.processes.due().is_none_or(|at| at > now);
        let is_detached = job.is_detached;
        (job_is_next && job.phases.front()?.is_change()).then_some(PendingChange { is_detached })
    }

    /// Does the next piece of work that is due. If that finishes a step, returns the step's id and result.
    pub fn advance(&mut self, env: &mut dyn NodeEnv) -> Option<(u64, NodeResult<NodeResponse>)> {
        let now = env.now();
        if self.processes.due().is_some_and(|at| at <= now) {
            self.sync_pods(env);
            return None;
        }
        let Some(at) = self.jobs.iter().position(|job| job.due <= now) else {
            self.start_due_failsafe(now);
            return None;
        };
        let mut job = self.jobs.remove(at);
        let Some(phase) = job.phases.pop_front() else {
            return Some((job.id?, Ok(job.response)));
        };
        match self.perform(env, &mut job, phase) {
            PhaseOutcome::Next(after) => (job.due, job.since) = (now + after, now + after),
            PhaseOutcome::Again(phase, after) => {
                job.phases.push_front(phase);
                job.due = now + after;
            }
            PhaseOutcome::Failed(why) => {
                job.phases.clear();
                job.response.has_failed = true;
                job.response.output.clone_from(&why);
                job.response.errors = why;
            }
            PhaseOutcome::Refused(error) => return Some((job.id?, Err(error))),
        }
        self.jobs.insert(at, job);
        None
    }

    fn start_due_failsafe(&mut self, now: Time) {
        let Some((_, failsafe)) = self.failsafes.extract_if(.., |_, it| it.due <= now).next()
        else {
            return;
        };
        let mut phases = vec![Phase::Failsafe(failsafe.condition)];
        for step in failsafe.steps {
            self.plan(step, &mut phases);
        }
        self.jobs.push(Job::new(None, now, phases));
    }

    /// Aborts the steps of a Quorate process that has died, and returns their ids. kubeadm runs to completion.
    pub fn drop_callers(&mut self) -> Vec<u64> {
        let ids = self.jobs.iter().filter_map(|job| job.id).collect();
        self.jobs.retain(|job| job.is_detached || job.id.is_none());
        self.jobs.iter_mut().for_each(|job| job.id = None);
        ids
    }

    /// Stops all processes, and returns the ids of the steps that get no response.
    pub fn power_off(&mut self, env: &mut dyn NodeEnv) -> Vec<u64> {
        self.apply(&FileChange::Remove("/run".to_owned()));
        if self.files.exists(paths::PROXY_CONFIG) {
            self.put(paths::PROXY_SOCKET, "");
        }
        self.boot_count += 1;
        self.failsafes.clear();
        self.set_out_of_rotation(env, false);
        self.stop_processes(env.now());
        self.jobs.drain(..).filter_map(|job| job.id).collect()
    }

    fn set_out_of_rotation(&mut self, env: &mut dyn NodeEnv, is_out_of_rotation: bool) {
        if std::mem::replace(&mut self.is_out_of_rotation, is_out_of_rotation) != is_out_of_rotation
        {
            env.emit(NodeEffect::Aside(is_out_of_rotation));
        }
    }

    /// Whether a step or kubeadm is running.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        !self.jobs.is_empty()
    }
}
