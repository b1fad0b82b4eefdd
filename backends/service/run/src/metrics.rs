//! The metrics of the service.
//!
//! This module defines the metrics, but does not serve them. `updates` sets them from the events of a run.

mod access;
mod data;
mod example;
mod network;
mod updates;
mod waiting;

pub(crate) use access::StateAccess;
pub use example::example_metrics;
pub(crate) use updates::MetricsObserver;

use access::AccessMetrics;
use data::DataMetrics;
use network::NetworkMetrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use quorate_driver::RunningCall;
use quorate_manifest::time::Time;
use quorate_model::call::{CallResult, ClusterView, Reply};
use quorate_reconcile::quorum::FailureTolerance;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use waiting::WaitingPlanMetric;

/// A little more than the timeout of the longest call, which is a drain.
const CALL_TIMEOUT_MAX: Duration = Duration::from_secs(1000);

const CALLS_HELP: &str = "Completed API calls, by adapter (`lane`: a provider, `hosts` or `cluster`), `verb` and \
                    `outcome` (`ok` or the error class)";
const EXPIRY_HELP: &str =
    "Unix time when the first control plane certificate expires; 0 if not known yet";
const BLOCKED_HELP: &str = "Blocked resources, which the latest plan leaves unchanged";
const BACKUP_HELP: &str =
    "Unix time when the latest etcd snapshot in the backup bucket was taken; 0 if none";

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CallLabels {
    lane: String,
    verb: String,
    outcome: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabels {
    outcome: String,
}

pub(crate) struct ServiceMetrics {
    registry: Registry,
    calls: Family<CallLabels, Counter>,
    call_duration: Histogram,
    in_flight: Gauge,
    steps: Family<OutcomeLabels, Counter>,
    planned_steps: Gauge,
    blocked_resources: Gauge,
    converged: Gauge,
    converged_at: Gauge,
    voters: Gauge,
    healthy_voters: Gauge,
    /// The failure tolerance of etcd.
    spare_voters: Gauge,
    data: DataMetrics,
    pub(crate) network: NetworkMetrics,
    access: AccessMetrics,
    waiting: WaitingPlanMetric,
    nodes: Gauge,
    ready_nodes: Gauge,
    pending_pods: Gauge,
    certificates_expiry: Gauge,
    snapshots: Family<OutcomeLabels, Counter>,
    snapshot_at: Gauge,
    snapshot_age: Gauge,
    snapshot_bytes: Gauge,
    backup_at: Gauge,
    reloads: Family<OutcomeLabels, Counter>,
    /// The interval between two reconciliations.
    interval: Duration,
    /// When the run last reported an event, and whether the service is blocked from reconciling.
    last_activity: Mutex<(Instant, bool)>,
}

impl ServiceMetrics {
    /// All metrics start at zero.
    pub(crate) fn new(interval: Duration) -> Self {
        let mut registry = Registry::with_prefix("quorate");
        let calls = Family::default();
        registry.register("calls", CALLS_HELP, calls.clone());
        let call_duration = Histogram::new(exponential_buckets(0.01, 4.0, 9));
        let help = "Duration of API calls";
        registry.register_with_unit("call", help, Unit::Seconds, call_duration.clone());
        let steps = Family::default();
        let help = "Completed steps, by `outcome`: `ok`, `failed`, or `refused` for a whole plan";
        registry.register("steps", help, steps.clone());
        let reloads = Family::default();
        let help = "Manifest reloads, by `outcome`: `taken` (accepted) or `refused` (rejected)";
        registry.register("manifest_reloads", help, reloads.clone());
        let snapshots = Family::default();
        let help = "Scheduled etcd snapshots, by `outcome`: `ok` or `failed`";
        registry.register("etcd_snapshots", help, snapshots.clone());
        let mut new_gauge = |name: &str, help: &str| {
            let gauge = Gauge::default();
            registry.register(name, help, gauge.clone());
            gauge
        };
        Self {
            in_flight: new_gauge("calls_in_flight", "API calls in progress"),
            planned_steps: new_gauge("planned_steps", "Steps in the latest plan"),
            blocked_resources: new_gauge("held_resources", BLOCKED_HELP),
            converged: new_gauge("converged", "1 if the cluster matches the manifest"),
            converged_at: new_gauge(
                "converged_timestamp_seconds",
                "Unix time when the cluster last matched the manifest",
            ),
            voters: new_gauge("etcd_voters", "Voting etcd members"),
            healthy_voters: new_gauge("etcd_healthy_voters", "Healthy voting etcd members"),
            spare_voters: new_gauge(
                "etcd_slack",
                "Additional etcd members that can fail without loss of quorum",
            ),
            nodes: new_gauge("nodes", "Kubernetes nodes"),
            ready_nodes: new_gauge("ready_nodes", "Kubernetes nodes that are Ready"),
            pending_pods: new_gauge("pending_pods", "Pods that do not fit on any node"),
            certificates_expiry: new_gauge("certificate_expiration_timestamp_seconds", EXPIRY_HELP),
            snapshot_at: new_gauge(
                "etcd_snapshot_timestamp_seconds",
                "Unix time of the latest etcd snapshot; 0 if there is none",
            ),
            snapshot_age: new_gauge(
                "etcd_snapshot_age_seconds",
                "Age of the latest etcd snapshot; -1 if there is none",
            ),
            snapshot_bytes: new_gauge(
                "etcd_snapshot_bytes",
                "Size of the latest scheduled etcd snapshot",
            ),
            backup_at: new_gauge("etcd_backup_timestamp_seconds", BACKUP_HELP),
            data: DataMetrics::new(&mut registry),
            network: NetworkMetrics::new(&mut registry),
            access: AccessMetrics::new(&mut registry),
            snapshots,
            waiting: WaitingPlanMetric::new(&mut registry),
            calls,
            call_duration,
            steps,
            reloads,
            interval,
            last_activity: Mutex::new((Instant::now(), false)),
            registry,
        }
    }

    /// Renders the metrics in the Prometheus text format.
    pub(crate) fn render(&self) -> String {
        let taken_at = self.snapshot_at.get();
        let age = unix_seconds(SystemTime::now()) - taken_at;
        self.snapshot_age
            .set(if taken_at == 0 { -1 } else { age.max(0) });
        let mut text = String::new();
        encode(&mut text, &self.registry).expect("a string takes any text");
        text
    }

    pub(crate) fn is_converged(&self) -> bool {
        self.converged.get() == 1
    }

    /// Returns why the service is not working, or `None` if it is healthy.
    pub(crate) fn health_problem(&self) -> Option<String> {
        if self.access.is_unreachable() {
            return Some("the state bucket is unavailable: see the log".to_owned());
        }
        if self.access.is_standby() {
            // A standby is healthy while it waits.
            return None;
        }
        let (last_activity, blocked) = *self
            .last_activity
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let idle = last_activity.elapsed();
        if blocked {
            return Some("the service cannot start reconciling: see the log".to_owned());
        }
        if self.waiting.has_other_state() {
            return Some(
                "the machines were last changed from a different state: see the log".to_owned(),
            );
        }
        let idle_max = self.interval.saturating_mul(3).max(CALL_TIMEOUT_MAX);
        (idle > idle_max)
            .then(|| format!("the service has made no progress for {} s", idle.as_secs()))
    }

    /// Records whether the service holds the state lock.
    pub(crate) fn set_access(&self, access: StateAccess) {
        self.record_activity(false);
        self.converged.set(0);
        self.access.set(access);
        self.network.clear();
    }

    /// Records that the world cannot be opened.
    pub(crate) fn record_blocked(&self) {
        self.record_activity(true);
        self.converged.set(0);
    }

    /// Records a reload of the manifest, and whether the manifest was accepted.
    pub(crate) fn record_reload(&self, is_accepted: bool) {
        let outcome = if is_accepted { "taken" } else { "refused" }.to_owned();
        self.reloads.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    pub(crate) fn set_awaiting_confirmation(&self, is_waiting: bool) {
        self.waiting.set_unconfirmed(is_waiting);
    }

    pub(crate) fn has_observed_cluster(&self) -> bool {
        self.voters.get() > 0
    }

    /// Records when the newest snapshot was taken.
    pub(crate) fn set_snapshot_time(&self, newest: Option<SystemTime>) {
        self.snapshot_at.set(newest.map_or(0, unix_seconds));
    }

    /// Records a scheduled snapshot with its size, or that it failed.
    pub(crate) fn record_snapshot(&self, bytes: Option<u64>) {
        let outcome = if bytes.is_some() { "ok" } else { "failed" }.to_owned();
        self.snapshots
            .get_or_create(&OutcomeLabels { outcome })
            .inc();
        if let Some(bytes) = bytes {
            self.snapshot_bytes.set(bytes as i64);
            self.snapshot_at.set(unix_seconds(SystemTime::now()));
        }
    }

    /// Records when the newest snapshot in the bucket was taken.
    pub(crate) fn set_backup_time(&self, taken: Option<SystemTime>) {
        self.backup_at.set(taken.map_or(0, unix_seconds));
    }

    fn record_activity(&self, blocked: bool) {
        let mut last_activity = self
            .last_activity
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *last_activity = (Instant::now(), blocked);
    }

    fn record_step(&self, outcome: &str) {
        let outcome = outcome.to_owned();
        self.steps.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    fn record_response(&self, now: Time, running: &RunningCall, outcome: &CallResult) {
        let call = CallLabels {
            lane: running.call.adapter.to_string(),
            verb: running.call.verb.to_string(),
            outcome: match outcome {
                Ok(_) => "ok".to_owned(),
                Err(error) => error.class.to_string(),
            },
        };
        self.calls.get_or_create(&call).inc();
        self.call_duration
            .observe(now.since(running.since).as_ms() as f64 / 1e3);
        self.network.record_response(&running.call, outcome);
        if let Ok(Reply::Cluster(view)) = outcome {
            self.observe_cluster(view);
        }
    }

    fn observe_cluster(&self, view: &ClusterView) {
        let tolerance = FailureTolerance::of(&view.members);
        self.voters.set(i64::from(tolerance.voters));
        self.healthy_voters.set(i64::from(tolerance.healthy));
        self.spare_voters.set(tolerance.spare_voters());
        self.data.observe(view);
        self.network.observe_pods(view);
        self.nodes.set(view.nodes.len() as i64);
        let ready = view.nodes.iter().filter(|node| node.ready).count();
        self.ready_nodes.set(ready as i64);
        self.pending_pods.set(i64::from(view.pending_pods));
    }
}

fn unix_seconds(at: SystemTime) -> i64 {
    at.duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs() as i64)
}
