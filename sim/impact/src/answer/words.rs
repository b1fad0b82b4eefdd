//! The sentences that several outputs share.

use super::impact::Urgency;
use super::{Answer, Impact, WorkloadAnswer};
use crate::control_plane::CONTROL_PLANE;
use crate::evaluator::RecoveryPhases;
use crate::notes::some_of;
use crate::result::{Assessment, LossResult, LossVerdict, OtherResult};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Span;
use quorate_pages::Tone;

pub(super) fn tone(verdict: LossVerdict) -> Tone {
    match verdict {
        LossVerdict::Holds => Tone::Good,
        LossVerdict::NotJudged => Tone::Unknown,
        LossVerdict::DoesNotHold => Tone::Bad,
    }
}

/// The first line of every output, which agrees with the exit code.
pub(super) fn headline(answer: &Answer<'_>) -> String {
    match answer.leading_outage() {
        Some(outage) => format!("{outage} {}", check_sentence(answer)),
        None => check_sentence(answer),
    }
}

fn check_sentence(answer: &Answer<'_>) -> String {
    if answer.check.baseline.is_used() {
        answer.check.baseline.headline()
    } else if answer.verdict() == answer.found.verdict {
        verdict_sentence(answer.found)
    } else {
        let parts = count_text(answer.found.unknowns.len(), "part");
        format!("The check fails because Quorate does not understand {parts} of the input.")
    }
}

/// The answer for the whole cluster.
fn verdict_sentence(found: &Assessment) -> String {
    let required = || found.losses.iter().filter(|it| it.required);
    let such = required().filter(|it| it.verdict == found.verdict).count();
    let all = count_text(required().count(), "required failure");
    match (found.verdict, such) {
        (LossVerdict::Holds, 0) => {
            "The cluster is not required to survive the selected failures.".to_owned()
        }
        (LossVerdict::Holds, 1) => "The cluster survives the required failure.".to_owned(),
        (LossVerdict::Holds, _) => format!("The cluster survives all {all}."),
        (LossVerdict::NotJudged, 0) => {
            "The verdict is unknown: some required failures could not be evaluated.".to_owned()
        }
        (LossVerdict::NotJudged, _) => format!("The verdict is unknown for {such} of {all}."),
        (LossVerdict::DoesNotHold, _) => format!("The cluster does not survive {such} of {all}."),
    }
}

pub(super) fn tally(found: &Assessment) -> String {
    if found.losses.is_empty() {
        return "No failure could be evaluated.".to_owned();
    }
    let count = |is: fn(&LossResult) -> bool| found.losses.iter().filter(|it| is(it)).count();
    let counts = [
        ("survived", count(|it| it.verdict == LossVerdict::Holds)),
        (
            "not survived",
            count(|it| it.required && it.verdict == LossVerdict::DoesNotHold),
        ),
        ("unknown", count(|it| it.verdict == LossVerdict::NotJudged)),
        (
            "not survived but not required",
            count(|it| !it.required && it.verdict == LossVerdict::DoesNotHold),
        ),
    ];
    let parts = counts
        .iter()
        .filter(|it| it.1 > 0)
        .map(|(what, count)| format!("{count} {what}"));
    let (all, parts) = (
        count_text(found.losses.len(), "failure"),
        parts.collect::<Vec<_>>(),
    );
    format!("{all}: {}.", parts.join(", "))
}

pub(super) fn size(found: &Assessment) -> String {
    let (nodes, pods) = (
        count_text(found.nodes, "node"),
        count_text(found.pods, "pod"),
    );
    format!(
        "{nodes}, {pods}; workloads must recover within {}",
        Span::from_secs(found.rto_seconds)
    )
}

/// `shop/web` for `Deployment shop/web`.
pub(super) fn short(subject: &str) -> &str {
    let name = subject.split_once(' ').map(|it| it.1);
    name.filter(|it| it.contains('/')).unwrap_or(subject)
}

/// `6m25s`, `never` or `unknown`.
pub(super) fn recovery(seconds: Option<u64>, verdict: LossVerdict) -> String {
    match (seconds.map(Span::from_secs), verdict) {
        (Some(time), LossVerdict::NotJudged) => format!("probably {time}"),
        (Some(Span::ZERO), _) => "stays up".to_owned(),
        (Some(time), _) => time.to_string(),
        (None, LossVerdict::NotJudged) => "unknown".to_owned(),
        (None, _) => "never".to_owned(),
    }
}

/// The second recovery time, in one sentence.
pub(super) fn other_case(other: OtherResult) -> String {
    let time = recovery(other.back_after_seconds, other.verdict);
    format!(
        "Recovery if the lost Nodes are {}: {time}.",
        other.lost_nodes.word()
    )
}

