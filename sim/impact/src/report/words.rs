//! The sentences that several outputs share.

use super::impact::Urgency;
use super::{Impact, ImpactReport, WorkloadReport};
use crate::control_plane::CONTROL_PLANE;
use crate::evaluator::RecoveryPhases;
use crate::notes::short_list;
use crate::result::{Assessment, LossResult, LossVerdict, OtherResult};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Span;
use quorate_pages::Tone;

pub(super) fn tone(verdict: LossVerdict) -> Tone {
    match verdict {
        LossVerdict::Survives => Tone::Good,
        LossVerdict::Unknown => Tone::Unknown,
        LossVerdict::DoesNotSurvive => Tone::Bad,
    }
}

/// Returns the first line of every output, which is consistent with the exit code.
pub(super) fn headline(report: &ImpactReport<'_>) -> String {
    match report.leading_outage() {
        Some(outage) => format!("{outage} {}", check_sentence(report)),
        None => check_sentence(report),
    }
}

fn check_sentence(report: &ImpactReport<'_>) -> String {
    if report.check.baseline.is_used() {
        report.check.baseline.headline()
    } else if report.verdict() == report.assessment.verdict {
        verdict_sentence(report.assessment)
    } else {
        let parts = count_text(report.assessment.unknowns.len(), "part");
        format!("The check fails because Quorate does not understand {parts} of the input.")
    }
}

/// Returns the verdict for the whole cluster as a sentence.
fn verdict_sentence(assessment: &Assessment) -> String {
    let required = || assessment.losses.iter().filter(|it| it.required);
    let count = required()
        .filter(|it| it.verdict == assessment.verdict)
        .count();
    let total = count_text(required().count(), "required failure");
    match (assessment.verdict, count) {
        (LossVerdict::Survives, 0) => {
            "The cluster is not required to survive the selected failures.".to_owned()
        }
        (LossVerdict::Survives, 1) => "The cluster survives the required failure.".to_owned(),
        (LossVerdict::Survives, _) => format!("The cluster survives all {total}."),
        (LossVerdict::Unknown, 0) => {
            "The verdict is unknown: some required failures could not be evaluated.".to_owned()
        }
        (LossVerdict::Unknown, _) => format!("The verdict is unknown for {count} of {total}."),
        (LossVerdict::DoesNotSurvive, _) => {
            format!("The cluster does not survive {count} of {total}.")
        }
    }
}

pub(super) fn verdict_counts_text(assessment: &Assessment) -> String {
    if assessment.losses.is_empty() {
        return "No failure could be evaluated.".to_owned();
    }
    let count = |matches: fn(&LossResult) -> bool| {
        assessment.losses.iter().filter(|it| matches(it)).count()
    };
    let counts = [
        ("survived", count(|it| it.verdict == LossVerdict::Survives)),
        (
            "not survived",
            count(|it| it.required && it.verdict == LossVerdict::DoesNotSurvive),
        ),
        ("unknown", count(|it| it.verdict == LossVerdict::Unknown)),
        (
            "not survived but not required",
            count(|it| !it.required && it.verdict == LossVerdict::DoesNotSurvive),
        ),
    ];
    let parts = counts
        .iter()
        .filter(|it| it.1 > 0)
        .map(|(what, count)| format!("{count} {what}"));
    let (total, parts) = (
        count_text(assessment.losses.len(), "failure"),
        parts.collect::<Vec<_>>(),
    );
    format!("{total}: {}.", parts.join(", "))
}

pub(super) fn size_text(assessment: &Assessment) -> String {
    let (nodes, pods) = (
        count_text(assessment.nodes, "node"),
        count_text(assessment.pods, "pod"),
    );
    format!(
        "{nodes}, {pods}; workloads must recover within {}",
        Span::from_secs(assessment.rto_seconds)
    )
}

/// Strips the kind from an object's title: `Deployment shop/web` becomes `shop/web`.
pub(super) fn without_kind(subject: &str) -> &str {
    let name = subject.split_once(' ').map(|it| it.1);
    name.filter(|it| it.contains('/')).unwrap_or(subject)
}

