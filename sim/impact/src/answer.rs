//! The answer that users get: an assessment by workload, with its fixes and its baseline. Every output is made of it.

mod comment;
mod hosts;
mod impact;
mod junit;
mod metrics;
mod opening;
mod page;
mod picture;
mod summary;
mod tables;
mod words;

pub use comment::comment;
pub use hosts::HostAnswer;
pub use impact::{Impact, WorkloadAnswer};
pub use junit::junit;
pub use metrics::metrics;
pub use opening::opening;
pub use page::{PageUse, page};
pub use summary::summary;

use crate::baseline::{Comparison, GateFinding, Harm, NOT_UNDERSTOOD};
use crate::fixes::Fix;
use crate::result::{Assessment, Hit, LossResult, LossVerdict, NotUnderstood};
use impact::{Urgency, by_workload};

/// All that is reported about a cluster.
pub struct Answer<'a> {
    /// The results by failure.
    pub found: &'a Assessment,
    /// The name of the dump or of the cluster.
    pub source: &'a str,
    /// All entry points, the worst first.
    pub hosts: Vec<HostAnswer<'a>>,
    /// The workloads that a failure affects, the worst first.
    pub workloads: Vec<WorkloadAnswer<'a>>,
    /// What fails the check.
    pub check: Check,
    /// A sentence about the cost of the cluster, which the summary includes.
    pub cost: Option<String>,
}

/// What decides whether a result fails the check.
#[derive(Debug, Default)]
pub struct Check {
    /// Anything that is not understood fails it.
    pub fail_on_unknown: bool,
    /// What this accepts does not fail it.
    pub baseline: Comparison,
}

impl Check {
    /// What fails the check unless a baseline accepts it.
    #[must_use]
    pub fn findings(&self, found: &Assessment) -> Vec<GateFinding> {
        let losses = found.losses.iter();
        let hits = losses.flat_map(|loss| {
            loss.hits
                .iter()
                .filter_map(move |hit| hit_finding(loss, hit))
        });
        let unknowns = found.unknowns.iter().filter(|it| self.counts(it));
        hits.chain(unknowns.map(unknown_finding)).collect()
    }

    fn counts(&self, unknown: &NotUnderstood) -> bool {
        self.fail_on_unknown || unknown.changes_verdict
    }

    /// Whether something that is not understood fails the check.
    #[must_use]
    pub fn fails_on(&self, unknown: &NotUnderstood) -> bool {
        self.counts(unknown) && self.accepts_unknown(unknown).is_none()
    }

    /// The reason with which the baseline accepts something that is not understood.
    #[must_use]
    pub fn accepts_unknown(&self, unknown: &NotUnderstood) -> Option<&str> {
        self.baseline.reason(&unknown_finding(unknown))
    }

    fn accepts_hit(&self, loss: &LossResult, hit: &Hit) -> Option<&str> {
        self.baseline.reason(&hit_finding(loss, hit)?)
    }
}

fn hit_finding(loss: &LossResult, hit: &Hit) -> Option<GateFinding> {
    let harm = match hit.verdict {
        LossVerdict::Holds => return None,
        LossVerdict::NotJudged => Harm::Unknown,
        LossVerdict::DoesNotHold => hit.back_after_seconds.map_or(Harm::Never, Harm::Seconds),
    };
    // To accept an outage after a failure is not to accept one that needs no failure.
    let failure = if hit.without_failure {
        "none"
    } else {
        loss.kind.word()
    };
    loss.required.then(|| GateFinding {
        subject: hit.subject.clone(),
        failure: failure.to_owned(),
        harm,
    })
}

fn unknown_finding(unknown: &NotUnderstood) -> GateFinding {
    GateFinding {
        subject: unknown.subject.clone(),
        failure: NOT_UNDERSTOOD.to_owned(),
        harm: Harm::Unknown,
    }
}

impl<'a> Answer<'a> {
    /// The answer without fixes and without a baseline.
    #[must_use]
    pub fn new(found: &'a Assessment, source: &'a str) -> Self {
        Self::checked(found, source, &[], Check::default())
    }

    /// The answer with both.
    #[must_use]
    pub fn checked(found: &'a Assessment, source: &'a str, fixes: &'a [Fix], check: Check) -> Self {
        Self {
            found,
            source,
            hosts: hosts::by_host(found),
            workloads: by_workload(found, fixes, &check),
            check,
            cost: None,
        }
    }

    /// The verdict of the check, which leaves out what the baseline accepts.
    #[must_use]
    pub fn verdict(&self) -> LossVerdict {
        let mut unknowns = self.found.unknowns.iter();
        let unknown = unknowns
            .any(|it| self.check.fails_on(it))
            .then_some(LossVerdict::NotJudged);
        let whole = (!self.check.baseline.is_used()).then_some(self.found.verdict);
        let workloads = self.failing().map(|it| it.worst().verdict);
        workloads
            .chain(unknown)
            .chain(whole)
            .max()
            .unwrap_or(LossVerdict::Holds)
    }

    /// The outage of a host with which the answer begins, if the check fails without a baseline.
    fn leading_outage(&self) -> Option<String> {
        let worst = self.hosts.first().filter(|it| it.is_at_risk())?;
        let is_failing = !self.check.baseline.is_used() && worst.outage?.verdict == self.verdict();
        worst.sentence().filter(|_| is_failing)
    }

    /// The workloads that have a patch although they recover in time, because others are down with them.
    fn shared(&self) -> impl Iterator<Item = &WorkloadAnswer<'a>> {
        let workloads = self
            .workloads
            .iter()
            .filter(|_| !self.check.baseline.is_used());
        workloads.filter(|it| it.worst().urgency() == Urgency::Fragile && it.fix.is_some())
    }

    /// The workloads that fail the check.
    fn failing(&self) -> impl Iterator<Item = &WorkloadAnswer<'a>> {
        self.workloads.iter().filter(|it| it.worst().fails_check())
    }

    /// The number of workloads whose worst result is this one.
    fn count(&self, urgency: Urgency) -> usize {
        self.workloads
            .iter()
            .filter(|it| it.worst().urgency() == urgency)
            .count()
    }
}
