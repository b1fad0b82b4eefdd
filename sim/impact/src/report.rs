//! The report for users: an assessment by workload, with fixes and a baseline. Every output is rendered from it.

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
pub use hosts::HostReport;
pub use impact::{Impact, WorkloadReport};
pub use junit::junit;
pub use metrics::metrics;
pub use opening::opening;
pub use page::{PageUse, page};
pub use summary::summary;

use crate::baseline::{Comparison, GateFinding, NOT_UNDERSTOOD, Recovery};
use crate::fixes::Fix;
use crate::result::{Assessment, Hit, LossResult, LossVerdict, NotUnderstood};
use impact::{Urgency, by_workload};

/// Everything that is reported about a cluster.
pub struct ImpactReport<'a> {
    /// The results by failure.
    pub assessment: &'a Assessment,
    /// The name of the dump or of the cluster.
    pub source: &'a str,
    /// All entry points (host names and LoadBalancer Services), the worst first.
    pub hosts: Vec<HostReport<'a>>,
    /// The workloads that a failure affects, the worst first.
    pub workloads: Vec<WorkloadReport<'a>>,
    /// The rules that decide what fails the check.
    pub check: Check,
    /// A sentence about the cost of the cluster, which the summary includes.
    pub cost: Option<String>,
}

/// The rules that decide whether a result fails the check.
#[derive(Debug, Default)]
pub struct Check {
    /// Whether any input that is not understood fails the check.
    pub fail_on_unknown: bool,
    /// The comparison with the baseline. Accepted findings do not fail the check.
    pub baseline: Comparison,
}

impl Check {
    /// Returns the findings that fail the check unless a baseline accepts them.
    #[must_use]
    pub fn findings(&self, assessment: &Assessment) -> Vec<GateFinding> {
        let losses = assessment.losses.iter();
        let hits = losses.flat_map(|loss| {
            loss.hits
                .iter()
                .filter_map(move |hit| hit_finding(loss, hit))
        });
        let unknowns = assessment.unknowns.iter().filter(|it| self.is_finding(it));
        hits.chain(unknowns.map(unknown_finding)).collect()
    }

    fn is_finding(&self, unknown: &NotUnderstood) -> bool {
        self.fail_on_unknown || unknown.changes_verdict
    }

    /// Whether this input, which is not understood, fails the check.
    #[must_use]
    pub fn fails_on(&self, unknown: &NotUnderstood) -> bool {
        self.is_finding(unknown) && self.accepts_unknown(unknown).is_none()
    }

    /// Returns the reason for which the baseline accepts input that is not understood, if it does.
    #[must_use]
    pub fn accepts_unknown(&self, unknown: &NotUnderstood) -> Option<&str> {
        self.baseline.reason(&unknown_finding(unknown))
    }

    fn accepts_hit(&self, loss: &LossResult, hit: &Hit) -> Option<&str> {
        self.baseline.reason(&hit_finding(loss, hit)?)
    }
}

fn hit_finding(loss: &LossResult, hit: &Hit) -> Option<GateFinding> {
    let recovery = match hit.verdict {
        LossVerdict::Survives => return None,
        LossVerdict::Unknown => Recovery::Unknown,
        LossVerdict::DoesNotSurvive => hit
            .back_after_seconds
            .map_or(Recovery::Never, Recovery::Seconds),
    };
    // Accepting an outage after a failure must not also accept an outage that occurs without a failure.
    let failure = if hit.without_failure {
        "none"
    } else {
        loss.kind.word()
    };
    loss.required.then(|| GateFinding {
        subject: hit.subject.clone(),
        failure: failure.to_owned(),
        recovery,
    })
}

fn unknown_finding(unknown: &NotUnderstood) -> GateFinding {
    GateFinding {
        subject: unknown.subject.clone(),
        failure: NOT_UNDERSTOOD.to_owned(),
        recovery: Recovery::Unknown,
    }
}

impl<'a> ImpactReport<'a> {
    /// Creates a report without fixes and without a baseline.
    #[must_use]
    pub fn new(assessment: &'a Assessment, source: &'a str) -> Self {
        Self::checked(assessment, source, &[], Check::default())
    }

    /// Creates a report with fixes and a check.
    #[must_use]
    pub fn checked(
        assessment: &'a Assessment,
        source: &'a str,
        fixes: &'a [Fix],
        check: Check,
    ) -> Self {
        Self {
            assessment,
            source,
            hosts: hosts::by_host(assessment),
            workloads: by_workload(assessment, fixes, &check),
            check,
            cost: None,
        }
    }

    /// Returns the verdict of the check, ignoring the findings that the baseline accepts.
    #[must_use]
    pub fn verdict(&self) -> LossVerdict {
        let mut unknowns = self.assessment.unknowns.iter();
        let unknown = unknowns
            .any(|it| self.check.fails_on(it))
            .then_some(LossVerdict::Unknown);
        let overall = (!self.check.baseline.is_used()).then_some(self.assessment.verdict);
        let workloads = self.failing().map(|it| it.worst().verdict);
        workloads
            .chain(unknown)
            .chain(overall)
            .max()
            .unwrap_or(LossVerdict::Survives)
    }

    /// Returns the sentence about the worst host outage, with which the headline begins, if the check fails and no
    /// baseline is used.
    fn leading_outage(&self) -> Option<String> {
        let worst = self.hosts.first().filter(|it| it.is_at_risk())?;
        let is_failing = !self.check.baseline.is_used() && worst.outage?.verdict == self.verdict();
        worst.sentence().filter(|_| is_failing)
    }

    /// Returns the workloads that recover in time but still have a patch, because their outage takes others down.
    fn fragile_with_fix(&self) -> impl Iterator<Item = &WorkloadReport<'a>> {
        let workloads = self
            .workloads
            .iter()
            .filter(|_| !self.check.baseline.is_used());
        workloads.filter(|it| it.worst().urgency() == Urgency::Fragile && it.fix.is_some())
    }

    /// The workloads that fail the check.
    fn failing(&self) -> impl Iterator<Item = &WorkloadReport<'a>> {
        self.workloads.iter().filter(|it| it.worst().fails_check())
    }

    /// Counts the workloads whose worst impact has this urgency.
    fn count(&self, urgency: Urgency) -> usize {
        self.workloads
            .iter()
            .filter(|it| it.worst().urgency() == urgency)
            .count()
    }
}