/// Formats a recovery time, such as `6m25s`, `never` or `unknown`.
pub(super) fn recovery(seconds: Option<u64>, verdict: LossVerdict) -> String {
    match (seconds.map(Span::from_secs), verdict) {
        (Some(time), LossVerdict::Unknown) => format!("probably {time}"),
        (Some(Span::ZERO), _) => "stays up".to_owned(),
        (Some(time), _) => time.to_string(),
        (None, LossVerdict::Unknown) => "unknown".to_owned(),
        (None, _) => "never".to_owned(),
    }
}

/// Describes the recovery time under the opposite `--lost-nodes` value, in one sentence.
pub(super) fn other_case(other: OtherResult) -> String {
    let time = recovery(other.back_after_seconds, other.verdict);
    format!(
        "Recovery if the lost Nodes are {}: {time}.",
        other.lost_nodes.word()
    )
}

/// Describes the phases of a recovery in a sentence with a leading space.
fn phases_text(phases: RecoveryPhases) -> String {
    let eviction_text = if phases.is_preempted {
        "until a pod with a higher priority preempts it"
    } else {
        "for detection and eviction"
    };
    let parts = [
        (phases.eviction_seconds, eviction_text),
        (phases.node_seconds, "for a node"),
        (phases.volume_seconds, "for its volume"),
        (phases.waiting_seconds, "for other pods or rate limits"),
        (phases.startup_seconds, "for startup"),
    ];
    let parts = parts
        .iter()
        .filter(|it| it.0 > 0)
        .map(|(seconds, what)| format!("{} {what}", Span::from_secs(*seconds)));
    format!(" It needs {}.", Vec::from_iter(parts).join(", "))
}

/// Adds a full stop, and capitalizes only a leading "the": other first words can be case-sensitive names.
fn sentence(text: &str) -> String {
    match text.strip_prefix("the ") {
        Some(rest) => format!("The {rest}."),
        None => format!("{text}."),
    }
}

/// Lists the inputs that are not understood, in one sentence.
pub(super) fn unknown_names(assessment: &Assessment) -> Option<String> {
    let names = short_list(assessment.unknowns.iter().map(|it| &*it.subject), 4);
    (!names.is_empty()).then(|| format!("Not understood: {names}."))
}

/// Returns the caveats that accompany the results, most important first.
pub(super) fn cautions(report: &ImpactReport<'_>) -> Vec<String> {
    let assessment = report.assessment;
    let failing = assessment
        .unknowns
        .iter()
        .find(|it| report.check.fails_on(it));
    let explained = failing.or(assessment
        .unknowns
        .first()
        .filter(|_| assessment.unknowns.len() == 1));
    let mut unknowns = Vec::from_iter(explained.map(|it| sentence(&it.why)));
    unknowns.extend(unknown_names(assessment).filter(|_| assessment.unknowns.len() > 1));
    let mut caveats = if failing.is_some() {
        std::mem::take(&mut unknowns)
    } else {
        Vec::new()
    };
    for caution in &assessment.cautions {
        if !caveats.contains(caution) && !unknowns.contains(caution) {
            caveats.push(caution.clone());
        }
    }
    let budgets = short_list(assessment.blocked_drains.iter().map(|it| &*it.budget), 3);
    if !budgets.is_empty() {
        caveats.push(format!(
            "These PodDisruptionBudgets block node drains: {budgets}."
        ));
    }
    caveats.extend(unknowns);
    caveats
}

