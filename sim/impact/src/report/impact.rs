//! Regroups the results of all failures by workload.

use super::Check;
use crate::control_plane::is_control_plane;
use crate::dependency::Dependents;
use crate::domain::LossKind;
use crate::evaluator::RecoveryPhases;
use crate::fixes::Fix;
use crate::result::{
    Assessment, Hit, HostOutage, LossResult, LossVerdict, OtherResult, WaitingPods,
};
use serde::Serialize;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The impact of all failures on one workload.
#[derive(Serialize)]
pub struct WorkloadReport<'a> {
    /// The workload's kind and name, such as `Deployment shop/web`.
    pub subject: &'a str,
    /// The impacts, worst first. Never empty.
    pub impacts: Vec<Impact<'a>>,
    /// A fix, if the workload does not survive a failure that it is required to survive.
    pub fix: Option<&'a Fix>,
}

/// The failures of one kind in which a workload has the same verdict. The figures are those of the worst failure.
#[derive(Debug, Serialize)]
pub struct Impact<'a> {
    /// The kind of loss.
    pub kind: LossKind,
    /// Whether the workload recovers in time.
    pub verdict: LossVerdict,
    /// The workload's line in the input, or 0.
    #[serde(skip)]
    pub line: usize,
    /// Whether the cluster must survive these failures.
    pub(super) required: bool,
    /// The names of the failures, worst first.
    pub(super) failures: Vec<&'a str>,
    /// The title of the worst failure.
    #[serde(skip)]
    pub(super) title: &'a str,
    /// Whether the workload has this problem even if nothing fails.
    pub(super) without_failure: bool,
    pub(super) cause: Cow<'a, str>,
    pub(super) back_after_seconds: Option<u64>,
    /// The result under the opposite `--lost-nodes` value, if it differs.
    pub(super) otherwise: Option<OtherResult>,
    /// The number of the workload's pods before the failure.
    pub(super) pods: usize,
    /// The number of pods that keep running, or `None` if the workload stays available.
    pub(super) pods_left: Option<usize>,
    /// The number of pods that keep running, plus the replacements that become ready.
    pub(super) pods_at_end: usize,
    pub(super) phases: Option<RecoveryPhases>,
    /// The entry points that the workload's outage takes down. The workloads that it takes down are in `dependents`.
    #[serde(skip)]
    pub(super) hosts: Vec<&'a HostOutage>,
    pub(super) dependents: Option<&'a Dependents>,
    /// The baseline's reason, if it accepts this impact.
    pub(super) accepted: Option<String>,
}

/// How much attention an impact needs, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    NotRequired,
    Survives,
    /// The workload survives, but ends with fewer pods, takes others down until it recovers, or survives only under the
    /// assumption that was made about whether the cloud deletes lost Nodes.
    Fragile,
    /// The impact would fail the check, but the baseline accepts it.
    Accepted,
    Unknown,
    Fails,
}

impl<'a> WorkloadReport<'a> {
    pub(super) fn worst(&self) -> &Impact<'a> {
        &self.impacts[0]
    }
}

impl<'a> Impact<'a> {
    fn from_hit(loss: &'a LossResult, hit: &'a Hit, check: &Check) -> Self {
        let (hosts, dependents) = loss.taken_down_by(&hit.subject);
        Self {
            hosts,
            dependents,
            phases: hit.phases,
            kind: loss.kind,
            verdict: hit.verdict,
            line: hit.line,
            required: loss.required,
            failures: vec![&loss.name],
            title: if hit.without_failure {
                "without a failure"
            } else {
                &loss.title
            },
            without_failure: hit.without_failure,
            cause: Cow::Borrowed(&hit.cause),
            back_after_seconds: hit.back_after_seconds,
            otherwise: hit.otherwise,
            pods: hit.pods,
            pods_left: Some(hit.pods_left),
            pods_at_end: hit.pods_at_end,
            accepted: check.accepts_hit(loss, hit).map(str::to_owned),
        }
    }

    fn from_waiting(loss: &'a LossResult, waiting: &WaitingPods) -> Self {
        let WaitingPods {
            workload, of, why, ..
        } = waiting;
        let left = of - waiting.pods;
        Self {
            kind: loss.kind,
            verdict: LossVerdict::Survives,
            line: 0,
            required: loss.required,
            failures: vec![&loss.name],
            title: &loss.title,
            without_failure: false,
            cause: Cow::Owned(format!("{workload} keeps only {left} of {of} pods: {why}")),
            back_after_seconds: Some(0),
            otherwise: None,
            pods: *of,
            pods_left: None,
            pods_at_end: left,
            phases: None,
            hosts: Vec::new(),
            dependents: None,
            accepted: None,
        }
    }

