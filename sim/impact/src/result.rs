//! The results, as JSON shows them.

use crate::dependency::{ChainStep, Dependency, Dependents};
use crate::domain::LossKind;
use crate::evaluator::{CauseKind, RecoveryPhases};
use serde::Serialize;
use std::collections::BTreeMap;

/// All that is found about a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Assessment {
    /// The worst verdict of the losses that the cluster has to survive.
    pub verdict: LossVerdict,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of pods that are bound to them.
    pub pods: usize,
    /// How soon workloads have to be back.
    pub rto_seconds: u64,
    /// The worst first.
    pub losses: Vec<LossResult>,
    /// The host names of Ingresses and HTTPRoutes, and the Services of type LoadBalancer.
    pub hosts: Vec<String>,
    /// What these and the workloads need to serve, except cluster DNS.
    pub dependencies: Vec<Dependency>,
    /// Budgets that allow no eviction.
    pub blocked_drains: Vec<BlockedDrain>,
    /// What the input lacks, and what is down already.
    pub cautions: Vec<String>,
    /// The cautions about patterns that match nothing.
    #[serde(skip)]
    pub unmatched: Vec<String>,
    /// What the input cannot say.
    pub assumptions: Vec<String>,
    /// What is not understood, with every reason for an unknown verdict that is not a hit.
    pub unknowns: Vec<NotUnderstood>,
    /// What a baseline calls the workloads whose names change, or that are members of a group.
    #[serde(skip)]
    pub stable_subjects: BTreeMap<String, String>,
    /// The nodes, in the order of their names.
    #[serde(skip)]
    pub layout: Vec<NodePlace>,
}

/// Something in the input, or missing from it, that cannot be evaluated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NotUnderstood {
    /// A key that stays the same from one dump to the next.
    pub subject: String,
    /// One sentence without a period.
    pub why: String,
    /// Where it stands in the input, or 0.
    pub line: usize,
    /// It makes the verdict unknown at best.
    pub changes_verdict: bool,
}

/// Where a node is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodePlace {
    /// Its name.
    pub name: String,
    /// Its zone.
    pub zone: Option<String>,
    /// Its pool.
    pub pool: Option<String>,
    /// It is Ready.
    pub is_ready: bool,
    /// The number of its pods.
    pub pods: usize,
    /// The workload of each of them.
    pub workloads: Vec<String>,
}

/// Whether a cluster survives a loss. The worst is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LossVerdict {
    /// Everything has the pods that it needs in time.
    Holds,
    /// It depends on something that is not known.
    NotJudged,
    /// Something stays down for too long.
    DoesNotHold,
}

/// One loss, with the worst of its seeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LossResult {
    /// For `--failure`: `zone-eu-west-1a`.
    pub name: String,
    /// For people: `zone eu-west-1a lost`.
    pub title: String,
    /// The failure domain in that title: `zone eu-west-1a`.
    #[serde(skip)]
    pub(crate) domain: String,
    /// What is lost.
    pub kind: LossKind,
    /// The cluster has to survive it.
    pub required: bool,
    /// That of its worst hit.
    pub verdict: LossVerdict,
    /// The seed of this result.
    pub seed: u64,
    /// What has too few pods for some time, the worst first.
    pub hits: Vec<Hit>,
    /// The entry points that these take down.
    pub hosts: Vec<HostOutage>,
    /// The workloads that these take down.
    pub dependents: Vec<Dependents>,
    /// Replacements that no node takes.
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
    /// Whether it is back in time.
    pub verdict: LossVerdict,
    /// The chain has an inferred dependency, so the outage does not fail the check.
    pub is_inferred: bool,
    /// Some of its requests keep succeeding.
    pub is_partial: bool,
    /// When it is back at the latest; none if it does not come back, or if no time is known.
    pub back_after_seconds: Option<u64>,
    /// The chain in one clause.
    pub because: String,
    /// What it needs, down to what has lost its pods.
    pub chain: Vec<ChainStep>,
    /// What happens to the end of the chain.
    pub cause: String,
}