/// Returns general advice for the failing workloads, in addition to their fixes.
pub(super) fn remedy(report: &ImpactReport<'_>) -> Option<&'static str> {
    let worst = report
        .failing()
        .next()
        .filter(|it| it.worst().urgency() == Urgency::Fails)?;
    Some(if worst.subject == CONTROL_PLANE {
        "First spread the control plane nodes, so that an API server and a majority of the \
         etcd members run outside each failure domain."
    } else if report.check.baseline.is_used() {
        "To accept these findings, add `--update-baseline --reason TEXT`."
    } else if worst.fix.is_some() {
        "To accept the downtime of a workload, use `--ignore NAMESPACE/NAME` or `chaos --baseline FILE`."
    } else {
        "Add replicas or spread them, so that enough pods run outside each failure domain. To accept \
         the downtime of a workload, use `--ignore NAMESPACE/NAME`."
    })
}

impl Impact<'_> {
    /// Returns a title such as `node a1 lost (+2)`, for a row that represents `count` failures.
    pub(super) fn failure_text(&self, count: usize) -> String {
        match count {
            2.. if !self.without_failure => format!("{} (+{})", self.title, count - 1),
            _ => self.title.to_owned(),
        }
    }

    /// Returns `1 of 13`, or `0 of 13, then 5` if only some of the lost pods are replaced.
    pub(super) fn pods_text(&self) -> String {
        let (total, at_end) = (self.pods, self.pods_at_end);
        match self.pods_left.unwrap_or(at_end) {
            _ if total == 0 => String::new(),
            left if left < at_end && at_end < total => format!("{left} of {total}, then {at_end}"),
            left => format!("{left} of {total}"),
        }
    }

    /// Describes the hosts and workloads that the outage takes down, in sentences with a leading space.
    pub(super) fn blast_radius_text(&self) -> String {
        let (mut text, dependents) = (String::new(), self.dependents.iter());
        for (is_inferred, verb) in [(false, "takes"), (true, "probably takes")] {
            let hosts = self
                .hosts
                .iter()
                .filter(|it| it.is_inferred == is_inferred)
                .map(|it| it.host.as_str());
            let workloads = dependents.clone().flat_map(|it| {
                if is_inferred {
                    &it.inferred
                } else {
                    &it.certain
                }
            });
            let names = Vec::from_iter(hosts.chain(workloads.map(|it| without_kind(it))));
            if !names.is_empty() {
                text += &format!(" That {verb} down {}.", short_list(names.into_iter(), 3));
            }
        }
        match self
            .dependents
            .filter(|it| it.count > it.certain.len() + it.inferred.len())
        {
            Some(all) => format!("{text} In all, {} workloads need it.", all.count),
            None => text,
        }
    }

    /// Describes the worst failure, its cause, the remaining pods, and the recovery under the other `--lost-nodes`.
    #[must_use]
    pub fn description(&self) -> String {
        let mut text = format!("{}: {}.", self.title, self.cause);
        text.extend([
            self.blast_radius_text(),
            self.phases.map(phases_text).unwrap_or_default(),
        ]);
        if self.pods > 1 && self.pods_left.is_some() {
            text += &format!(" Pods left: {}.", self.pods_text());
        }
        if let Some(other) = self.otherwise {
            text += &format!(" {}", other_case(other));
        }
        if self.failures.len() > 1 && !self.without_failure {
            let others = short_list(self.failures[1..].iter().copied(), 3);
            text += &format!(" The verdict is the same for {others}.");
        }
        text
    }
}

impl WorkloadReport<'_> {
    /// Returns the commands that apply the workload's fix.
    pub(super) fn commands(&self) -> Vec<String> {
        let patches = self.fix.iter().flat_map(|it| &it.patches);
        patches.map(|it| it.command.clone()).collect()
    }

    /// Returns the patches of the fix as YAML for Kustomize.
    pub(super) fn yaml(&self) -> Option<String> {
        let patches = self.fix.iter().flat_map(|it| &it.patches);
        Some(Vec::from_iter(patches.map(|it| it.yaml.as_str())).join("---\n"))
            .filter(|it| !it.is_empty())
    }

    /// Describes the fix and its result. Empty if the workload has no fix.
    pub(super) fn fix_text(&self) -> String {
        let Some(fix) = self.fix else {
            return String::new();
        };
        let summary = fix.summary.trim_end_matches('.');
        match fix.back_after_seconds.map(Span::from_secs) {
            None if fix.patches.is_empty() => format!("{summary}."),
            None | Some(Span::ZERO) => format!("Fix: {summary}. The workload then stays up."),
            Some(time) => format!("Fix: {summary}. The workload then recovers within {time}."),
        }
    }

    /// Returns the description of the fix, and a line with its commands.
    #[must_use]
    pub fn advice(&self) -> Vec<String> {
        let lines = [self.fix_text(), self.commands().join(" && ")];
        lines.into_iter().filter(|it| !it.is_empty()).collect()
    }
}
