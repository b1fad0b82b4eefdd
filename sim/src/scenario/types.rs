//! The types of a `Scenario` file. They define how it is decoded, and its JSON Schema.

use super::change::ScenarioChange;
use super::clients::{Clients, is_false};
use super::expectation::Expectation;
use quorate_engine::manifest::ApiVersion;
use quorate_engine::time::Span;
use quorate_engine::units::Duration;
use quorate_world::fault::Fault;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A chaos scenario: faults of a cluster over time, and what must hold.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scenario {
    /// Always `quorate.dev/v1`.
    pub api_version: ApiVersion,
    /// Always `Scenario`.
    pub kind: ScenarioKind,
    /// A short name, like the name of the file.
    pub name: String,
    /// What it shows, in one sentence.
    #[serde(default)]
    pub title: String,
    /// The cluster's manifest, as a path relative to this file.
    pub manifest: String,
    /// Seeds 1 to this number are run, unless the command line says otherwise.
    #[serde(default = "default_seeds")]
    pub seeds: u32,
    /// The first seed, if it is not 1: so many seeds are run from this one on.
    #[serde(default = "default_first_seed", skip_serializing_if = "is_first")]
    pub first_seed: u64,
    /// The state at the start of the first phase.
    #[serde(default)]
    pub start: ScenarioStart,
    /// Clients of the cluster.
    #[serde(default)]
    pub clients: Vec<Clients>,
    /// Measured round trips between providers. They replace those of the catalogue.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub round_trips: Vec<RoundTrip>,
    /// The mean time that a pod works on a request; by default 10 ms. It decides how many requests a lost node
    /// takes with it. Workloads with `perPod` or `needs` keep their own times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_work: Option<Duration>,
    /// How the orchestrator behaves.
    #[serde(default)]
    pub orchestrator: Orchestrator,
    /// Parts of the run, in order.
    pub phases: Vec<ScenarioPhase>,
    /// What must hold. Safety invariants are always on and need not be listed.
    pub expect: Vec<Expectation>,
}

/// The kind of the document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ScenarioKind {
    /// A scenario.
    Scenario,
}

fn default_seeds() -> u32 {
    100
}

fn default_first_seed() -> u64 {
    1
}

fn is_first(seed: &u64) -> bool {
    *seed == 1
}

/// The state at the start of the first phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Start")]
pub enum ScenarioStart {
    /// The cluster, built by the orchestrator in the simulated world before time zero.
    #[default]
    Built,
    /// No cluster: the orchestrator builds it during the phases, under their faults.
    Empty,
}

/// A measured round trip between the machines of two providers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RoundTrip {
    /// The two providers; for machines of one provider, name it twice.
    pub between: [String; 2],
    /// The median round trip.
    pub rtt: Duration,
}

/// How the orchestrator behaves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Orchestrator {
    /// It observes and repairs the cluster during the phases.
    pub heals: bool,
    /// The time between two observations.
    pub interval: Duration,
    /// How long a machine may be unreachable before it is replaced. By default 5m; `quorate run` and the
    /// standard suite wait 10m.
    pub patience: Duration,
    /// How long it is down after a crash.
    pub restart: Duration,
    /// It has the safeguards of a real `quorate run`, and the `operator` faults are possible. `protect` and `paused`
    /// then apply, and nobody confirms a protected removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub safeguards: Option<ScenarioSafeguards>,
}

/// The safeguards of the orchestrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(rename = "Safeguards")]
pub struct ScenarioSafeguards {
    /// How long it announces removals before it begins them.
    pub notice: Duration,
}

impl Default for ScenarioSafeguards {
    fn default() -> Self {
        Self {
            notice: Duration(Span::from_secs(300)),
        }
    }
}

impl Default for Orchestrator {
    fn default() -> Self {
        let secs = |n| Duration(Span::from_secs(n));
        Self {
            heals: true,
            interval: secs(30),
            patience: secs(300),
            restart: secs(5),
            safeguards: None,
        }
    }
}

/// A part of the run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Phase")]
pub struct ScenarioPhase {
    /// Its name.
    pub name: String,
    /// How long it lasts.
    #[serde(rename = "for")]
    pub duration: Duration,
    /// It ends as soon as this holds. `for` is then the longest that it may take: a run that needs all
    /// of it fails. A drill and the wire play every phase to its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<PhaseGoal>,
    /// Faults that are injected.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// Changes on purpose.
    #[serde(default)]
    pub changes: Vec<ScenarioChange>,
    /// No client can write in this phase, by design: etcd has no quorum, no load balancer runs, or no
    /// name resolves. The phase passes exactly if no write succeeds for more than half of it, without a
    /// break; the rest is for faults that begin later, and for repairs.
    #[serde(default)]
    pub unavailable_by_design: bool,
    /// Time in which nothing changes is skipped, so that years take seconds. Of each day half a minute is
    /// played, and of what happens all, with a quarter of an hour after it. Shares of requests and the times
    /// of a report count what is played. Certificates and the maintenance window follow the calendar. Only
    /// the simulated world can do that.
    #[serde(default, skip_serializing_if = "is_false")]
    pub skip_quiet_time: bool,
}

/// What a phase may wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Goal")]
pub enum PhaseGoal {
    /// Clients are served whatever still fails: two minutes after the last fault or change, no request
    /// has failed for 30 s.
    Served,
    /// The same, and each workload with `data` has the pods that it needs, with volumes that take writes.
    Available,
    /// Clients are served, every workload has the pods that it needs, every database a primary, and etcd
    /// a leader.
    Working,
    /// All faults of the phase are over, the orchestrator finds nothing to do, and no request has failed
    /// for 30 s.
    Converged,
}
