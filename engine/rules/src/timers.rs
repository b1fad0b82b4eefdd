//! The settings that determine how long Kubernetes takes to react to a lost node.

use quorate_manifest::manifest::{Kubernetes, NodeTimers};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_placement::{Taint, TaintEffect, Toleration, label};

/// Longer times count as never, so that sums of times cannot overflow.
pub(crate) const NEVER: Span = Span::from_secs(365 * 86_400);

/// A simulated control loop with a shorter period would take too long to run.
const MIN_PERIOD: Span = Span::from_ms(100);

/// Timers and thresholds of the controller manager and the API server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timers {
    /// How often the node controller checks the nodes (`--node-monitor-period`).
    pub monitor: Span,
    /// How long a node may be unresponsive before it is not ready (`--node-monitor-grace-period`).
    pub grace: Span,
    /// How long pods stay on an unreachable node by default (`--default-unreachable-toleration-seconds`).
    pub toleration: Span,
    /// The time between two NoExecute taints in a zone: the inverse of `--node-eviction-rate`.
    pub eviction: Span,
    /// The same interval in a large, partly disrupted zone: the inverse of `--secondary-node-eviction-rate`.
    pub secondary_eviction: Span,
    /// `--leader-elect-lease-duration`.
    pub leader_lease: Span,
    /// `--leader-elect-retry-period`.
    pub leader_retry: Span,
    /// How long the attach-detach controller waits before it detaches a volume by force.
    pub force_detach: Span,
    /// The period of pod garbage collection.
    pub pod_gc: Span,
    /// How long pod garbage collection waits before it deletes the pods of a missing Node.
    pub pod_gc_quarantine: Span,
    /// A zone with more nodes than this counts as large (`--large-cluster-size-threshold`).
    pub large_zone: usize,
    /// The percentage of nodes that are not ready at which a zone is partly disrupted (`--unhealthy-zone-threshold`).
    pub unhealthy_percent: usize,
}

/// The defaults of the newest release.
impl Default for Timers {
    fn default() -> Self {
        Self::of_minor(u32::MAX)
    }
}

impl Timers {
    /// The flags that [`Self::set`] accepts.
    pub const FLAGS: [&str; 9] = [
        "node-monitor-period",
        "node-monitor-grace-period",
        "default-unreachable-toleration-seconds",
        "node-eviction-rate",
        "secondary-node-eviction-rate",
        "large-cluster-size-threshold",
        "unhealthy-zone-threshold",
        "leader-elect-lease-duration",
        "leader-elect-retry-period",
    ];

    /// The defaults of Kubernetes 1.`minor`.
    #[must_use]
    pub fn of_minor(minor: u32) -> Self {
        let NodeTimers {
            grace, toleration, ..
        } = NodeTimers::of_minor(minor);
        Self {
            monitor: Span::from_secs(5),
            grace,
            toleration,
            eviction: Span::from_secs(10),
            secondary_eviction: Span::from_secs(100),
            leader_lease: Span::from_secs(15),
            leader_retry: Span::from_secs(2),
            force_detach: Span::from_secs(360),
            pod_gc: Span::from_secs(20),
            pod_gc_quarantine: Span::from_secs(40),
            large_zone: 50,
            unhealthy_percent: 55,
        }
    }

    /// The timers of a manifest's cluster. Leader election keeps its defaults, because each component
    /// has its own flags for it.
    #[must_use]
    pub fn of(kubernetes: &Kubernetes) -> Self {
        let mut timers = Self::default();
        for (flag, value) in kubernetes.controller_manager.extra_args.pairs() {
            if !flag.starts_with("leader-elect") {
                // Invalid values are ignored: a component does not start with one, and so keeps its old settings.
                let _ = timers.set(flag, value);
            }
        }
        let node = NodeTimers::of(kubernetes);
        (timers.grace, timers.toleration) = (node.grace, node.toleration);
        timers
    }

    /// Applies one of [`Self::FLAGS`].
    ///
    /// # Errors
    /// If the flag is unknown, or its value is invalid.
    pub fn set(&mut self, flag: &str, value: &str) -> Result<(), String> {
        let invalid = |expected: &str| format!("`{flag}` must be {expected}, but it is `{value}`");
        let duration = || match value.parse() {
            Ok(Duration(span)) => Ok(span.clamp(MIN_PERIOD, NEVER)),
            Err(_) => Err(invalid("a duration such as `40s`")),
        };
        let count = || value.parse::<u32>().map_err(|_| invalid("a whole number"));
        let number = || match value.parse::<f64>() {
            Ok(number) if number >= 0.0 => Ok(number.abs()),
            _ => Err(invalid("a number such as `0.1`")),
        };
        let interval = || number().map(|rate| Span((1e9 / rate).round() as u64).min(NEVER));
        match flag {
            "node-monitor-period" => self.monitor = duration()?,
            "node-monitor-grace-period" => self.grace = duration()?,
            "default-unreachable-toleration-seconds" => {
                self.toleration = Span::from_secs(count()?.into()).min(NEVER);
            }
            "node-eviction-rate" => self.eviction = interval()?,
            "secondary-node-eviction-rate" => self.secondary_eviction = interval()?,
            "large-cluster-size-threshold" => self.large_zone = count()? as usize,
            "unhealthy-zone-threshold" => {
                self.unhealthy_percent = (number()?.min(1.0) * 100.0).round() as usize;
            }
            "leader-elect-lease-duration" => self.leader_lease = duration()?,
            "leader-elect-retry-period" => self.leader_retry = duration()?,
            _ => return Err(format!("`{flag}` is not one of {}", Self::FLAGS.join(", "))),
        }
        Ok(())
    }

    /// The longest time until a lost node is not ready, and its pods are removed from the endpoints of their Services.
    #[must_use]
    pub fn detection_time(&self) -> Span {
        self.grace + self.monitor
    }

    /// The time until another controller manager is the leader: the lease, and two attempts to acquire it.
    #[must_use]
    pub fn leader_failover_time(&self) -> Span {
        self.leader_lease + self.leader_retry.times(2)
    }

    /// The time from the deletion of a Node until its pods are deleted.
    #[must_use]
    pub fn orphan_deletion_time(&self) -> Span {
        self.pod_gc + self.pod_gc_quarantine
    }

    /// How long a pod stays on a node that is tainted as unreachable, or `None` if it stays forever.
    #[must_use]
    pub fn toleration_time(&self, tolerations: &[Toleration]) -> Option<Span> {
        match unreachable_toleration(tolerations) {
            Some(own) => Some(Span::from_secs(own.seconds?.min(u32::MAX.into()))),
            None => Some(self.toleration),
        }
    }
}

/// The toleration that determines how long a pod stays on an unreachable node: the first that matches.
#[must_use]
pub fn unreachable_toleration(tolerations: &[Toleration]) -> Option<&Toleration> {
    let taint = Taint::new(label::UNREACHABLE, TaintEffect::NoExecute);
    tolerations.iter().find(|it| it.tolerates(&taint))
}
