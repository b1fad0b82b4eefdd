//! What becomes of one pod, and of a group of pods of which some are needed.

use quorate_manifest::time::Span;
use serde::Serialize;

/// What becomes of a pod that is lost or preempted. The best is the least.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// A replacement is ready after this time.
    Back(Span),
    /// The same, unless something that the input does not show prevents it.
    Likely(Span, String),
    /// It is not known whether a replacement runs, for this reason.
    Unknown(String),
    /// No replacement runs until somebody acts, for this reason.
    Never(CauseKind, String),
}

/// The kind of reason for an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CauseKind {
    /// It recovers, but that takes time.
    RecoveryTime,
    /// It depends on something that is not known.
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
    /// The registry of its image is down.
    Registry,
    /// It waits for something that waits for itself.
    Deadlock,
    /// No PodDisruptionBudget makes a drain wait for the pods of the last one.
    OverlappingDrains,
    /// A PodDisruptionBudget refuses an eviction.
    DrainBlocked,
    /// Its data is only in pods that are lost or evicted.
    DataLost,
}

impl Fate {
    /// When a replacement is ready, also if that is only likely.
    #[must_use]
    pub fn time(&self) -> Option<Span> {
        match self {
            Self::Back(time) | Self::Likely(time, _) => Some(*time),
            Self::Unknown(_) | Self::Never(..) => None,
        }
    }

    /// The same fate with another time, if it has one.
    #[must_use]
    pub fn map_time(self, change: impl FnOnce(Span) -> Span) -> Self {
        match self {
            Self::Back(time) => Self::Back(change(time)),
            Self::Likely(time, doubt) => Self::Likely(change(time), doubt),
            other => other,
        }
    }

    /// The fate of something that waits for both.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let later = self.time().max(other.time()).unwrap_or(Span::ZERO);
        self.max(other).map_time(|_| later)
    }

    /// When `needed` pods of a group are ready again, or `None` if that many never stop. A pod
    /// without a fate keeps running.
    #[must_use]
    pub fn of_group<'a>(
        pods: impl IntoIterator<Item = Option<&'a Self>>,
        needed: usize,
    ) -> Option<Self> {
        let (mut missing, mut lost) = (needed, Vec::new());
        for pod in pods {
            match pod {
                Some(fate) => lost.push(fate),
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