/// Begins with a space.
fn phases_text(phases: RecoveryPhases) -> String {
    let first = if phases.is_preempted {
        "until a pod with a higher priority preempts it"
    } else {
        "for detection and eviction"
    };
    let parts = [
        (phases.eviction_seconds, first),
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

/// Other first words than an article can be names, whose case matters.
fn sentence(text: &str) -> String {
    match text.strip_prefix("the ") {
        Some(rest) => format!("The {rest}."),
        None => format!("{text}."),
    }
}

/// The names of what is not understood, in one sentence.
pub(super) fn unknown_names(found: &Assessment) -> Option<String> {
    let names = some_of(found.unknowns.iter().map(|it| &*it.subject), 4);
    (!names.is_empty()).then(|| format!("Not understood: {names}."))
}

/// What a reader has to know besides the results, the most important first.
pub(super) fn cautions(answer: &Answer<'_>) -> Vec<String> {
    let found = answer.found;
    let failing = found.unknowns.iter().find(|it| answer.check.fails_on(it));
    let explained = failing.or(found.unknowns.first().filter(|_| found.unknowns.len() == 1));
    let mut unknowns = Vec::from_iter(explained.map(|it| sentence(&it.why)));
    unknowns.extend(unknown_names(found).filter(|_| found.unknowns.len() > 1));
    let mut all = if failing.is_some() {
        std::mem::take(&mut unknowns)
    } else {
        Vec::new()
    };
    for caution in &found.cautions {
        if !all.contains(caution) && !unknowns.contains(caution) {
            all.push(caution.clone());
        }
    }
    let budgets = some_of(found.blocked_drains.iter().map(|it| &*it.budget), 3);
    if !budgets.is_empty() {
        all.push(format!(
            "These PodDisruptionBudgets block node drains: {budgets}."
        ));
    }
    all.extend(unknowns);
    all
}

/// What to do about the workloads that fail, besides their fixes.
pub(super) fn remedy(answer: &Answer<'_>) -> Option<&'static str> {
    let worst = answer
        .failing()
        .next()
        .filter(|it| it.worst().urgency() == Urgency::Fails)?;
    Some(if worst.subject == CONTROL_PLANE {
        "First spread the control plane nodes, so that an API server and a majority of the \
         etcd members run outside each failure domain."
    } else if answer.check.baseline.is_used() {
        "To accept these findings, add `--update-baseline --reason TEXT`."
    } else if worst.fix.is_some() {
        "To accept the downtime of a workload, use `--ignore NAMESPACE/NAME` or `chaos --baseline FILE`."
    } else {
        "Add replicas or spread them, so that enough pods run outside each failure domain. To accept \
         the downtime of a workload, use `--ignore NAMESPACE/NAME`."
    })
}

impl Impact<'_> {
    /// `node a1 lost (+2)`, if it stands for `count` failures.
    pub(super) fn failure_text(&self, count: usize) -> String {
        match count {
            2.. if !self.without_failure => format!("{} (+{})", self.title, count - 1),
            _ => self.title.to_owned(),
        }
    }

    /// `1 of 13`, or `0 of 13, then 5` if only some of the others are replaced.
    pub(super) fn pods_text(&self) -> String {
        let (all, end) = (self.pods, self.pods_at_end);
        match self.pods_left.unwrap_or(end) {
            _ if all == 0 => String::new(),
            left if left < end && end < all => format!("{left} of {all}, then {end}"),
            left => format!("{left} of {all}"),
        }
    }

    /// What it takes down, in sentences that each begin with a space.
    pub(super) fn reach_text(&self) -> String {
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
            let names = Vec::from_iter(hosts.chain(workloads.map(|it| short(it))));
            if !names.is_empty() {
                text += &format!(" That {verb} down {}.", some_of(names.into_iter(), 3));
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

    /// The worst failure and its cause, the pods that are left, and the second recovery time.
    #[must_use]
    pub fn description(&self) -> String {
        let mut text = format!("{}: {}.", self.title, self.cause);
        text.extend([
            self.reach_text(),
            self.phases.map(phases_text).unwrap_or_default(),
        ]);
        if self.pods > 1 && self.pods_left.is_some() {
            text += &format!(" Pods left: {}.", self.pods_text());
        }
        if let Some(other) = self.otherwise {
            text += &format!(" {}", other_case(other));
        }
        if self.failures.len() > 1 && !self.without_failure {
            let others = some_of(self.failures[1..].iter().copied(), 3);
            text += &format!(" The verdict is the same for {others}.");
        }
        text
    }
}

impl WorkloadAnswer<'_> {
    /// The commands that apply its fix.
    pub(super) fn commands(&self) -> Vec<String> {
        let patches = self.fix.iter().flat_map(|it| &it.patches);
        patches.map(|it| it.command.clone()).collect()
    }

    /// Its patches as files for Kustomize.
    pub(super) fn yaml(&self) -> Option<String> {
        let patches = self.fix.iter().flat_map(|it| &it.patches);
        Some(Vec::from_iter(patches.map(|it| it.yaml.as_str())).join("---\n"))
            .filter(|it| !it.is_empty())
    }

    /// Its fix, and the result with it; empty if it has none.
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

    /// Its fix, and a line with its commands.
    #[must_use]
    pub fn advice(&self) -> Vec<String> {
        let lines = [self.fix_text(), self.commands().join(" && ")];
        lines.into_iter().filter(|it| !it.is_empty()).collect()
    }
}
