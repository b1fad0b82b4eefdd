//! A task as the record of a run stores it, so that a replay can create the same engine.
//!
//! The driver itself uses the task after writing and reading it, so that both are equal.

use quorate_engine::engine::{Mode, Safeguards, Task};
use quorate_engine::exec::{AdapterLimits, QuorumRules, RunLimits};
use quorate_engine::manifest::Manifest;
use quorate_engine::quorum::{EtcdVersion, Policy};
use quorate_engine::random::Seed;
use quorate_engine::seam::{AdapterId, Verb};
use quorate_engine::time::Span;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A stored task.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TaskForm {
    manifest: Arc<Manifest>,
    mode: ModeForm,
    patience: Span,
    limits: LimitsForm,
    seed: u64,
    uid: u64,
    agreed: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    safeguards: Option<Safeguards>,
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

impl crate::RunRecord {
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
    pub(crate) fn of(task: &Task) -> (String, Task) {
        // Destructured, so that the compiler demands a new field here, too.
        let Task {
            manifest,
            mode,
            patience,
            limits,
            seed,
            uid,
            agreed,
            safeguards,
        } = task;
        let form = Self {
            manifest: Arc::clone(manifest),
            mode: match *mode {
                Mode::Apply => ModeForm::Apply,
                Mode::Keep { interval } => ModeForm::Keep { interval },
                Mode::Destroy => ModeForm::Destroy,
                Mode::Observe => ModeForm::Observe,
            },
            patience: *patience,
            limits: LimitsForm::of(limits),
            seed: seed.0,
            uid: *uid,
            agreed: *agreed,
            safeguards: safeguards.clone(),
        };
        let text = serde_json::to_string(&form).expect("a task is plain data");
        let again = Self::task(&text).expect("what was written can be read");
        (text, again)
    }

    /// Reads a task from its text.
    pub(crate) fn task(text: &str) -> Result<Task, serde_json::Error> {
        let form: Self = serde_json::from_str(text)?;
        Ok(Task {
            manifest: form.manifest,
            mode: match form.mode {
                ModeForm::Apply => Mode::Apply,
                ModeForm::Keep { interval } => Mode::Keep { interval },
                ModeForm::Destroy => Mode::Destroy,
                ModeForm::Observe => Mode::Observe,
            },
            patience: form.patience,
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
