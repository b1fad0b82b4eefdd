//! The outcome of a loss for one pod, and for a group of pods of which some are needed.

use quorate_manifest::time::Span;
use serde::Serialize;

/// The outcome for a pod that is lost or preempted, ordered from best to worst.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodOutcome {
    /// A replacement is ready after this time.
    Recovers(Span),
    /// A replacement is ready after this time, unless something that the input does not show prevents it.
    Likely(Span, String),
    /// It is not known whether a replacement runs, for this reason.
    Unknown(String),
    /// No replacement runs until a person intervenes, for this reason.
    Never(CauseKind, String),
}

/// The kind of reason for an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CauseKind {
    /// The workload recovers, but that takes time.
    RecoveryTime,
    /// The outcome depends on something that is not known.
    Unknown,
    /// The control plane is down.
    ControlPlane,
    /// Kubernetes does not evict the pod.
    NotEvicted,
    /// No controller creates a replacement.
    NotReplaced,
    /// The pod or its volume waits until the lost Node is deleted.
    NodeNotDeleted,
    /// No node can run a replacement.
    Unschedulable,
    /// No remaining node can reach a volume.
    VolumeLost,
    /// A webhook that is down refuses the replacement.
    Webhook,
    /// The registry of the pod's image is down.
    Registry,
    /// The pod waits for a component that in turn waits for itself.
    Deadlock,
    /// No PodDisruptionBudget makes a drain wait for the pods that the previous drain evicted.
    OverlappingDrains,
    /// A PodDisruptionBudget refuses an eviction.
    DrainBlocked,
    /// The workload's data is only in pods that are lost or evicted.
    DataLost,
}

impl PodOutcome {
    /// Returns when a replacement is ready, even if that is only likely.
    #[must_use]
    pub fn time(&self) -> Option<Span> {
        match self {
            Self::Recovers(time) | Self::Likely(time, _) => Some(*time),
            Self::Unknown(_) | Self::Never(..) => None,
        }
    }

    /// Applies `change` to the time of the outcome, if it has one.
    #[must_use]
    pub fn map_time(self, change: impl FnOnce(Span) -> Span) -> Self {
        match self {
            Self::Recovers(time) => Self::Recovers(change(time)),
            Self::Likely(time, uncertainty) => Self::Likely(change(time), uncertainty),
            other => other,
        }
    }

    /// Returns the outcome for something that waits for both outcomes.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let later = self.time().max(other.time()).unwrap_or(Span::ZERO);
        self.max(other).map_time(|_| later)
    }

    /// Returns when `needed` pods of a group are ready again, or `None` if that many keep running. A pod without an
    /// outcome keeps running.
    #[must_use]
    pub fn of_group<'a>(
        pods: impl IntoIterator<Item = Option<&'a Self>>,
        needed: usize,
    ) -> Option<Self> {
        let (mut missing, mut lost) = (needed, Vec::new());
        for pod in pods {
            match pod {
                Some(outcome) => lost.push(outcome),
                None if missing <= 1 => return None,
                None => missing -= 1,
            }
        }
        if lost.len() < missing {
            let why = "it has too few ready pods".to_owned();
            return Some(Self::Never(CauseKind::NotReplaced, why));
        }
        lost.sort();
        lost.into_iter().take(missing).cloned().reduce(Self::and)
    }
}
