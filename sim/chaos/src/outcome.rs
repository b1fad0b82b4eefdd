//! The outcome of a run. All reports are made from these values.

mod diagnosis;

pub use diagnosis::{AffectedWorkload, LossAftermath, RunCause, RunDiagnosis};

use quorate_manifest::quorum::quorum;
use quorate_manifest::time::{Span, Time};
use quorate_world::recording::RunRecording;
use quorate_world::sometimes::Sometimes;
use quorate_world::timeline::TimelineNote;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The verdict of an expectation or a run. A run has the worst verdict of its expectations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// It holds.
    Pass,
    /// No client could write, as designed.
    UnavailableByDesign,
    /// It was not measured or not injected, for a reason.
    Skipped,
    /// A service level was missed, or something happened too often.
    FailSlo,
    /// It did not recover in time.
    FailLiveness,
    /// An invariant was broken.
    FailSafety,
    /// The run proves nothing: a fault was never injected, there was no steady state, or clients sent too
    /// few requests.
    Invalid,
    /// Two runs of one seed differ: a bug of ours.
    Nondeterministic,
}

impl Verdict {
    /// Whether a campaign may pass with it.
    #[must_use]
    pub fn is_acceptable(self) -> bool {
        matches!(self, Self::Pass | Self::UnavailableByDesign | Self::Skipped)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Pass => "pass",
            Self::UnavailableByDesign => "unavailable by design",
            Self::Skipped => "skipped",
            Self::FailSlo => "fail (slo)",
            Self::FailLiveness => "fail (liveness)",
            Self::FailSafety => "fail (safety)",
            Self::Invalid => "invalid",
            Self::Nondeterministic => "nondeterministic",
        })
    }
}

/// One run: a scenario and a seed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunOutcome {
    /// The scenario's name.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The worst verdict of all expectations.
    pub verdict: Verdict,
    /// The hash chain over everything that happened: 16 hexadecimal digits.
    pub trace_hash: String,
    /// Events simulated.
    pub events: u64,
    /// Time simulated, from the first event to the last.
    #[serde(rename = "simulated_ms", with = "span_ms")]
    pub simulated: Span,
    /// Safety invariants first, then what the scenario expects, in its order.
    pub expectations: Vec<ExpectationOutcome>,
    /// How long each fault made requests of each population fail.
    pub recoveries: Vec<ClientRecovery>,
    /// Requests of each population, from the first phase to the last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<ClientRequests>,
    /// Every parameter that was drawn for this run, in order.
    pub parameters: Vec<(String, String)>,
    /// States of `sometimes` assertions that it reached.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reached: BTreeSet<Sometimes>,
    /// Why it missed an expectation, and what the failure table says to it.
    #[serde(flatten)]
    pub diagnosis: RunDiagnosis,
    /// The timeline, for people.
    #[serde(skip)]
    pub notes: Vec<TimelineNote>,
    /// For plots.
    #[serde(skip)]
    pub series: RunSeries,
}

impl RunOutcome {
    /// The first expectation with the verdict of the run; none if the verdict has another reason.
    #[must_use]
    pub fn decisive(&self) -> Option<&ExpectationOutcome> {
        let mut expectations = self.expectations.iter();
        expectations.find(|outcome| outcome.verdict == self.verdict)
    }

    /// The expectation that it fails by or, if it passes, the first that is missed and not required.
    #[must_use]
    pub fn missed(&self) -> Option<&ExpectationOutcome> {
        if self.verdict.is_acceptable() {
            self.expectations.iter().find(|it| it.is_excused())
        } else {
            self.decisive()
        }
    }
}

/// A span in whole milliseconds.
mod span_ms {
    use quorate_manifest::time::Span;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(span: &Span, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(span.as_ms())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Span, D::Error> {
        let ms = u64::deserialize(from)?;
        Ok(Span(ms.saturating_mul(1_000_000)))
    }
}

/// An instant in whole milliseconds since the start.
mod time_ms {
    use super::span_ms;
    use quorate_manifest::time::{Span, Time};
    use serde::{Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(time: &Time, serializer: S) -> Result<S::Ok, S::Error> {
        span_ms::serialize(&Span(time.0), serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Time, D::Error> {
        span_ms::deserialize(from).map(|span| Time(span.0))
    }
}

/// The outcome of one expectation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ExpectationOutcome {
    /// Its name: `availability of shoppers >= 99.9%`.
    pub name: String,
    /// Its verdict.
    pub verdict: Verdict,
    /// Details of the measurement, for people.
    pub detail: String,
    /// The measured value in milliseconds, millionths or as a count, for distributions over seeds.
    pub value: Option<u64>,
    /// The unit of `value`.
    pub unit: MeasureUnit,
    /// What reports have to treat specially. JSON does not have it, so [`crate::results::read_report`] restores it.
    #[serde(skip)]
    pub kind: OutcomeKind,
}

/// The outcomes that reports and baselines tell apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OutcomeKind {
    /// None of the following.
    #[default]
    Other,
    /// The expectation is missed, but not required.
    Excused,
    /// A phase reached its time limit before its goal.
    TimedOut,
    /// A share was compared with an upper bound, so a lower share is not worse.
    ShareWithUpperBound,
    /// The run proves nothing, for the reasons in the detail.
    InvalidRun,
    /// A drill did not inject one of its faults.
    FaultNotInjected,
}

/// How the detail of an expectation begins that is missed and not required.
const EXCUSED: &str = "missed, which fails no run";

impl ExpectationOutcome {
    /// The same miss, if the expectation is not required.
    #[must_use]
    pub fn excused(self) -> Self {
        Self {
            verdict: Verdict::Pass,
            kind: OutcomeKind::Excused,
            detail: match self.detail.as_str() {
                "" => EXCUSED.to_owned(),
                detail => format!("{EXCUSED}: {detail}"),
            },
            ..self
        }
    }

