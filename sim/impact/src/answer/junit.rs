//! JUnit XML: a case for each loss, for each workload and kind of loss, and for everything that is not understood.

use super::{Answer, Impact, WorkloadAnswer};
use crate::baseline::NOT_UNDERSTOOD;
use crate::domain::LossKind;
use crate::result::{LossResult, LossVerdict};
use quorate_pages::junit::{JunitCase, JunitLayout, JunitResult, JunitSuite, junit_xml};

/// The first line becomes the message. A skipped case has no further details.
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
        (LossVerdict::Holds, _) => JunitResult::Passed,
        (_, false) => JunitResult::Skipped,
        (LossVerdict::NotJudged, true) => JunitResult::Error,
        (LossVerdict::DoesNotHold, true) => JunitResult::Failed,
    }
}

fn with_reason(text: &str, reason: Option<&str>) -> String {
    match reason {
        Some(reason) => format!("Accepted by the baseline ({reason}): {text}"),
        None => text.to_owned(),
    }
}

fn loss_case(answer: &Answer<'_>, loss: &LossResult) -> JunitCase {
    let hits = loss
        .hits
        .iter()
        .filter(|it| it.verdict != LossVerdict::Holds);
    let mut hits: Vec<_> = hits
        .map(|hit| (hit, answer.check.accepts_hit(loss, hit)))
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

fn workload_case(workload: &WorkloadAnswer<'_>, kind: LossKind) -> Option<JunitCase> {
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
        .filter(|_| worst.verdict == LossVerdict::DoesNotHold);
    let result = junit_result(worst.verdict, worst.fails_check());
    let lines = impacts().map(text).chain(advice).collect();
    Some(case(kind.word(), workload.subject, result, lines))
}

/// The answer as JUnit XML. Ends with a line break.
#[must_use]
pub fn junit(answer: &Answer<'_>) -> String {
    let losses = answer.found.losses.iter().map(|it| loss_case(answer, it));
    let workloads = answer
        .workloads
        .iter()
        .flat_map(|it| LossKind::ALL.map(|kind| workload_case(it, kind)));
    let unknowns = answer.found.unknowns.iter().map(|it| {
        let result = junit_result(LossVerdict::NotJudged, answer.check.fails_on(it));
        let lines = vec![with_reason(&it.why, answer.check.accepts_unknown(it))];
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
