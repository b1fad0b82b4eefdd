//! Obstacles: conditions that keep a cluster from serving for a while. Verdicts and their causes are built from them.

use quorate_manifest::diagnostic::Path;
use quorate_manifest::time::{Span, Time};

/// The part of the cluster that does not work.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObstacleKind {
    /// Clients of this load balancer listener find no DNS record, no load balancer or no backend.
    Entry(String),
    /// etcd has no leader.
    Leader,
    /// This workload has fewer pods than it needs, or no primary.
    Pods(String),
    /// The disruption budget of this workload blocks a drain.
    Drain(String),
    /// Workers cannot reach each other.
    Network,
    /// Kubernetes still sends requests to lost pods of this workload.
    LostPods(String),
    /// Clients of this listener may be given the address of a load balancer that is lost or cut off.
    LostAddress(String),
}

impl ObstacleKind {
    /// Whether this kind takes a part of the cluster down. The other kinds only degrade it.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        matches!(self, Self::Entry(_) | Self::Leader | Self::Pods(_))
    }
}

/// A condition that currently keeps a part of the cluster from working.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// The kind of the obstacle.
    pub kind: ObstacleKind,
    /// A human-readable description of what has happened.
    pub text: String,
    /// A human-readable description of what recovery is waiting for; empty if there is nothing to add.
    pub waiting_for: String,
    /// The manifest field that makes the obstacle possible.
    pub path: Path,
    /// Whether the obstacle persists until the failed component recovers or the orchestrator acts.
    pub is_persistent: bool,
}

impl Obstacle {
    /// An obstacle that may end by itself.
    #[must_use]
    pub fn new(kind: ObstacleKind, text: String, path: Path) -> Self {
        Self {
            kind,
            text,
            waiting_for: String::new(),
            path,
            is_persistent: false,
        }
    }

    /// Marks the obstacle as persisting until the failed component recovers or the orchestrator acts.
    #[must_use]
    pub fn persistent(self) -> Self {
        Self {
            is_persistent: true,
            ..self
        }
    }
}

/// An obstacle and the period in which it existed. If it outlasts a phase, it gets a new episode in the next phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObstacleEpisode {
    /// The obstacle as it was last seen.
    pub obstacle: Obstacle,
    /// When the obstacle was first seen.
    pub from: Time,
    /// When the obstacle was resolved, or its phase ended.
    pub to: Time,
    /// Whether the obstacle was resolved before its phase ended.
    pub is_over: bool,
}

impl ObstacleEpisode {
    /// The duration of the episode.
    #[must_use]
    pub fn length(&self) -> Span {
        self.to.since(self.from)
    }
}

/// The path of a field in a manifest's `spec`.
#[must_use]
pub fn spec_path(field: &str) -> Path {
    Path::root().field("spec").field(field)
}

/// Formats a short list of names: `a`, `a and b`, `a, b and c`, `a, b and 5 more`.
#[must_use]
pub fn format_names<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<T> = names.into_iter().collect();
    match names.iter().map(T::as_ref).collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [a, b] => format!("{a} and {b}"),
        [a, b, c] => format!("{a}, {b} and {c}"),
        [a, b, others @ ..] => format!("{a}, {b} and {} more", others.len()),
    }
}

/// Formats `a is lost` or `a and b are lost`.
#[must_use]
pub fn are_lost(names: &[&str]) -> String {
    let verb = if names.len() == 1 { "is" } else { "are" };
    format!("{} {verb} lost", format_names(names))
}
