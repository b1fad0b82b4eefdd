//! What explains the verdict of a run.

use quorate_manifest::manifest::UnknownInput;
use quorate_world::obstacle::ObstacleKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What is known of a run beside its measures. Only the simulated world fills it in.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RunDiagnosis {
    /// Why an expectation was missed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<RunCause>,
    /// The failure table counts something as down that the orchestrator brought back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_orchestrator: bool,
    /// Where the failure table says something else. One of the two is wrong: a bug of ours.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<String>,
    /// A sentence for each workload that no verdict is about.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_judged: Vec<String>,
    /// These workloads, and all other input that Quorate does not understand.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<UnknownInput>,
    /// What the verdict relies on, although the input does not show it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assumptions: Vec<String>,
    /// All workloads whose outages miss a required expectation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub affected: Vec<AffectedWorkload>,
    /// If a drain was stuck in a failed run: all PodDisruptionBudgets that block drains.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocking_budgets: Vec<String>,
    /// For a failure of a standard suite: what [`crate::suite::left_out`] says of that suite.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// With `worstNodes`: the nodes whose loss matters and was not simulated.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub untested_nodes: Vec<String>,
    /// The workloads that the first loss would keep down for too long if their pods were on other nodes, as they may
    /// be with another seed.
    #[serde(skip)]
    pub at_risk: BTreeSet<String>,
    /// What the table is compared with; none if the first phase began with no loss.
    #[serde(skip)]
    pub aftermath: Option<Box<LossAftermath>>,
}

/// A workload that was down for too long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AffectedWorkload {
    /// Its name.
    pub name: String,
    /// Its longest outage.
    pub down_ms: u64,
    /// Its outages ended within the phases that were measured.
    pub recovers: bool,
}

/// Why a run missed an expectation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunCause {
    /// One sentence.
    pub text: String,
    /// The part of the manifest that allows it, such as `spec.workloads[3].replicas`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
}

/// The first loss of a run, and the cluster at the end of that phase.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LossAftermath {
    /// The lost machines: `pool/number`.
    pub machines: BTreeSet<String>,
    /// The providers whose names were lost.
    pub names: BTreeSet<String>,
    /// The roles of load balancers that had clients.
    pub entries: BTreeSet<String>,
    /// What was down in the end.
    pub down: BTreeSet<ObstacleKind>,
    /// That part of it which would have stayed so.
    pub lasting: BTreeSet<ObstacleKind>,
    /// A machine was created, or a lost one started.
    pub is_repaired: bool,
}
