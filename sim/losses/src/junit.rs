//! JUnit XML: a case for each loss.

use crate::result::{Assessment, LossResult, LossVerdict};
use quick_xml::escape::escape;
use quorate_report::plain;

/// The element of a case that does not pass.
fn element(loss: &LossResult) -> Option<&'static str> {
    match (loss.verdict, loss.required) {
        (LossVerdict::Holds, _) => None,
        (_, false) => Some("skipped"),
        (LossVerdict::NotJudged, true) => Some("error"),
        (LossVerdict::DoesNotHold, true) => Some("failure"),
    }
}

/// The losses as JUnit XML. Ends with a line break.
#[must_use]
pub fn junit(found: &Assessment) -> String {
    let text = |text: &str| escape(plain(text)).into_owned();
    let count = |name| {
        found
            .losses
            .iter()
            .filter(|it| element(it) == Some(name))
            .count()
    };
    let [failures, errors, skipped] = ["failure", "error", "skipped"].map(count);
    let tests = found.losses.len();
    let counts =
        format!(r#"tests="{tests}" failures="{failures}" errors="{errors}" skipped="{skipped}""#);
    let mut lines = vec![
        r#"<?xml version="1.0" encoding="UTF-8"?>"#.to_owned(),
        format!(r#"<testsuites name="quorate chaos" {counts}>"#),
        format!(r#"  <testsuite name="losses" {counts}>"#),
    ];
    for loss in &found.losses {
        let (class, name) = (loss.kind.word(), text(&loss.title));
        let result = element(loss).zip(loss.cause());
        let result = result.map(|(tag, hit)| format!(r#"<{tag} message="{}"/>"#, text(&hit.cause)));
        let result = result.unwrap_or_default();
        lines.push(format!(
            r#"    <testcase classname="{class}" name="{name}">{result}</testcase>"#
        ));
    }
    lines.join("\n") + "\n  </testsuite>\n</testsuites>\n"
}
