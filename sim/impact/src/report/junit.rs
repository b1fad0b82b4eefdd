//! JUnit XML: a test case per failure, per workload and kind of failure, and per input that is not understood.

use super::{Impact, ImpactReport, WorkloadReport};
use crate::baseline::NOT_UNDERSTOOD;
use crate::domain::LossKind;
use crate::result::{LossResult, LossVerdict};
use quorate_pages::junit::{JunitCase, JunitLayout, JunitResult, JunitSuite, junit_xml};

/// Creates a test case whose message is the first of `lines`. A skipped case has no further details.
fn case(class: &str, name: &str, result: JunitResult, mut lines: Vec<String>) -> JunitCase {
    let message = lines.first().cloned().unwrap_or_default();
    if result == JunitResult::Skipped {
        lines.clear();
    }
    JunitCase {
        class: class.to_owned(),
        name: name.to_owned(),
        properties: Vec::new(),
        result,
        kind: None,
        message,
        lines,
    }
}

fn junit_result(verdict: LossVerdict, fails_check: bool) -> JunitResult {
    match (verdict, fails_check) {
        (LossVerdict::Survives, _) => JunitResult::Passed,
        (_, false) => JunitResult::Skipped,
        (LossVerdict::Unknown, true) => JunitResult::Error,
        (LossVerdict::DoesNotSurvive, true) => JunitResult::Failed,
    }
}

fn with_reason(text: &str, reason: Option<&str>) -> String {
    match reason {
        Some(reason) => format!("Accepted by the baseline ({reason}): {text}"),
        None => text.to_owned(),
    }
}

fn loss_case(report: &ImpactReport<'_>, loss: &LossResult) -> JunitCase {
    let hits = loss
        .hits
        .iter()
        .filter(|it| it.verdict != LossVerdict::Survives);
    let mut hits: Vec<_> = hits
        .map(|hit| (hit, report.check.accepts_hit(loss, hit)))
        .collect();
    hits.sort_by_key(|(_, reason)| reason.is_some());
    let result = hits.first().map_or(JunitResult::Passed, |(hit, reason)| {
        junit_result(hit.verdict, loss.required && reason.is_none())
    });
    let lines = hits
        .iter()
        .map(|(hit, reason)| with_reason(&hit.cause, *reason))
        .collect();
    case(loss.kind.word(), &loss.title, result, lines)
}

fn workload_case(workload: &WorkloadReport<'_>, kind: LossKind) -> Option<JunitCase> {
    let impacts = || {
        workload
            .impacts
            .iter()
            .filter(|it| it.required && it.kind == kind)
    };
    let worst = impacts().next()?;
    let text = |it: &Impact<'_>| with_reason(&it.description(), it.accepted.as_deref());
    let advice = workload
        .advice()
        .into_iter()
        .filter(|_| worst.verdict == LossVerdict::DoesNotSurvive);
    let result = junit_result(worst.verdict, worst.fails_check());
    let lines = impacts().map(text).chain(advice).collect();
    Some(case(kind.word(), workload.subject, result, lines))
}

/// Renders the report as JUnit XML, with a trailing newline.
#[must_use]
pub fn junit(report: &ImpactReport<'_>) -> String {
    let losses = report
        .assessment
        .losses
        .iter()
        .map(|it| loss_case(report, it));
    let workloads = report
        .workloads
        .iter()
        .flat_map(|it| LossKind::ALL.map(|kind| workload_case(it, kind)));
    let unknowns = report.assessment.unknowns.iter().map(|it| {
        let result = junit_result(LossVerdict::Unknown, report.check.fails_on(it));
        let lines = vec![with_reason(&it.why, report.check.accepts_unknown(it))];
        case(NOT_UNDERSTOOD, &it.subject, result, lines)
    });
    let suites: [(&str, Vec<JunitCase>); 3] = [
        ("losses", losses.collect()),
        ("workloads", workloads.flatten().collect()),
        ("unknowns", unknowns.collect()),
    ];
    let suites = suites.into_iter().filter(|(_, cases)| !cases.is_empty());
    let suites = suites.map(|(name, cases)| JunitSuite {
        name: name.to_owned(),
        cases,
    });
    junit_xml(&suites.collect::<Vec<_>>(), JunitLayout::LinePerCase)
}
