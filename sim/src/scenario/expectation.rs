//! What a scenario expects, and what can be measured.

use super::clients::{default_true, is_true};
use quorate_engine::units::Percent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What must hold.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Expectation {
    /// What is measured.
    pub measure: ScenarioMeasure,
    /// The subject: a population of clients, a pool, a provider or the code of a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    /// In which phase; by default over the whole run.
    #[serde(default, rename = "in", skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// For latency: the share of requests that take at most this long; by default 99%, as most service
    /// levels say it. `50%` is the median.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percentile: Option<Percent>,
    /// No more than this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_most: Option<ExpectedAmount>,
    /// No less than this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_least: Option<ExpectedAmount>,
    /// If false, a miss is reported with its cause, and does not fail the run.
    #[serde(default = "default_true", skip_serializing_if = "is_true")]
    pub required: bool,
}

impl Expectation {
    /// The percentile of a latency.
    #[must_use]
    pub fn percentile_or_default(&self) -> Percent {
        self.percentile.unwrap_or(Percent(990_000))
    }
}

/// A bound: a duration, a percentage or a count, depending on the measure.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "Amount")]
pub enum ExpectedAmount {
    /// A count.
    Count(u64),
    /// `90s` or `99.9%`.
    Text(String),
}

/// What is measured.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Measure")]
pub enum ScenarioMeasure {
    /// The longest time without an etcd leader that a quorum follows. Duration.
    Leaderless,
    /// From the end of the last fault of a phase until the orchestrator finds nothing to do. Duration.
    Converged,
    /// Share of a population's requests that succeeded. Percentage. With so few requests that a single
    /// one breaks the bound, one failure proves nothing: `atLeast: 99%` needs 100 of them.
    Availability,
    /// The time that a population's successful requests take, at a `percentile`. Duration. Failed ones
    /// are not in it: expect `availability`, too.
    Latency,
    /// The longest time from a fault until the end of the last request that it made fail. Duration. The
    /// phase needs a fault.
    Recovery,
    /// Requests that failed although etcd had a leader, and no election shortly before. Count.
    FailedOutsideElections,
    /// Acknowledged writes that were lost: those of etcd, what a restore gives up included, or of the
    /// workload in `of`, which has `data.replication`. Count.
    LostWrites,
    /// Volumes that have lost their last copy, by a fault or as `spec.volumes.mayLose` allows. Of a
    /// workload with `data.replication` only the last one counts. Count.
    LostVolumes,
    /// The longest time until all copies of a workload with `data.replication` are whole again. It may end
    /// after the run: the size of the data set tells when. Duration.
    Repair,
    /// Machines that were deleted or created again. Count.
    Replaced,
    /// Machines of a pool at the end. Count.
    Machines,
    /// Voters of etcd at a provider at the end. Count.
    Voters,
    /// Leaders elected. Count.
    Elections,
    /// Crashes of the orchestrator. Count.
    Crashes,
    /// Findings with this code about the manifest. Count.
    Diagnosed,
    /// The longest time with fewer ready pods of a workload than desired. Duration.
    PodsMissing,
    /// The longest time in which a workload has fewer working pods than it needs, or a database has no
    /// primary. Without `of`: any workload. Duration.
    WorkloadDown,
    /// The longest time in which Ready workers do not reach each other, so that calls between pods fail. Duration.
    WorkersApart,
    /// Calls that a provider's API refused, answered with an error or left unanswered. Count.
    FailedCalls,
}
