//! The types of a `Scenario` file. They define how it is decoded, and its JSON Schema.

use super::change::ScenarioChange;
use super::clients::{Clients, is_false};
use super::expectation::Expectation;
use quorate_manifest::manifest::ApiVersion;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_world::fault::Fault;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A chaos scenario: the faults to inject into a cluster over time, and the expectations that it must
/// meet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scenario {
    /// Always `quorate.dev/v1`.
    pub api_version: ApiVersion,
    /// Always `Scenario`.
    pub kind: ScenarioKind,
    /// A short name, like the name of the file.
    pub name: String,
    /// What the scenario shows, in one sentence.
    #[serde(default)]
    pub title: String,
    /// The cluster's manifest, as a path relative to this file.
    pub manifest: String,
    /// The number of runs, each with its own seed. The command line can override it.
    #[serde(default = "default_seeds")]
    pub seeds: u32,
    /// The seed of the first run. Later runs use consecutive seeds.
    #[serde(default = "default_first_seed", skip_serializing_if = "is_first")]
    pub first_seed: u64,
    /// Makes the first fault, which must have `pick: one` and a `pool` or `role`, hit the nodes whose loss is worst.
    /// Seed 1 simulates each of them separately. Other seeds choose at random, unless one node is predicted to miss
    /// `workload-down`. Drills and `--world wire` always choose at random.
    #[serde(default, skip_serializing_if = "is_false")]
    pub worst_nodes: bool,
    /// The state at the start of the first phase.
    #[serde(default)]
    pub start: ScenarioStart,
    /// Clients of the cluster.
    #[serde(default)]
    pub clients: Vec<Clients>,
    /// Measured round-trip times between providers. They override the built-in values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub round_trips: Vec<RoundTrip>,
    /// The mean time that a pod spends on a request. Defaults to 10 ms. It determines how many requests are
    /// in flight when a node is lost. Workloads with `perPod` keep their own times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_work: Option<Duration>,
    /// How the orchestrator behaves.
    #[serde(default)]
    pub orchestrator: Orchestrator,
    /// The phases of the run, in order.
    pub phases: Vec<ScenarioPhase>,
    /// The expectations that each run must meet. Safety rules are always checked, so you do not need to
    /// list them.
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

/// A measured round-trip time between the machines of two providers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RoundTrip {
    /// The two providers; for machines of one provider, name it twice.
    pub between: [String; 2],
    /// The median round-trip time.
    pub rtt: Duration,
}

/// How the orchestrator behaves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Orchestrator {
    /// Whether the orchestrator observes and repairs the cluster during the phases.
    pub heals: bool,
    /// The time between two observations.
    pub interval: Duration,
    /// The repair timeout: how long a machine can be unreachable before it is replaced. Defaults to 5m;
    /// `quorate run` and the standard suite wait 10m.
    #[schemars(extend("x-alias" = "repairTimeout"))]
    #[serde(rename = "patience")]
    pub repair_timeout: Duration,
    /// How long the orchestrator is down after a crash.
    pub restart: Duration,
    /// Enables the safeguards of a real `quorate run`, and the `operator` faults. `protect` and `paused`
    /// then apply, and protected removals are never approved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub safeguards: Option<ScenarioSafeguards>,
}

/// The safeguards of the orchestrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(rename = "Safeguards")]
pub struct ScenarioSafeguards {
    /// The notice period between the announcement of a removal and its start.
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
            repair_timeout: secs(300),
            restart: secs(5),
            safeguards: None,
        }
    }
}

/// A phase of the run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Phase")]
pub struct ScenarioPhase {
    /// The name of the phase.
    pub name: String,
    /// The duration of the phase.
    #[serde(rename = "for")]
    pub duration: Duration,
    /// Ends the phase as soon as this condition is met. `for` is then a timeout, and a run that reaches it
    /// fails. In a drill and with `--world wire`, every phase runs for its full duration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<PhaseGoal>,
    /// Faults that are injected.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// Planned changes.
    #[serde(default)]
    pub changes: Vec<ScenarioChange>,
    /// Declares that, by design, no client can write in this phase: etcd has no quorum, no load balancer
    /// runs, or no hostname resolves. The phase passes if and only if no write succeeds during an unbroken
    /// period of more than half of the phase. The remaining time allows for faults that start later, and
    /// for repairs.
    #[serde(default)]
    pub unavailable_by_design: bool,
    /// Skips time in which nothing changes, so that years take seconds. Quorate simulates 30 s of each day,
    /// and every event with the 15 minutes after it. Request percentages and reported times exclude skipped
    /// time. Certificates and the maintenance window follow the calendar. Only `--world model` supports
    /// this field.
    #[serde(default, skip_serializing_if = "is_false")]
    pub skip_quiet_time: bool,
}

/// A condition that ends a phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Goal")]
pub enum PhaseGoal {
    /// Clients are served, even if faults continue: at least two minutes have passed since the last fault
    /// or change, and no request has failed for 30 s.
    Served,
    /// Clients are served, and each workload with `data` has the pods that it needs, with writable volumes.
    Available,
    /// Clients are served, every workload has the pods that it needs, every database has a primary, and
    /// etcd has a leader.
    Working,
    /// All faults of the phase are over, the orchestrator finds nothing to do, and no request has failed
    /// for 30 s.
    Converged,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repair_timeout_is_another_name_for_patience() {
        let text = "{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [], \
                    expect: [], orchestrator: {repairTimeout: 7m}}";
        let read = quorate_manifest::document::read::<Scenario>(text.as_bytes(), &[]);
        let timeout = read.ok().map(|it| it.value.orchestrator.repair_timeout);
        assert_eq!(timeout, Some(Duration(Span::from_secs(420))));
    }
}