    /// Whether it is missed, and not required.
    #[must_use]
    pub fn is_excused(&self) -> bool {
        self.kind == OutcomeKind::Excused
    }
}

/// The unit of a measured value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MeasureUnit {
    /// Milliseconds.
    Ms,
    /// Millionths.
    Share,
    /// A number of things.
    Count,
    /// There is no value: it holds or not.
    None,
}

/// How long a fault made requests of a population fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRecovery {
    /// The fault, as in the timeline.
    pub fault: String,
    /// When it began.
    #[serde(rename = "at_ms", with = "time_ms")]
    pub at: Time,
    /// The population.
    pub of: String,
    /// From the fault to the end of the last failed request; zero if none failed.
    #[serde(rename = "recovery_ms", with = "span_ms")]
    pub recovery: Span,
    /// Requests that failed.
    pub failed: u64,
}

/// The requests of a population.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRequests {
    /// The population.
    pub of: String,
    /// Requests that ended.
    pub requests: u64,
    /// Those that failed.
    pub failed: u64,
}

/// The states of a run over time, for plots.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunSeries {
    /// When the run began and ended, on its own clock.
    pub span: (Time, Time),
    /// Phases.
    pub phases: Vec<TimelineBar>,
    /// Faults.
    pub faults: Vec<TimelineBar>,
    /// The leader of etcd, with an entry for each change.
    pub leader: Vec<(Time, Option<String>)>,
    /// Voters and healthy voters, with an entry for each change.
    pub quorum: Vec<(Time, u32, u32)>,
    /// Each population's successes and failures, by bucket.
    pub success: Vec<SuccessSeries>,
    /// What each fault cost, in the order of `faults`.
    pub costs: Vec<FaultCost>,
    /// The cluster in each second, if the scenario was [recorded](crate::run::PreparedScenario::recorded).
    pub recording: Option<Box<RunRecording>>,
}

impl RunSeries {
    /// How many more voters of etcd could fail at the worst moment without the loss of its quorum; below
    /// zero, so many were missing. None without etcd.
    #[must_use]
    pub fn least_failure_tolerance(&self) -> Option<i64> {
        let healthy = self.quorum.iter();
        let left =
            healthy.map(|(_, voters, healthy)| i64::from(*healthy) - i64::from(quorum(*voters)));
        left.min()
    }
}

/// The effects of a fault as times. None: the event did not happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultCost {
    /// Index of its phase.
    pub phase: usize,
    /// Its index in the phase.
    pub fault: usize,
    /// What it hit, and how.
    pub label: String,
    /// From the fault to the next leader of etcd that a quorum follows.
    pub election: Option<Span>,
    /// From the fault until a node is NotReady, for each such node.
    pub not_ready: Vec<Span>,
    /// From its end until a node is Ready again, for each such node.
    pub ready: Vec<Span>,
    /// From the fault until a pod is ready in place of one that it took, for each such pod, with
    /// the name of its workload.
    pub replacement_pods: Vec<(String, Span)>,
    /// From its end until all members of etcd are healthy again.
    pub members_healthy: Option<Span>,
    /// Its effect on each population of clients.
    pub clients: Vec<ClientImpact>,
}

/// The effect of a fault on a population of clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientImpact {
    /// The population.
    pub of: String,
    /// From the fault to the first success of a request that began after it.
    pub first_success: Option<Span>,
    /// From the fault to the end of the last request that failed while it lasted; zero if none failed.
    pub recovery: Span,
    /// From the fault's end to the last request that failed after it: a machine that returns may make
    /// requests fail, too. None if the fault did not end.
    pub recovery_after_end: Option<Span>,
    /// Requests that failed while it lasted.
    pub failed: u64,
}

/// A stretch of time with a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelineBar {
    /// Its name.
    pub label: String,
    /// Its beginning.
    pub from: Time,
    /// Its end.
    pub to: Time,
}

/// A population's successes and failures over time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuccessSeries {
    /// The population.
    pub name: String,
    /// Width of a bucket.
    pub bucket: Span,
    /// Successes and failures of requests that ended in each bucket, from the start of the series.
    pub counts: Vec<(u32, u32)>,
}

/// A measured value for people: `18.2s`, `99.91%`, `3`.
#[must_use]
pub fn value_text(value: u64, unit: MeasureUnit) -> String {
    match unit {
        MeasureUnit::Ms => Span(value.saturating_mul(1_000_000)).to_string(),
        // Rounded down: 99.9999 % is not 100 %.
        MeasureUnit::Share => {
            let hundredths = value / 100;
            match (hundredths / 100, hundredths % 100) {
                (whole, 0) => format!("{whole}%"),
                (whole, part) => format!("{whole}.{part:02}%"),
            }
        }
        MeasureUnit::Count => value.to_string(),
        MeasureUnit::None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_text_rounds_down() {
        assert_eq!(value_text(18_240, MeasureUnit::Ms), "18.2s");
        assert_eq!(value_text(1_000_000, MeasureUnit::Share), "100%");
        assert_eq!(value_text(999_999, MeasureUnit::Share), "99.99%");
        assert_eq!(value_text(995_000, MeasureUnit::Share), "99.50%");
        assert_eq!(value_text(3, MeasureUnit::Count), "3");
    }
}
