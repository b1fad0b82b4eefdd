//! The results of an assessment, as they appear in JSON. A *loss* is the failure of a set of nodes. A *subject* is what
//! must stay up, such as a workload or the control plane, and a *hit* is the outage of one subject.

use crate::dependency::{ChainStep, Dependency, Dependents};
use crate::domain::LossKind;
use crate::evaluator::{CauseKind, RecoveryPhases};
use serde::Serialize;
use std::collections::BTreeMap;

/// All results for one cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Assessment {
    /// The worst verdict of the losses that the cluster has to survive.
    pub verdict: LossVerdict,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of pods that are bound to these nodes.
    pub pods: usize,
    /// The recovery time objective.
    pub rto_seconds: u64,
    /// The result of each loss, worst first.
    pub losses: Vec<LossResult>,
    /// The host names of Ingresses and HTTPRoutes, and the Services of type LoadBalancer.
    pub hosts: Vec<String>,
    /// The dependencies of the hosts and the workloads, except cluster DNS.
    pub dependencies: Vec<Dependency>,
    /// Budgets that allow no eviction.
    pub blocked_drains: Vec<BlockedDrain>,
    /// Warnings about what is missing from the input, and about what is already down.
    pub cautions: Vec<String>,
    /// The cautions about the user's patterns that match nothing.
    #[serde(skip)]
    pub unmatched: Vec<String>,
    /// The assumptions about what the input cannot show.
    pub assumptions: Vec<String>,
    /// The input that is not understood, including every reason for an unknown verdict that no hit reports.
    pub unknowns: Vec<NotUnderstood>,
    /// For each workload whose name changes or that is in a group, the stable name under which a baseline lists it.
    #[serde(skip)]
    pub stable_subjects: BTreeMap<String, String>,
    /// The nodes, sorted by name.
    #[serde(skip)]
    pub layout: Vec<NodeLayout>,
}

/// Something in the input, or missing from it, that cannot be evaluated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NotUnderstood {
    /// A key for this entry that stays the same from one dump to the next.
    pub subject: String,
    /// The reason, as one sentence without a period.
    pub why: String,
    /// The line in the input, or 0.
    pub line: usize,
    /// Whether this turns a verdict of `Survives` into `Unknown`.
    pub changes_verdict: bool,
}

/// The location of a node, and its pods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeLayout {
    /// The node's name.
    pub name: String,
    /// The node's zone.
    pub zone: Option<String>,
    /// The node's pool.
    pub pool: Option<String>,
    /// Whether the node is Ready.
    pub is_ready: bool,
    /// The number of pods on the node.
    pub pods: usize,
    /// The workload of each of these pods.
    pub workloads: Vec<String>,
}

/// Whether a cluster survives a loss, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LossVerdict {
    /// Every subject has the pods that it needs in time.
    #[serde(rename = "holds")]
    Survives,
    /// The verdict depends on something that is not known.
    #[serde(rename = "not-judged")]
    Unknown,
    /// Something stays down for too long.
    #[serde(rename = "does-not-hold")]
    DoesNotSurvive,
}

/// The result of one loss, for the seed with the worst outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LossResult {
    /// The name for `--failure`, such as `zone-eu-west-1a`.
    pub name: String,
    /// The title for people, such as `zone eu-west-1a lost`.
    pub title: String,
    /// The failure domain in that title: `zone eu-west-1a`.
    #[serde(skip)]
    pub(crate) domain: String,
    /// The kind of loss.
    pub kind: LossKind,
    /// Whether the cluster must survive this loss.
    pub required: bool,
    /// The verdict of the worst hit.
    pub verdict: LossVerdict,
    /// The seed of this result.
    pub seed: u64,
    /// The subjects that have too few pods for some time, worst first.
    pub hits: Vec<Hit>,
    /// The entry points that the hits take down.
    pub hosts: Vec<HostOutage>,
    /// The workloads that the hits take down.
    pub dependents: Vec<Dependents>,
    /// The replacement pods that fit on no node.
    pub waiting: Vec<WaitingPods>,
    /// Claims whose volume no other node can reach.
    pub stranded_claims: Vec<String>,
    /// Webhooks and APIServices that lose all their pods.
    pub lost_webhooks: Vec<String>,
    /// The number of nodes that autoscalers or the cloud add.
    pub added_nodes: usize,
    /// The lost nodes, as indices into the layout.
    #[serde(skip)]
    pub nodes: Vec<usize>,
}

/// An entry point that a loss takes down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HostOutage {
    /// `shop.example.com`, or `LoadBalancer shop/web`.
    pub host: String,
    /// Whether the host recovers in time.
    pub verdict: LossVerdict,
    /// Whether the chain has an inferred dependency, so that the outage does not fail the check.
    pub is_inferred: bool,
    /// Whether some requests to the host keep succeeding.
    pub is_partial: bool,
    /// The latest recovery time, or `None` if the host does not recover or no time is known.
    pub back_after_seconds: Option<u64>,
    /// The dependency chain, described in one clause.
    pub because: String,
    /// The host's dependencies, down to the subject that has lost its pods.
    pub chain: Vec<ChainStep>,
    /// What happens to the last subject of the chain.
    pub cause: String,
}

