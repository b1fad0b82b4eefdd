//! How long Kubernetes waits for a lost node, depending on its version and the manifest's settings.
//!
//! Messages, reports and the simulated world all take these times from here.

use super::{ExtraArgs, Kubernetes};
use crate::time::Span;
use crate::units::Duration;

/// The times from the loss of a node to the eviction of its pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeTimers {
    /// The interval between renewals of a kubelet's lease: a quarter of `nodeLeaseDurationSeconds`.
    pub lease: Span,
    /// The time until an unreachable node is not ready: the controller manager's `--node-monitor-grace-period`.
    pub grace: Span,
    /// The further time until the node's pods are evicted: the API server's `--default-unreachable-toleration-seconds`.
    pub toleration: Span,
}

impl NodeTimers {
    /// The defaults of Kubernetes 1.`minor`. The grace period became longer with 1.32
    /// (kubernetes/kubernetes#126287).
    #[must_use]
    pub fn of_minor(minor: u32) -> Self {
        Self {
            lease: Span::from_secs(10),
            grace: Span::from_secs(if minor >= 32 { 50 } else { 40 }),
            toleration: Span::from_secs(300),
        }
    }

    /// The timers of a cluster. An invalid duration is replaced by the default here. In a real cluster, the component
    /// would not start with that value, and its old settings would stay in effect.
    #[must_use]
    pub fn of(kubernetes: &Kubernetes) -> Self {
        let defaults = Self::of_minor(kubernetes.minor().unwrap_or(u32::MAX));
        let lease = kubernetes.kubelet.get("nodeLeaseDurationSeconds");
        let lease = lease.and_then(|seconds| parse_span(&format!("{seconds}s")));
        let lease = lease.filter(|lease| *lease >= Span::from_secs(1));
        let manager = &kubernetes.controller_manager.extra_args;
        let grace = argument(manager, "node-monitor-grace-period").and_then(parse_span);
        let server = &kubernetes.api_server.extra_args;
        let toleration = argument(server, "default-unreachable-toleration-seconds");
        let toleration = toleration.and_then(|seconds| parse_span(&format!("{seconds}s")));
        Self {
            lease: lease.map_or(defaults.lease, |lease| Span(lease.0 / 4)),
            grace: grace.unwrap_or(defaults.grace),
            toleration: toleration.unwrap_or(defaults.toleration),
        }
    }
}

/// Longer durations are reduced to this one, which in effect means never. The limit keeps sums from overflowing.
const MAX_DURATION: Span = Span::from_secs(365 * 86_400);

fn parse_span(text: &str) -> Option<Span> {
    let Duration(span) = text.parse().ok()?;
    Some(span.min(MAX_DURATION))
}

/// Returns the value of an argument. If it is given twice, the last value counts.
fn argument<'a>(arguments: &'a ExtraArgs, key: &str) -> Option<&'a str> {
    let mut pairs = arguments.pairs().into_iter();
    let (_, value) = pairs.rfind(|(name, _)| *name == key)?;
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn seconds(kubernetes: Value) -> [u64; 3] {
        let timers = NodeTimers::of(&serde_json::from_value(kubernetes).unwrap());
        [timers.lease, timers.grace, timers.toleration].map(|span| span.0 / 1_000_000_000)
    }

    #[test]
    fn timers_follow_version_and_settings() {
        assert_eq!(seconds(json!({"version": "1.31.0"})), [10, 40, 300]);
        assert_eq!(seconds(json!({"version": "1.35.2"})), [10, 50, 300]);
        let grace = |value: &str| json!({"name": "node-monitor-grace-period", "value": value});
        let tuned = json!({
            "version": "1.35.2", "kubelet": {"nodeLeaseDurationSeconds": 16},
            "apiServer": {"extraArgs": {"default-unreachable-toleration-seconds": "60"}},
            "controllerManager": {"extraArgs": [grace("9s"), grace("1m30s")]}});
        assert_eq!(seconds(tuned), [4, 90, 60]);
        let unusable = json!({
            "version": "1.35.2", "kubelet": {"nodeLeaseDurationSeconds": 0},
            "apiServer": {"extraArgs": {"default-unreachable-toleration-seconds": "soon"}},
            "controllerManager": {"extraArgs": [grace("20")]}});
        assert_eq!(seconds(unusable), [10, 50, 300]);
    }
}
