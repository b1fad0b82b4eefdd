//! JUnit XML: a case for each loss, for each workload and kind of loss, and for everything that is not understood.

use super::{Answer, Impact, WorkloadAnswer};
use crate::baseline::NOT_UNDERSTOOD;
use crate::domain::DomainKind;
use crate::result::{LossResult, LossVerdict};
use quick_xml::escape::escape;
use quorate_manifest::text::plain;

const FAILURE: &str = "failure";
const ERROR: &str = "error";
const SKIPPED: &str = "skipped";

struct Case<'a> {
    class: &'static str,
    name: &'a str,
    /// The element of a case that does not pass.
    element: Option<&'static str>,
    /// The first is its message.
    lines: Vec<String>,
}

fn element(verdict: LossVerdict, fails_check: bool) -> Option<&'static str> {
    match (verdict, fails_check) {
        (LossVerdict::Holds, _) => None,
        (_, false) => Some(SKIPPED),
        (LossVerdict::NotJudged, true) => Some(ERROR),
        (LossVerdict::DoesNotHold, true) => Some(FAILURE),
    }
}

fn with_reason(text: &str, reason: Option<&str>) -> String {
    match reason {
        Some(reason) => format!("Accepted by the baseline ({reason}): {text}"),
        None => text.to_owned(),
    }
}

fn loss_case<'a>(answer: &Answer<'_>, loss: &'a LossResult) -> Case<'a> {
    let hits = loss
        .hits
        .iter()
        .filter(|it| it.verdict != LossVerdict::Holds);
    let mut hits: Vec<_> = hits
        .map(|hit| (hit, answer.check.accepts_hit(loss, hit)))
        .collect();
    hits.sort_by_key(|(_, reason)| reason.is_some());
    Case {
        class: loss.kind.word(),
        name: &loss.title,
        element: hits
            .first()
            .and_then(|(hit, reason)| element(hit.verdict, loss.required && reason.is_none())),
        lines: hits
            .iter()
            .map(|(hit, reason)| with_reason(&hit.cause, *reason))
            .collect(),
    }
}

fn workload_case<'a>(workload: &WorkloadAnswer<'a>, kind: DomainKind) -> Option<Case<'a>> {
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
    Some(Case {
        class: kind.word(),
        name: workload.subject,
        element: element(worst.verdict, worst.fails_check()),
        lines: impacts().map(text).chain(advice).collect(),
    })
}

/// The answer as JUnit XML. Ends with a line break.
#[must_use]
pub fn junit(answer: &Answer<'_>) -> String {
    let losses = answer.found.losses.iter().map(|it| loss_case(answer, it));
    let workloads = answer
        .workloads
        .iter()
        .flat_map(|it| DomainKind::ALL.map(|kind| workload_case(it, kind)));
    let unknowns = answer.found.unknowns.iter().map(|it| Case {
        class: NOT_UNDERSTOOD,
        name: &it.subject,
        element: element(LossVerdict::NotJudged, answer.check.fails_on(it)),
        lines: vec![with_reason(&it.why, answer.check.accepts_unknown(it))],
    });
    let suites: [(&str, Vec<Case<'_>>); 3] = [
        ("losses", losses.collect()),
        ("workloads", workloads.flatten().collect()),
        ("unknowns", unknowns.collect()),
    ];
    let all = counts(suites.iter().flat_map(|it| &it.1));
    let mut lines = vec![
        r#"<?xml version="1.0" encoding="UTF-8"?>"#.to_owned(),
        format!(r#"<testsuites name="quorate chaos" {all}>"#),
    ];
    for (name, cases) in suites.iter().filter(|it| !it.1.is_empty()) {
        lines.push(format!(
            r#"  <testsuite name="{name}" {}>"#,
            counts(cases.iter())
        ));
        lines.extend(cases.iter().map(case_text));
        lines.push("  </testsuite>".to_owned());
    }
    lines.join("\n") + "\n</testsuites>\n"
}

fn counts<'a>(cases: impl Iterator<Item = &'a Case<'a>>) -> String {
    let elements: Vec<_> = cases.map(|it| it.element).collect();
    let count = |name| elements.iter().filter(|it| **it == Some(name)).count();
    let [failures, errors, skipped] = [FAILURE, ERROR, SKIPPED].map(count);
    let tests = elements.len();
    format!(r#"tests="{tests}" failures="{failures}" errors="{errors}" skipped="{skipped}""#)
}

fn case_text(case: &Case<'_>) -> String {
    let text = |text: &str| escape(plain(text)).into_owned();
    let lines: Vec<String> = case.lines.iter().map(|it| text(it)).collect();
    let body = lines.join("\n");
    let result = match (case.element, lines.first()) {
        (_, None) => String::new(),
        (Some(SKIPPED), Some(message)) => format!(r#"<{SKIPPED} message="{message}"/>"#),
        (Some(tag), Some(message)) => format!(r#"<{tag} message="{message}">{body}</{tag}>"#),
        (None, Some(_)) => format!("<system-out>{body}</system-out>"),
    };
    let (class, name) = (case.class, text(case.name));
    format!(r#"    <testcase classname="{class}" name="{name}">{result}</testcase>"#)
}
