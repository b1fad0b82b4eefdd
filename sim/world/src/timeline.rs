//! The timeline: the lines in which a world reports its events.

use quorate_manifest::time::{Span, Time};
use serde::Serialize;
use std::fmt;

/// One line of the timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TimelineNote {
    /// The time of the event.
    pub at: Time,
    /// The source of the line.
    pub track: TimelineTrack,
    /// The description of the event.
    pub text: String,
    /// The event as a value, for the lines that verdicts and reports select.
    #[serde(skip)]
    pub event: Option<TimelineEvent>,
}

/// An event that verdicts or reports look for in a timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimelineEvent {
    /// The orchestrator has nothing left to do.
    Converged,
    /// A plan has resources that are blocked.
    Blocked,
    /// A step of a plan failed.
    StepFailed,
    /// An address was added to a DNS record, or removed from it.
    DnsChanged,
    /// The node with this label became Ready.
    NodeReady(String),
    /// The node with this label became NotReady.
    NodeNotReady(String),
}

impl TimelineEvent {
    pub(crate) fn track(&self) -> TimelineTrack {
        match self {
            Self::Converged | Self::Blocked | Self::StepFailed => TimelineTrack::Engine,
            Self::DnsChanged => TimelineTrack::Entry,
            Self::NodeReady(_) | Self::NodeNotReady(_) => TimelineTrack::Kube,
        }
    }
}

/// The source of a line in the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TimelineTrack {
    /// The scenario: phases.
    Phase,
    /// The date, after idle time was skipped.
    Date,
    /// The start and end of faults, and deliberate changes.
    Fault,
    /// etcd.
    Etcd,
    /// Kubernetes.
    Kube,
    /// The entry path of requests: load balancers and DNS.
    Entry,
    /// Clients.
    Client,
    /// Providers.
    Cloud,
    /// The orchestrator.
    Engine,
    /// Checks of the invariants.
    Check,
}

impl fmt::Display for TimelineTrack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Phase => "phase",
            Self::Date => "date",
            Self::Fault => "fault",
            Self::Etcd => "etcd",
            Self::Kube => "kube",
            Self::Entry => "entry",
            Self::Client => "client",
            Self::Cloud => "cloud",
            Self::Engine => "engine",
            Self::Check => "check",
        })
    }
}

/// Formats a duration for people, in whole days if it is two days or longer.
#[must_use]
pub fn format_span(span: Span) -> String {
    match span.as_secs() / 86_400 {
        0 | 1 => span.to_string(),
        days => format!("{days} days"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_span_is_in_days_from_two_on() {
        let shown = [1, 47, 48, 87_672].map(|hours| format_span(Span::from_secs(hours * 3_600)));
        assert_eq!(shown, ["1h00m", "47h00m", "2 days", "3653 days"]);
    }
}