/// The outage of one subject during a loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Hit {
    /// The kind and name, such as `Deployment shop/web`.
    pub subject: String,
    /// The subject's line in the input.
    pub line: usize,
    /// Whether the subject recovers in time.
    pub verdict: LossVerdict,
    /// The latest recovery time, or `None` if the subject does not recover or no time is known.
    pub back_after_seconds: Option<u64>,
    /// The cause, in one sentence.
    pub cause: String,
    /// The kind of cause.
    pub cause_kind: CauseKind,
    /// The number of ready pods before the loss; 0 for the control plane and for a blocked drain.
    pub pods: usize,
    /// The number of pods that keep running.
    pub pods_left: usize,
    /// `pods_left` plus the replacements that become ready.
    pub pods_at_end: usize,
    /// Whether the subject is down, or its state unknown, even if nothing is lost.
    pub without_failure: bool,
    /// The result under the other [`LostNodes`] case, if it differs.
    pub otherwise: Option<OtherResult>,
    /// The parts of the recovery time, if one replacement pod decides it.
    pub phases: Option<RecoveryPhases>,
    /// The dependency that is down, if the subject is down only because of it.
    pub origin: Option<String>,
    /// What happens to the subject, without the reason: `loses its only pod`.
    #[serde(skip)]
    pub(crate) what: String,
    /// Whether the subject keeps enough pods, and only requests to lost pods fail until those are marked not ready.
    #[serde(skip)]
    pub(crate) is_partial: bool,
    /// Whether the outage is reported only through the subject's dependents.
    #[serde(skip)]
    pub(crate) is_hidden: bool,
}

/// What happens to the Node objects of lost nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LostNodes {
    /// The machines are gone, and the cloud controller deletes their Nodes.
    Deleted,
    /// The machines hang or are cut off, and their Nodes remain.
    Kept,
}

impl LostNodes {
    /// Both cases.
    pub const ALL: [Self; 2] = [Self::Deleted, Self::Kept];

    /// Returns the name of the case.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Deleted => "deleted",
            Self::Kept => "kept",
        }
    }
}

/// The result of a hit in the [`LostNodes`] case that does not decide the verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct OtherResult {
    /// What happens to the lost Node objects in this case.
    pub lost_nodes: LostNodes,
    /// Whether the subject recovers in time in this case.
    pub verdict: LossVerdict,
    /// The recovery time in this case.
    pub back_after_seconds: Option<u64>,
}

/// The pending pods of one workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WaitingPods {
    /// The workload.
    pub workload: String,
    /// The number of pending pods.
    pub pods: usize,
    /// The total number of the workload's pods that had a node.
    pub of: usize,
    /// The scheduler's reason.
    pub why: String,
}

/// A PodDisruptionBudget under which a drain never finishes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BlockedDrain {
    /// The budget.
    pub budget: String,
    /// The budget's line in the input.
    pub line: usize,
    /// The nodes that cannot be drained.
    pub nodes: Vec<String>,
    /// Why the budget refuses evictions.
    pub why: String,
}

impl NotUnderstood {
    /// Creates an entry about the whole input that makes the verdict unknown.
    pub(crate) fn decisive(subject: String, why: String) -> Self {
        Self {
            subject,
            why,
            line: 0,
            changes_verdict: true,
        }
    }
}

impl LossResult {
    /// Returns the worst hit, unless the loss is survived.
    #[must_use]
    pub fn cause(&self) -> Option<&Hit> {
        self.hits
            .first()
            .filter(|hit| hit.verdict != LossVerdict::Survives)
    }

    /// Returns the entry points and the workloads that are down because of a subject.
    pub(crate) fn taken_down_by(&self, subject: &str) -> (Vec<&HostOutage>, Option<&Dependents>) {
        let hosts = self
            .hosts
            .iter()
            .filter(|it| it.chain.last().is_some_and(|it| it.subject == subject));
        (
            hosts.collect(),
            self.dependents.iter().find(|it| it.cause == subject),
        )
    }

    /// A sort key that is greater for worse results.
    pub(crate) fn severity(&self) -> (LossVerdict, Option<u64>, usize, usize) {
        let longest = self.hits.first().map(Hit::seconds);
        let waiting = self.waiting.iter().map(|it| it.pods).sum();
        (self.verdict, longest, self.hits.len(), waiting)
    }
}

impl Hit {
    /// Creates a hit for a subject that has no pods of its own and does not recover.
    pub(crate) fn persistent(subject: String, line: usize, kind: CauseKind, cause: String) -> Self {
        Self {
            subject,
            line,
            verdict: match kind {
                CauseKind::Unknown => LossVerdict::Unknown,
                _ => LossVerdict::DoesNotSurvive,
            },
            back_after_seconds: None,
            cause,
            cause_kind: kind,
            pods: 0,
            pods_left: 0,
            pods_at_end: 0,
            without_failure: false,
            otherwise: None,
            phases: None,
            origin: None,
            what: String::new(),
            is_partial: false,
            is_hidden: false,
        }
    }

    /// Returns the recovery time as a sort key: `u64::MAX` if the subject does not recover or no time is known.
    pub(crate) fn seconds(&self) -> u64 {
        self.back_after_seconds.unwrap_or(u64::MAX)
    }
}
