//! The form in which a run's record stores its task, so that a replay can create the same engine.
//!
//! The driver itself uses the task after a round trip through this form, so that a run and its replay get equal tasks.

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

/// The serialized form of a [`Task`].
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredTask {
    manifest: Arc<Manifest>,
    mode: StoredMode,
    #[serde(rename = "patience")]
    repair_timeout: Span,
    limits: StoredLimits,
    seed: u64,
    uid: u64,
    /// The fingerprint of the plan that the user has approved.
    agreed: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    safeguards: Option<Safeguards>,
    /// Whether a service has found that the cluster matches the manifest. The journal has no entry for an empty plan.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    converged: bool,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum StoredMode {
    Apply,
    Keep {
        interval: Span,
    },
    Destroy,
    #[serde(rename = "look")]
    Observe,
}

/// The serialized form of [`RunLimits`], which documents the fields.
#[derive(Debug, Serialize, Deserialize)]
struct StoredLimits {
    etcd: EtcdVersion,
    declared: u32,
    scale_down: bool,
    force: bool,
    #[serde(rename = "lanes")]
    adapters: Vec<(AdapterId, StoredAdapterLimits)>,
    provider: StoredAdapterLimits,
    #[serde(rename = "hosts")]
    machines: StoredAdapterLimits,
    cluster: StoredAdapterLimits,
    attempts: u32,
    /// The boot timeout. Zero in the tasks of older releases, which had no such limit.
    #[serde(default)]
    boot: Span,
    backoff_base: Span,
    backoff_cap: Span,
    poll: Span,
    capacity_backoff: Span,
    timeouts: Vec<(Verb, Span)>,
    timeout: Span,
}

/// The serialized form of [`AdapterLimits`].
#[derive(Debug, Serialize, Deserialize)]
struct StoredAdapterLimits {
    in_flight: u32,
    burst: u32,
    refill: Span,
    settle: Span,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    poll: Option<Span>,
}

impl RunRecord {
    /// Parses the run's task.
    ///
    /// # Errors
    /// If another release has stored the task in a different format.
    pub fn read_task(&self) -> Result<Task, serde_json::Error> {
        StoredTask::parse_task(&self.task)
    }
}

impl StoredTask {
    /// Returns the text of a task, and the task that is parsed from that text.
    pub fn round_trip(task: &Task) -> (String, Task) {
        let text = Self::new(task, false).text();
        let parsed = Self::parse_task(&text).expect("what was written can be read");
        (text, parsed)
    }

    /// Returns the text that a service stores once the cluster matches its manifest, or `None` for other tasks.
    pub fn converged_text(task: &Task) -> Option<String> {
        matches!(task.mode, Mode::Keep { .. }).then(|| Self::new(task, true).text())
    }

    /// Whether this is the task of a service that has not recorded a convergence. False if it cannot be read.
    pub(crate) fn is_unconverged_service(text: &str) -> bool {
        let stored = serde_json::from_str::<Self>(text);
        stored
            .is_ok_and(|stored| matches!(stored.mode, StoredMode::Keep { .. }) && !stored.converged)
    }

    fn new(task: &Task, converged: bool) -> Self {
        // Destructured, so that a new field of `Task` is a compile error here.
        let Task {
            manifest,
            mode,
            repair_timeout,
            limits,
            seed,
            uid,
            approved,
            safeguards,
        } = task;
        Self {
            manifest: Arc::clone(manifest),
            mode: match *mode {
                Mode::Apply => StoredMode::Apply,
                Mode::Keep { interval } => StoredMode::Keep { interval },
                Mode::Destroy => StoredMode::Destroy,
                Mode::Observe => StoredMode::Observe,
            },
            repair_timeout: *repair_timeout,
            limits: StoredLimits::from_limits(limits),
            seed: seed.0,
            uid: *uid,
            agreed: *approved,
            safeguards: safeguards.clone(),
            converged,
        }
    }

    fn text(&self) -> String {
        serde_json::to_string(self).expect("a task is plain data")
    }

    fn parse_task(text: &str) -> Result<Task, serde_json::Error> {
        let stored: Self = serde_json::from_str(text)?;
        Ok(Task {
            manifest: stored.manifest,
            mode: match stored.mode {
                StoredMode::Apply => Mode::Apply,
                StoredMode::Keep { interval } => Mode::Keep { interval },
                StoredMode::Destroy => Mode::Destroy,
                StoredMode::Observe => Mode::Observe,
            },
            repair_timeout: stored.repair_timeout,
            limits: stored.limits.into_limits(),
            seed: Seed(stored.seed),
            uid: stored.uid,
            approved: stored.agreed,
            safeguards: stored.safeguards,
        })
    }
}

impl StoredLimits {
    fn from_limits(limits: &RunLimits) -> Self {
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
        let to_stored = |(adapter, limit): (&AdapterId, &AdapterLimits)| {
            (adapter.clone(), StoredAdapterLimits::from_limits(*limit))
        };
        Self {
            etcd: *version,
            declared,
            scale_down,
            force,
            adapters: adapters.iter().map(to_stored).collect(),
            provider: StoredAdapterLimits::from_limits(*provider),
            machines: StoredAdapterLimits::from_limits(*machines),
            cluster: StoredAdapterLimits::from_limits(*cluster),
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

    fn into_limits(self) -> RunLimits {
        let policy = Policy {
            declared: self.declared,
            scale_down: self.scale_down,
            force: self.force,
        };
        let from_stored =
            |(adapter, stored): (AdapterId, StoredAdapterLimits)| (adapter, stored.into_limits());
        RunLimits {
            guard: QuorumRules {
                version: self.etcd,
                policy,
            },
            adapters: self.adapters.into_iter().map(from_stored).collect(),
            provider: self.provider.into_limits(),
            machines: self.machines.into_limits(),
            cluster: self.cluster.into_limits(),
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

impl StoredAdapterLimits {
    fn from_limits(limit: AdapterLimits) -> Self {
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

    fn into_limits(self) -> AdapterLimits {
        AdapterLimits {
            in_flight: self.in_flight,
            burst: self.burst,
            refill: self.refill,
            settle: self.settle,
            poll: self.poll,
        }
    }
}
