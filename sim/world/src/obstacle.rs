//! What keeps a cluster from its work for a while. Verdicts and their causes are made of these values.

use quorate_manifest::diagnostic::Path;
use quorate_manifest::time::{Span, Time};

/// What does not work.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObstacleKind {
    /// Clients of this role of a load balancer find no name, no load balancer or no backend.
    Entry(String),
    /// etcd has no leader.
    Leader,
    /// This workload has fewer pods than it needs, or no primary.
    Pods(String),
    /// The disruption budget of this workload holds up a drain.
    Drain(String),
    /// Workers do not reach each other.
    Network,
    /// Kubernetes still sends requests to lost pods of this workload.
    LostPods(String),
    /// Clients of this role may be given the address of a load balancer that is lost or cut off.
    LostAddress(String),
}

impl ObstacleKind {
    /// Whether a part of the cluster is down with it. With the others it only works badly.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        matches!(self, Self::Entry(_) | Self::Leader | Self::Pods(_))
    }
}

/// Something that does not work now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// What it is.
    pub kind: ObstacleKind,
    /// What has happened, for people.
    pub text: String,
    /// What it waits for, for people; empty if there is nothing to add.
    pub wait: String,
    /// The part of the manifest that allows it.
    pub place: Path,
    /// It does not end until something returns or the orchestrator acts.
    pub is_lasting: bool,
}

impl Obstacle {
    /// An obstacle that may end by itself.
    #[must_use]
    pub fn new(kind: ObstacleKind, text: String, place: Path) -> Self {
        Self {
            kind,
            text,
            wait: String::new(),
            place,
            is_lasting: false,
        }
    }

    /// The same, until something returns or the orchestrator acts.
    #[must_use]
    pub fn lasting(self) -> Self {
        Self {
            is_lasting: true,
            ..self
        }
    }
}

/// An obstacle with its time. One that outlasts a phase has another episode in the next one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObstacleEpisode {
    /// As it was seen last.
    pub obstacle: Obstacle,
    /// When it was seen first.
    pub from: Time,
    /// When it was over, or its phase ended.
    pub to: Time,
    /// It was over before its phase ended.
    pub is_over: bool,
}

impl ObstacleEpisode {
    /// How long it lasted.
    #[must_use]
    pub fn length(&self) -> Span {
        self.to.since(self.from)
    }
}

/// The place of a field of a manifest's `spec`.
#[must_use]
pub fn spec_path(field: &str) -> Path {
    Path::root().field("spec").field(field)
}

/// `a`, `a and b`, `a, b and c`, `a, b and 5 more`.
#[must_use]
pub fn some_names<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<T> = names.into_iter().collect();
    match names.iter().map(T::as_ref).collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [a, b] => format!("{a} and {b}"),
        [a, b, c] => format!("{a}, {b} and {c}"),
        [a, b, others @ ..] => format!("{a}, {b} and {} more", others.len()),
    }
}

/// `a is lost`, `a and b are lost`.
#[must_use]
pub fn are_lost(names: &[&str]) -> String {
    let verb = if names.len() == 1 { "is" } else { "are" };
    format!("{} {verb} lost", some_names(names))
}
