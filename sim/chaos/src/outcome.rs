//! The outcome of a run, from which all reports are made. A population is a group of clients in a scenario.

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
    /// The expectation is met.
    Pass,
    /// No client could write, as designed.
    UnavailableByDesign,
    /// The expectation was not measured, or the fault not injected, for a stated reason.
    Skipped,
    /// A service level objective was missed, or an event happened too often.
    FailSlo,
    /// The cluster did not recover in time.
    FailLiveness,
    /// An invariant was broken.
    FailSafety,
    /// The run proves nothing: a fault was never injected, there was no steady state, or clients sent too
    /// few requests.
    Invalid,
    /// Two runs with the same seed differ, which is a bug in Quorate.
    Nondeterministic,
}

impl Verdict {
    /// Whether a campaign (all runs of one command) can pass with this verdict.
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
    /// The number of simulated events.
    pub events: u64,
    /// The simulated time from the first event to the last.
    #[serde(rename = "simulated_ms", with = "span_ms")]
    pub simulated: Span,
    /// The safety invariants first, then the scenario's expectations in their order.
    pub expectations: Vec<ExpectationOutcome>,
    /// How long each fault made requests of each population fail.
    pub recoveries: Vec<ClientRecovery>,
    /// Requests of each population, from the first phase to the last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<ClientRequests>,
    /// The names and values of the run's parameters, such as its random draws, in order.
    pub parameters: Vec<(String, String)>,
    /// The coverage points that the run reached: rare states that at least one run of a search should reach.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reached: BTreeSet<Sometimes>,
    /// Why the run missed an expectation, and how it compares with the failure table (the static prediction).
    #[serde(flatten)]
    pub diagnosis: RunDiagnosis,
    /// The human-readable timeline.
    #[serde(skip)]
    pub notes: Vec<TimelineNote>,
    /// The data for plots.
    #[serde(skip)]
    pub series: RunSeries,
}

impl RunOutcome {
    /// The first expectation that has the run's verdict, or `None` if the verdict has another cause.
    #[must_use]
    pub fn decisive(&self) -> Option<&ExpectationOutcome> {
        let mut expectations = self.expectations.iter();
        expectations.find(|outcome| outcome.verdict == self.verdict)
    }

    /// The expectation that fails the run or, if the run passes, the first missed expectation that is not required.
    #[must_use]
    pub fn missed(&self) -> Option<&ExpectationOutcome> {
        if self.verdict.is_acceptable() {
            self.expectations.iter().find(|it| it.is_excused())
        } else {
            self.decisive()
        }
    }
}

/// Serializes a span as whole milliseconds.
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

/// Serializes an instant as whole milliseconds since the start.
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
    /// The expectation's name, such as `availability of shoppers >= 99.9%`.
    pub name: String,
    /// Whether the run met the expectation.
    pub verdict: Verdict,
    /// Human-readable details of the measurement.
    pub detail: String,
    /// The measured value in milliseconds, millionths or as a count, for distributions over seeds.
    pub value: Option<u64>,
    /// The unit of `value`.
    pub unit: MeasureUnit,
    /// Marks outcomes that reports treat specially. JSON reports omit this field, so [`crate::results::read_report`]
    /// restores it.
    #[serde(skip)]
    pub kind: OutcomeKind,
}

/// The kinds of outcomes that reports and baselines distinguish.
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

/// The prefix of the detail of an expectation that is missed but not required.
const EXCUSED: &str = "missed, which fails no run";

impl ExpectationOutcome {
    /// Converts a miss into the outcome of an expectation that is not required.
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

    /// Whether the expectation is missed, but not required.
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
    /// A count.
    Count,
    /// There is no value: the expectation is either met or not.
    None,
}

