//! The explanation of a run's verdict, and its comparison with the failure table (the planning report's prediction).

use quorate_manifest::manifest::UnknownInput;
use quorate_world::obstacle::ObstacleKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Findings about a run in addition to its measurements. Only the simulated world fills them in.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RunDiagnosis {
    /// Why an expectation was missed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<RunCause>,
    /// The orchestrator restored something that the failure table counts as down.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_orchestrator: bool,
    /// Disagreements with the failure table. One of the two is wrong, which is a bug in Quorate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<String>,
    /// A sentence for each workload that the verdict does not cover.
    #[serde(rename = "not_judged", skip_serializing_if = "Vec::is_empty")]
    pub not_evaluated: Vec<String>,
    /// The workloads in `not_evaluated`, and all other input that Quorate does not understand.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<UnknownInput>,
    /// Assumptions that the verdict relies on, and that the input does not confirm.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assumptions: Vec<String>,
    /// All workloads whose outages miss a required expectation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub affected: Vec<AffectedWorkload>,
    /// If a drain was stuck in a failed run: all PodDisruptionBudgets that block drains.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocking_budgets: Vec<String>,
    /// For a failure of a standard suite: the operations that the suite does not simulate, from
    /// [`crate::suite::left_out`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// If the scenario sets `worstNodes`: the nodes whose loss matters and was not simulated.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub untested_nodes: Vec<String>,
    /// The workloads that the run's first loss of machines would keep down for too long if their pods were on other
    /// nodes, as they could be with another seed.
    #[serde(skip)]
    pub at_risk: BTreeSet<String>,
    /// The state to compare with the failure table, or `None` if the first phase did not start with a loss.
    #[serde(skip)]
    pub aftermath: Option<Box<LossAftermath>>,
}

/// A workload that was down for too long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AffectedWorkload {
    /// The workload's name.
    pub name: String,
    /// The workload's longest outage, in milliseconds.
    pub down_ms: u64,
    /// Whether its outages ended within the measured phases.
    pub recovers: bool,
}

/// Why a run missed an expectation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunCause {
    /// The cause, in one sentence.
    pub text: String,
    /// The manifest path of the setting that allows the failure, such as `spec.workloads[3].replicas`.
    #[serde(rename = "place", default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
}

/// The machines and DNS records that a run lost first, and the state of the cluster at the end of the first phase.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LossAftermath {
    /// The lost machines, as `pool/number`.
    pub machines: BTreeSet<String>,
    /// The providers whose DNS records were lost.
    pub dns_providers: BTreeSet<String>,
    /// The load balancer listeners that had clients.
    pub entries: BTreeSet<String>,
    /// Everything that was down at the end of the first phase.
    pub down: BTreeSet<ObstacleKind>,
    /// The subset of `down` that would have stayed down.
    pub persistent: BTreeSet<ObstacleKind>,
    /// A machine was created, or a lost machine was started again.
    pub is_repaired: bool,
}
