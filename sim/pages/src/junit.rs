//! JUnit XML, for the test views of CI systems.
//!
//! The format has no standard, so this module writes what Jenkins and GitLab read. It omits `time`, because these
//! views would add up simulated time as if it were real.

use quick_xml::escape::escape;
use quorate_manifest::text::plain;

/// A named group of test cases.
#[derive(Debug)]
pub struct JunitSuite {
    /// The name that CI systems show for the group.
    pub name: String,
    /// The cases, in the order in which they are written.
    pub cases: Vec<JunitCase>,
}

/// One test case. The writer escapes all its texts and replaces control characters.
#[derive(Debug)]
pub struct JunitCase {
    /// The `classname` attribute, by which CI systems group cases.
    pub class: String,
    /// What was tested.
    pub name: String,
    /// Names and values that identify the run.
    pub properties: Vec<(&'static str, String)>,
    /// How the case ended.
    pub result: JunitResult,
    /// The `type` attribute of a case that did not pass.
    pub kind: Option<String>,
    /// The `message` attribute of a case that did not pass.
    pub message: String,
    /// The details. For a case that passed, they become its `system-out`.
    pub lines: Vec<String>,
}

/// How a test case ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JunitResult {
    /// The expectation was met.
    Passed,
    /// The case does not count.
    Skipped,
    /// The expectation was not met.
    Failed,
    /// The case could not be decided.
    Error,
}

/// Where the document has line breaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JunitLayout {
    /// Every element starts a new line.
    LinePerElement,
    /// The elements of a case follow it on the same line.
    LinePerCase,
}

/// Writes the suites as one document that ends with a line break.
#[must_use]
pub fn junit_xml(suites: &[JunitSuite], layout: JunitLayout) -> String {
    let totals = counts(suites.iter().flat_map(|suite| &suite.cases));
    let mut lines = vec![
        r#"<?xml version="1.0" encoding="UTF-8"?>"#.to_owned(),
        format!(r#"<testsuites name="quorate chaos" {totals}>"#),
    ];
    for suite in suites {
        let (name, counts) = (escaped(&suite.name), counts(suite.cases.iter()));
        lines.push(format!(r#"  <testsuite name="{name}" {counts}>"#));
        lines.extend(suite.cases.iter().map(|case| case_element(case, layout)));
        lines.push("  </testsuite>".to_owned());
    }
    lines.join("\n") + "\n</testsuites>\n"
}

fn counts<'a>(cases: impl Iterator<Item = &'a JunitCase>) -> String {
    let results: Vec<_> = cases.map(|case| case.result).collect();
    let count = |expected: JunitResult| results.iter().filter(|it| **it == expected).count();
    format!(
        r#"tests="{}" failures="{}" errors="{}" skipped="{}""#,
        results.len(),
        count(JunitResult::Failed),
        count(JunitResult::Error),
        count(JunitResult::Skipped),
    )
}

fn case_element(case: &JunitCase, layout: JunitLayout) -> String {
    let (class, name) = (escaped(&case.class), escaped(&case.name));
    let mut xml = format!(r#"    <testcase classname="{class}" name="{name}">"#);
    let mut add = |depth: usize, tag: &str| {
        if layout == JunitLayout::LinePerElement {
            xml.push('\n');
            xml.push_str(&"  ".repeat(depth));
        }
        xml.push_str(tag);
    };
    if !case.properties.is_empty() {
        add(3, "<properties>");
        for (name, value) in &case.properties {
            let (name, value) = (escaped(name), escaped(value));
            add(4, &format!(r#"<property name="{name}" value="{value}"/>"#));
        }
        add(3, "</properties>");
    }
    if let Some(result) = result_element(case) {
        add(3, &result);
    }
    add(2, "</testcase>");
    xml
}

fn result_element(case: &JunitCase) -> Option<String> {
    let lines: Vec<_> = case.lines.iter().map(|line| escaped(line)).collect();
    let body = lines.join("\n");
    let tag = match case.result {
        JunitResult::Passed if lines.is_empty() => return None,
        JunitResult::Passed => return Some(format!("<system-out>{body}</system-out>")),
        JunitResult::Skipped => "skipped",
        JunitResult::Failed => "failure",
        JunitResult::Error => "error",
    };
    let kind = case.kind.as_deref().map(escaped);
    let kind = kind.map_or_else(String::new, |it| format!(r#" type="{it}""#));
    let start = format!(r#"{tag}{kind} message="{}""#, escaped(&case.message));
    if lines.is_empty() {
        return Some(format!("<{start}/>"));
    }
    Some(format!("<{start}>{body}</{tag}>"))
}

fn escaped(text: &str) -> String {
    escape(plain(text)).into_owned()
}