/// How long a fault made requests of a population fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRecovery {
    /// The fault, as in the timeline.
    pub fault: String,
    /// When the fault started.
    #[serde(rename = "at_ms", with = "time_ms")]
    pub at: Time,
    /// The name of the client group.
    #[serde(rename = "of")]
    pub population: String,
    /// From the fault to the end of the last failed request; zero if none failed.
    #[serde(rename = "recovery_ms", with = "span_ms")]
    pub recovery: Span,
    /// Requests that failed.
    pub failed: u64,
}

/// The requests of a population.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRequests {
    /// The name of the client group.
    #[serde(rename = "of")]
    pub population: String,
    /// Requests that finished.
    pub requests: u64,
    /// Requests that failed.
    pub failed: u64,
}

/// The states of a run over time, for plots.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunSeries {
    /// When the run started and ended, on its own clock.
    pub span: (Time, Time),
    /// The interval of each phase.
    pub phases: Vec<TimelineBar>,
    /// The interval of each injected fault.
    pub faults: Vec<TimelineBar>,
    /// The leader of etcd, with an entry for each change.
    pub leader: Vec<(Time, Option<String>)>,
    /// The numbers of etcd voters and of healthy voters, with an entry for each change.
    pub quorum: Vec<(Time, u32, u32)>,
    /// Each population's successes and failures, by bucket.
    pub success: Vec<SuccessSeries>,
    /// The effects of each fault, in the order of `faults`.
    pub costs: Vec<FaultCost>,
    /// The cluster in each second, if the scenario was [recorded](crate::run::PreparedScenario::recorded).
    pub recording: Option<Box<RunRecording>>,
}

impl RunSeries {
    /// The lowest failure tolerance of etcd during the run: how many more voters could have failed without losing the
    /// quorum. A negative value is the number of missing voters. `None` without etcd.
    #[must_use]
    pub fn least_failure_tolerance(&self) -> Option<i64> {
        let history = self.quorum.iter();
        let tolerances =
            history.map(|(_, voters, healthy)| i64::from(*healthy) - i64::from(quorum(*voters)));
        tolerances.min()
    }
}

/// The effects of a fault, as durations. `None` means that the event did not happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultCost {
    /// The index of the fault's phase.
    pub phase: usize,
    /// The fault's index in that phase.
    pub fault: usize,
    /// The fault's targets and effect.
    pub label: String,
    /// From the fault to the next etcd leader that a quorum follows.
    pub election: Option<Span>,
    /// From the fault until a node is NotReady, for each such node.
    pub not_ready: Vec<Span>,
    /// From the fault's end until a node is Ready again, for each such node.
    pub ready: Vec<Span>,
    /// From the fault until a lost pod's replacement is ready, for each such pod, with the name of its workload.
    pub replacement_pods: Vec<(String, Span)>,
    /// From the fault's end until all etcd members are healthy again.
    pub members_healthy: Option<Span>,
    /// The fault's effect on each population of clients.
    pub clients: Vec<ClientImpact>,
}

/// The effect of a fault on a population of clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientImpact {
    /// The name of the client group.
    pub population: String,
    /// From the fault to the first success of a request that started after it.
    pub first_success: Option<Span>,
    /// From the fault to the end of the last request that failed during the fault; zero if none failed.
    pub recovery: Span,
    /// From the fault's end to the last request that failed after that, because a returning machine can also make
    /// requests fail. `None` if the fault did not end.
    pub recovery_after_end: Option<Span>,
    /// Requests that failed during the fault.
    pub failed: u64,
}

/// A named time interval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelineBar {
    /// The name of the phase or fault.
    pub label: String,
    /// When the interval starts.
    pub from: Time,
    /// When the interval ends.
    pub to: Time,
}

/// A population's successes and failures over time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuccessSeries {
    /// The name of the client group.
    pub name: String,
    /// The length of time that each entry of `counts` covers.
    pub bucket: Span,
    /// Successes and failures of requests that ended in each bucket, from the start of the series.
    pub counts: Vec<(u32, u32)>,
}

/// Formats a measured value for display: `18.2s`, `99.91%`, `3`.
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