/// Something that is down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Hit {
    /// What it is: `Deployment shop/web`.
    pub subject: String,
    /// Where it stands in the input.
    pub line: usize,
    /// Whether it is back in time.
    pub verdict: LossVerdict,
    /// When it is back at the latest; none if it does not come back, or if no time is known.
    pub back_after_seconds: Option<u64>,
    /// Why, in one sentence.
    pub cause: String,
    /// The kind of cause.
    pub cause_kind: CauseKind,
    /// Its ready pods before the loss; 0 for the control plane and for a blocked drain.
    pub pods: usize,
    /// Those that keep running.
    pub pods_left: usize,
    /// Those together with the replacements that become ready.
    pub pods_at_end: usize,
    /// It is down, or unknown, even if nothing is lost.
    pub without_failure: bool,
    /// The result if the lost Nodes are treated in the other way, where that differs.
    pub otherwise: Option<OtherResult>,
    /// The parts of its recovery time, if one replacement pod decides it.
    pub phases: Option<RecoveryPhases>,
    /// What it needs, if it is down only because of that.
    pub origin: Option<String>,
    /// What happens to it, without the reason: `loses its only pod`.
    #[serde(skip)]
    pub(crate) what: String,
    /// It keeps enough pods, and fails only the requests that reach lost ones until Kubernetes has marked those.
    #[serde(skip)]
    pub(crate) is_partial: bool,
    /// It counts only through what depends on it.
    #[serde(skip)]
    pub(crate) is_hidden: bool,
}

/// What becomes of the Node objects of lost nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LostNodes {
    /// The machines are gone, and the cloud controller deletes their Nodes.
    Deleted,
    /// The machines hang or are cut off, and their Nodes remain.
    Kept,
}

impl LostNodes {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Deleted, Self::Kept];

    /// Its name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Deleted => "deleted",
            Self::Kept => "kept",
        }
    }
}

/// The result of a hit in the case that does not decide the verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct OtherResult {
    /// The case.
    pub lost_nodes: LostNodes,
    /// Whether it is back in time then.
    pub verdict: LossVerdict,
    /// When it is back then.
    pub back_after_seconds: Option<u64>,
}

/// Pods of one workload without a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WaitingPods {
    /// The workload.
    pub workload: String,
    /// Their number.
    pub pods: usize,
    /// The number of all pods of the workload that had a node.
    pub of: usize,
    /// What the scheduler says.
    pub why: String,
}

/// A budget under which a drain never ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BlockedDrain {
    /// The budget.
    pub budget: String,
    /// Where it stands in the input.
    pub line: usize,
    /// The nodes that cannot be drained.
    pub nodes: Vec<String>,
    /// Why.
    pub why: String,
}

impl NotUnderstood {
    /// Something about the whole input that makes the verdict unknown.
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
    /// Why it does not hold, or is not judged.
    #[must_use]
    pub fn cause(&self) -> Option<&Hit> {
        self.hits
            .first()
            .filter(|hit| hit.verdict != LossVerdict::Holds)
    }

    /// The entry points and the workloads that are down because of a subject.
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

    /// Orders results by how bad they are.
    pub(crate) fn harm(&self) -> (LossVerdict, Option<u64>, usize, usize) {
        let longest = self.hits.first().map(Hit::seconds);
        let waiting = self.waiting.iter().map(|it| it.pods).sum();
        (self.verdict, longest, self.hits.len(), waiting)
    }
}

impl Hit {
    /// Something without pods of its own that does not recover.
    pub(crate) fn lasting(subject: String, line: usize, kind: CauseKind, cause: String) -> Self {
        Self {
            subject,
            line,
            verdict: match kind {
                CauseKind::Unknown => LossVerdict::NotJudged,
                _ => LossVerdict::DoesNotHold,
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

    pub(crate) fn seconds(&self) -> u64 {
        self.back_after_seconds.unwrap_or(u64::MAX)
    }
}
