//! A task as the record of a run stores it, so that a replay can create the same engine.
//!
//! The driver itself uses the task after writing and reading it, so that both are equal.

use crate::store::RunRecord;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::call::AdapterLimits;
use quorate_model::call::{AdapterId, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::random::Seed;
use quorate_reconcile::engine::{Mode, Safeguards, Task};
use quorate_reconcile::exec::{QuorumRules, RunLimits};
use quorate_reconcile::quorum::Policy;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A stored task.
#[derive(Debug, Serialize, Deserialize)]
pub struct TaskForm {
    manifest: Arc<Manifest>,
    mode: ModeForm,
    #[serde(rename = "patience")]
    repair_timeout: Span,
    limits: LimitsForm,
    seed: u64,
    uid: u64,
    agreed: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    safeguards: Option<Safeguards>,
    /// A service has found that the cluster matches the manifest. The journal has no entry for an empty plan.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    converged: bool,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum ModeForm {
    Apply,
    Keep {
        interval: Span,
    },
    Destroy,
    #[serde(rename = "look")]
    Observe,
}

#[derive(Debug, Serialize, Deserialize)]
struct LimitsForm {
    etcd: EtcdVersion,
    declared: u32,
    scale_down: bool,
    force: bool,
    #[serde(rename = "lanes")]
    adapters: Vec<(AdapterId, AdapterLimitsForm)>,
    provider: AdapterLimitsForm,
    #[serde(rename = "hosts")]
    machines: AdapterLimitsForm,
    cluster: AdapterLimitsForm,
    attempts: u32,
    /// Zero in traces of older releases, which had no such limit.
    #[serde(default)]
    boot: Span,
    backoff_base: Span,
    backoff_cap: Span,
    poll: Span,
    capacity_backoff: Span,
    timeouts: Vec<(Verb, Span)>,
    timeout: Span,
}

#[derive(Debug, Serialize, Deserialize)]
struct AdapterLimitsForm {
    in_flight: u32,
    burst: u32,
    refill: Span,
    settle: Span,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    poll: Option<Span>,
}

impl RunRecord {
    /// What it was to do.
    ///
    /// # Errors
    /// If another release has stored that in another form.
    pub fn read_task(&self) -> Result<Task, serde_json::Error> {
        TaskForm::task(&self.task)
    }
}

impl TaskForm {
    /// The text of a task, and the task that is read from that text.
    pub fn of(task: &Task) -> (String, Task) {
        let text = Self::new(task, false).text();
        let again = Self::task(&text).expect("what was written can be read");
        (text, again)
    }

    /// The text that a service stores when the cluster matches its manifest. None for other tasks.
    pub fn of_converged_service(task: &Task) -> Option<String> {
        matches!(task.mode, Mode::Keep { .. }).then(|| Self::new(task, true).text())
    }

    /// Whether this is the task of a service that has not recorded a convergence. False if it cannot be read.
    pub(crate) fn is_of_unconverged_service(text: &str) -> bool {
        let form = serde_json::from_str::<Self>(text);
        form.is_ok_and(|form| matches!(form.mode, ModeForm::Keep { .. }) && !form.converged)
    }

    fn new(task: &Task, converged: bool) -> Self {
        // Destructured, so that the compiler demands a new field here, too.
        let Task {
            manifest,
            mode,
            repair_timeout,
            limits,
            seed,
            uid,
            agreed,
            safeguards,
        } = task;
        Self {
            manifest: Arc::clone(manifest),
            mode: match *mode {
                Mode::Apply => ModeForm::Apply,
                Mode::Keep { interval } => ModeForm::Keep { interval },
                Mode::Destroy => ModeForm::Destroy,
                Mode::Observe => ModeForm::Observe,
            },
            repair_timeout: *repair_timeout,
            limits: LimitsForm::of(limits),
            seed: seed.0,
            uid: *uid,
            agreed: *agreed,
            safeguards: safeguards.clone(),
            converged,
        }
    }

    fn text(&self) -> String {
        serde_json::to_string(self).expect("a task is plain data")
    }

    /// Reads a task from its text.
    fn task(text: &str) -> Result<Task, serde_json::Error> {
        let form: Self = serde_json::from_str(text)?;
        Ok(Task {
            manifest: form.manifest,
            mode: match form.mode {
                ModeForm::Apply => Mode::Apply,
                ModeForm::Keep { interval } => Mode::Keep { interval },
                ModeForm::Destroy => Mode::Destroy,
                ModeForm::Observe => Mode::Observe,
            },
            repair_timeout: form.repair_timeout,
            limits: form.limits.limits(),
            seed: Seed(form.seed),
            uid: form.uid,
            agreed: form.agreed,
            safeguards: form.safeguards,
        })
    }
}

impl LimitsForm {
    fn of(limits: &RunLimits) -> Self {
        let RunLimits {
            guard,
            adapters,
            provider,
            machines,
            cluster,
            attempts,
            boot,
            backoff_base,
            backoff_cap,
            poll,
            capacity_backoff,
            timeouts,
            timeout,
        } = limits;
        let QuorumRules { version, policy } = guard;
        let Policy {
            declared,
            scale_down,
            force,
        } = *policy;
        let form = |(adapter, limit): (&AdapterId, &AdapterLimits)| {
            (adapter.clone(), AdapterLimitsForm::of(*limit))
        };
        Self {
            etcd: *version,
            declared,
            scale_down,
            force,
            adapters: adapters.iter().map(form).collect(),
            provider: AdapterLimitsForm::of(*provider),
            machines: AdapterLimitsForm::of(*machines),
            cluster: AdapterLimitsForm::of(*cluster),
            attempts: *attempts,
            boot: *boot,
            backoff_base: *backoff_base,
            backoff_cap: *backoff_cap,
            poll: *poll,
            capacity_backoff: *capacity_backoff,
            timeouts: timeouts.iter().map(|(verb, span)| (*verb, *span)).collect(),
            timeout: *timeout,
        }
    }

    fn limits(self) -> RunLimits {
        let policy = Policy {
            declared: self.declared,
            scale_down: self.scale_down,
            force: self.force,
        };
        let limit = |(adapter, form): (AdapterId, AdapterLimitsForm)| (adapter, form.limit());
        RunLimits {
            guard: QuorumRules {
                version: self.etcd,
                policy,
            },
            adapters: self.adapters.into_iter().map(limit).collect(),
            provider: self.provider.limit(),
            machines: self.machines.limit(),
            cluster: self.cluster.limit(),
            attempts: self.attempts,
            boot: self.boot,
            backoff_base: self.backoff_base,
            backoff_cap: self.backoff_cap,
            poll: self.poll,
            capacity_backoff: self.capacity_backoff,
            timeouts: self.timeouts.into_iter().collect(),
            timeout: self.timeout,
        }
    }
}

impl AdapterLimitsForm {
    fn of(limit: AdapterLimits) -> Self {
        let AdapterLimits {
            in_flight,
            burst,
            refill,
            settle,
            poll,
        } = limit;
        Self {
            in_flight,
            burst,
            refill,
            settle,
            poll,
        }
    }

    fn limit(self) -> AdapterLimits {
        AdapterLimits {
            in_flight: self.in_flight,
            burst: self.burst,
            refill: self.refill,
            settle: self.settle,
            poll: self.poll,
        }
    }
}