    pub(super) fn urgency(&self) -> Urgency {
        let fails_otherwise = self
            .otherwise
            .is_some_and(|it| it.verdict != LossVerdict::Survives);
        match self.verdict {
            _ if !self.required => Urgency::NotRequired,
            _ if self.accepted.is_some() => Urgency::Accepted,
            LossVerdict::DoesNotSurvive => Urgency::Fails,
            LossVerdict::Unknown => Urgency::Unknown,
            LossVerdict::Survives
                if self.pods_at_end < self.pods
                    || fails_otherwise
                    || self.blast_radius() > (0, 0) =>
            {
                Urgency::Fragile
            }
            LossVerdict::Survives => Urgency::Survives,
        }
    }

    /// Whether this impact makes the check fail.
    #[must_use]
    pub fn fails_check(&self) -> bool {
        self.urgency() >= Urgency::Unknown
    }

    /// Returns how many entry points and how many workloads the outage takes down.
    pub(super) fn blast_radius(&self) -> (usize, usize) {
        (self.hosts.len(), self.dependents.map_or(0, |it| it.count))
    }

    /// Of two equal outages, the one that a smaller failure causes is worse, because it is more likely.
    fn severity(&self) -> impl Ord + use<> {
        let seconds = self.back_after_seconds.unwrap_or(u64::MAX);
        let other_verdict = self.otherwise.map_or(self.verdict, |it| it.verdict);
        let missing_percent = self.pods.saturating_sub(self.pods_at_end) * 100 / self.pods.max(1);
        (
            self.urgency(),
            self.verdict,
            self.without_failure,
            seconds,
            other_verdict,
            Reverse(self.kind),
            missing_percent,
        )
    }
}

/// Returns the reports of the workloads that any failure affects, worst first.
pub(super) fn by_workload<'a>(
    assessment: &'a Assessment,
    fixes: &'a [Fix],
    check: &Check,
) -> Vec<WorkloadReport<'a>> {
    let mut by_subject = BTreeMap::<&str, Vec<Impact<'a>>>::new();
    for loss in &assessment.losses {
        let mut down = BTreeSet::new();
        for hit in &loss.hits {
            down.insert(&hit.subject);
            by_subject
                .entry(&hit.subject)
                .or_default()
                .push(Impact::from_hit(loss, hit, check));
        }
        // A workload that loses all its pods without a recorded outage is either ignored or meant to disappear.
        for waiting in loss
            .waiting
            .iter()
            .filter(|it| it.pods < it.of && !down.contains(&it.workload))
        {
            by_subject
                .entry(&waiting.workload)
                .or_default()
                .push(Impact::from_waiting(loss, waiting));
        }
    }
    let fixes: BTreeMap<&str, &Fix> = fixes.iter().map(|it| (&*it.subject, it)).collect();
    let workloads = by_subject
        .into_iter()
        .map(|(subject, impacts)| WorkloadReport {
            subject,
            impacts: merged(impacts),
            fix: fixes.get(subject).copied(),
        });
    let mut workloads: Vec<_> = workloads.collect();
    // Without a control plane no pod is replaced, so the control plane comes first.
    workloads.sort_by_key(|it| {
        Reverse((
            it.worst().urgency(),
            is_control_plane(it.subject),
            it.worst().blast_radius(),
            it.worst().severity(),
        ))
    });
    workloads
}

/// Merges the impacts that have the same kind, verdict and urgency into the worst of them.
fn merged(mut impacts: Vec<Impact<'_>>) -> Vec<Impact<'_>> {
    impacts.sort_by_key(|it| Reverse(it.severity()));
    let key = |it: &Impact<'_>| (it.kind, it.verdict, it.urgency());
    let mut groups: Vec<Impact<'_>> = Vec::new();
    for impact in impacts {
        match groups.iter_mut().find(|it| key(it) == key(&impact)) {
            Some(worst) if worst.failures.contains(&impact.failures[0]) => {}
            Some(worst) => worst.failures.extend(impact.failures),
            None => groups.push(impact),
        }
    }
    groups
}
