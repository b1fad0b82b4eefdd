//! The expectations of a scenario, and their measures.

use super::clients::{default_true, is_true};
use quorate_manifest::units::Percent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A condition that a run must meet to pass.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Expectation {
    /// What is measured.
    pub measure: ScenarioMeasure,
    /// What the measure applies to: a client group, a workload, a node pool, a provider or a finding code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    /// The phase to measure. Defaults to the whole run.
    #[serde(default, rename = "in", skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// The percentile of the `latency` measure. Defaults to `99%`; `50%` is the median.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percentile: Option<Percent>,
    /// The upper bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_most: Option<ExpectedAmount>,
    /// The lower bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_least: Option<ExpectedAmount>,
    /// If false, a missed expectation is reported with its cause but does not fail the run.
    #[serde(default = "default_true", skip_serializing_if = "is_true")]
    pub required: bool,
}

impl Expectation {
    /// The percentile for the `latency` measure. Defaults to 99%.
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
    /// The time from the end of a phase's last fault until the orchestrator has nothing left to do.
    /// Duration.
    Converged,
    /// The share of a client group's requests that succeeded. Percentage. If there are so few requests that
    /// a single one breaks the bound, one failed request is inconclusive: `atLeast: 99%` needs 100
    /// requests.
    Availability,
    /// The latency of a client group's successful requests at a `percentile`. Duration. Failed requests are
    /// excluded, so also add an expectation for `availability`.
    Latency,
    /// The longest time from a fault until the end of the last request that it made fail. Duration. The
    /// phase needs a fault.
    Recovery,
    /// Requests that failed although etcd had a leader and there was no recent election. Count.
    FailedOutsideElections,
    /// Acknowledged writes that etcd lost, including those that a restore discards. With `of`, the lost
    /// writes of that workload, which must have `data.replication`. Count.
    LostWrites,
    /// Volumes that have lost their last replica, because of a fault or as `spec.volumes.mayLose` allows.
    /// For a workload with `data.replication`, only the loss of its last volume counts. Count.
    LostVolumes,
    /// The longest time until all replicas of a workload with `data.replication` are rebuilt. If that is
    /// after the end of the run, the time is calculated from the size of the data. Duration.
    Repair,
    /// Machines that were deleted or created again. Count.
    Replaced,
    /// Machines in a node pool at the end. Count.
    Machines,
    /// Voting etcd members at a provider at the end. Count.
    Voters,
    /// Elections of an etcd leader. Count.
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
    /// The longest time in which Ready worker nodes cannot reach each other, so that calls between pods
    /// fail. Duration.
    WorkersApart,
    /// Calls to a provider's API that were refused, returned an error or got no response. Count.
    FailedCalls,
}
