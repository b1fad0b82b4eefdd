//! The results, as JSON shows them.

use crate::domain::DomainKind;
use serde::Serialize;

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
    /// Budgets that allow no eviction.
    pub blocked_drains: Vec<BlockedDrain>,
    /// What the input lacks, and what is down already.
    pub cautions: Vec<String>,
    /// What the input cannot say.
    pub assumptions: Vec<String>,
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
    /// What is lost.
    pub kind: DomainKind,
    /// The cluster has to survive it.
    pub required: bool,
    /// That of its worst hit.
    pub verdict: LossVerdict,
    /// The seed of this result.
    pub seed: u64,
    /// What has too few pods for some time, the worst first.
    pub hits: Vec<Hit>,
    /// Replacements that no node takes.
    pub waiting: Vec<WaitingPods>,
    /// Claims whose volume no other node can reach.
    pub stranded_claims: Vec<String>,
    /// Webhooks and APIServices that lose all their pods.
    pub lost_webhooks: Vec<String>,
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
    /// When it is back at the latest; none if it does not come back, or if that is not known.
    pub back_after_seconds: Option<u64>,
    /// Why, in one sentence.
    pub cause: String,
}

/// Pods of one workload without a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WaitingPods {
    /// The workload.
    pub workload: String,
    /// Their number.
    pub pods: usize,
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

impl LossResult {
    /// Why it does not hold, or is not judged.
    #[must_use]
    pub fn cause(&self) -> Option<&Hit> {
        self.hits
            .first()
            .filter(|hit| hit.verdict != LossVerdict::Holds)
    }

    /// Orders results by how bad they are.
    pub(crate) fn harm(&self) -> (LossVerdict, Option<u64>, usize, usize) {
        let longest = self.hits.first().map(Hit::seconds);
        let waiting = self.waiting.iter().map(|it| it.pods).sum();
        (self.verdict, longest, self.hits.len(), waiting)
    }
}

impl Hit {
    pub(crate) fn seconds(&self) -> u64 {
        self.back_after_seconds.unwrap_or(u64::MAX)
    }
}
