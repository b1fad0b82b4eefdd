//! The top of the web page: three key figures, the first fixes, and the picture.

use super::ImpactReport;
use super::impact::Urgency;
use super::picture::runs;
use super::words::{cautions, other_case, remedy, tone};
use crate::domain::LossKind;
use crate::result::{Assessment, LossVerdict, OtherResult};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Span;
use quorate_pages::{FirstStep, PageAnswer, PageOpening, TableCell, Tone};
use std::cmp::Reverse;

/// The maximum number of workloads under "Do this first".
const MAX_STEPS: usize = 3;

/// Returns the content that the web page shows before its sections.
#[must_use]
pub fn opening(report: &ImpactReport<'_>) -> PageOpening {
    let assessment = report.assessment;
    let steps = report.failing().take(MAX_STEPS).map(|workload| {
        let (subject, impact) = (workload.subject, workload.worst());
        let failure = match impact.kind {
            LossKind::Spot => "the loss of all spot nodes".to_owned(),
            LossKind::Upgrade => "a rolling upgrade".to_owned(),
            kind => format!("the loss of a {}", kind.word()),
        };
        FirstStep {
            what: match impact.verdict {
                _ if impact.without_failure => format!("Correct {subject}"),
                LossVerdict::Unknown => format!("Find out whether {subject} survives {failure}"),
                _ => format!("Protect {subject} against {failure}"),
            },
            why: format!("{} {}", impact.description(), workload.fix_text()),
            position: String::new(),
            commands: workload.commands(),
        }
    });
    let remedy = remedy(report).unwrap_or_default();
    let about_steps = match report.failing().count() {
        0 if report.verdict() != LossVerdict::Survives => {
            "Resolve what is listed under \"Not understood\".".to_owned()
        }
        0 if assessment.verdict != LossVerdict::Survives => {
            "The baseline accepts every finding.".to_owned()
        }
        0 => "No necessary change was found.".to_owned(),
        1..=MAX_STEPS => remedy.to_owned(),
        all => {
            format!("These are the first {MAX_STEPS} of {all}; see \"Causes and fixes\". {remedy}")
        }
    };
    let chains = report
        .hosts
        .iter()
        .take(MAX_STEPS)
        .filter_map(|it| Some((it.sentence()?, it.chain())));
    let runs = runs(assessment);
    PageOpening {
        chains: chains.collect(),
        answers: vec![survival(assessment), downtime(assessment), at_risk(report)],
        objectives: LossKind::ALL
            .into_iter()
            .filter_map(|kind| kind_cell(assessment, kind))
            .collect(),
        cautions: cautions(report),
        steps: steps.collect(),
        about_steps,
        about_runs: format!(
            "The picture has {} of {}, the worst of each kind. A strip shows when a workload is \
             unavailable, and is gray where that is unknown. Replacement pods are not drawn.",
            runs.len(),
            count_text(assessment.losses.len(), "failure")
        ),
        runs,
        is_calculated: true,
    }
}

fn survival(assessment: &Assessment) -> PageAnswer {
    let required = || assessment.losses.iter().filter(|it| it.required);
    let count = |verdict| required().filter(|it| it.verdict == verdict).count();
    let detail = match (
        count(LossVerdict::DoesNotSurvive),
        count(LossVerdict::Unknown),
    ) {
        (0, 0) if assessment.verdict == LossVerdict::Survives => {
            "Every workload recovers in time.".to_owned()
        }
        (0, 0) => "What is not understood can change this.".to_owned(),
        (failed, 0) => format!("{failed} not survived."),
        (failed, unknown) => format!("{failed} not survived, {unknown} unknown."),
    };
    PageAnswer {
        question: "Required failures survived".to_owned(),
        figure: format!("{} of {}", count(LossVerdict::Survives), required().count()),
        tone: tone(assessment.verdict),
        details: vec![detail],
    }
}

fn downtime(assessment: &Assessment) -> PageAnswer {
    let required = assessment.losses.iter().filter(|it| it.required);
    let hits = required.filter_map(|loss| Some((loss, loss.hits.first()?)));
    let worst = hits.min_by_key(|(_, hit)| Reverse((hit.verdict, hit.seconds())));
    let figure = match worst.map(|(_, hit)| hit.back_after_seconds) {
        _ if assessment.verdict == LossVerdict::Unknown => "Unknown".to_owned(),
        None => "No outage".to_owned(),
        Some(Some(seconds)) => Span::from_secs(seconds).to_string(),
        Some(None) => "Does not recover".to_owned(),
    };
    let worst_text = worst.map(|(loss, hit)| format!("{}: {}.", loss.title, hit.subject));
    let other_results = assessment
        .losses
        .iter()
        .filter(|it| it.required)
        .flat_map(|it| &it.hits);
    let other_results = other_results.filter_map(|it| it.otherwise);
    let seconds = |it: &OtherResult| it.back_after_seconds.unwrap_or(u64::MAX);
    let longer =
        other_results.filter(|it| worst.is_some_and(|(_, hit)| seconds(it) > hit.seconds()));
    let other_text = longer
        .max_by_key(|it| (it.verdict, seconds(it)))
        .map(other_case);
    let objective = format!(
        "The objective is {}.",
        Span::from_secs(assessment.rto_seconds)
    );
    PageAnswer {
        question: "Recovery time (worst case)".to_owned(),
        figure,
        tone: tone(assessment.verdict),
        details: worst_text
            .into_iter()
            .chain(other_text)
            .chain([objective])
            .collect(),
    }
}

fn at_risk(report: &ImpactReport<'_>) -> PageAnswer {
    let patched = report
        .failing()
        .filter(|it| !it.commands().is_empty())
        .count();
    let counts = [
        (patched, "with a patch that Quorate has tried"),
        (report.count(Urgency::Unknown), "with an unknown verdict"),
        (report.count(Urgency::Accepted), "accepted by the baseline"),
        (
            report.count(Urgency::Fragile),
            "surviving with fewer pods, with an outage of their clients, or only if lost Nodes are deleted",
        ),
    ];
    let details = counts.iter().filter(|it| it.0 > 0);
    PageAnswer {
        question: "Failing the check".to_owned(),
        figure: count_text(report.failing().count(), "workload"),
        tone: tone(report.verdict()),
        details: details
            .map(|(count, what)| format!("{count} {what}."))
            .collect(),
    }
}

/// Returns a cell such as `zone: 1 of 3 survived`.
fn kind_cell(assessment: &Assessment, kind: LossKind) -> Option<TableCell> {
    let losses = || assessment.losses.iter().filter(|it| it.kind == kind);
    let worst = losses().max_by_key(|it| (it.required, it.verdict))?;
    let survived = losses()
        .filter(|it| it.verdict == LossVerdict::Survives)
        .count();
    let text = format!(
        "{}: {survived} of {} survived",
        kind.word(),
        losses().count()
    );
    Some(
        if worst.required || worst.verdict == LossVerdict::Survives {
            TableCell::text(text).toned(tone(worst.verdict))
        } else {
            TableCell::text(format!("{text}, not required")).toned(Tone::Warn)
        },
    )
}
