//! Tests that generate the pages of `docs/reference` from the code, and compare them with the committed files.

mod advice;
mod codes;
#[cfg(feature = "reports")]
mod commands;
mod faults;
mod fields;
mod metrics;

use crate::explain::field::Field;
use crate::explain::{self, findings};
use std::path::{Path, PathBuf};

const BLESS_COMMAND: &str = "QUORATE_BLESS=1 cargo test -p quorate --bin quorate reference";

/// Returns the path of a file or directory in the repository.
pub(crate) fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

/// Asserts that a page matches its file. If `QUORATE_BLESS` is set, writes the file first.
pub(crate) fn assert_page(name: &str, text: &str) {
    let text = format!("<!-- Generated from the code by: {BLESS_COMMAND} -->\n{text}");
    let file = in_repository("docs/reference").join(name);
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(&file, &text).unwrap();
    }
    let committed = std::fs::read_to_string(&file).unwrap_or_default();
    let first_diff = text
        .lines()
        .zip(committed.lines())
        .find(|(new, old)| new != old);
    assert!(
        text.lines().eq(committed.lines()),
        "docs/reference/{name} is out of date; `{BLESS_COMMAND}` renews it\nnew and old: {first_diff:#?}"
    );
}

/// Escapes `<` and `*` outside code spans, where Markdown would read them as HTML and emphasis.
fn escaped(text: &str) -> String {
    let parts = text.split('`').enumerate().map(|(at, part)| match at % 2 {
        0 => part.replace('<', "&lt;").replace('*', "\\*"),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("`")
}

pub(crate) fn row(cells: &[&str]) -> String {
    let cell = |text: &&str| escaped(text).replace('|', "\\|").replace('\n', "<br>");
    let cells: Vec<String> = cells.iter().map(cell).collect();
    format!("| {} |\n", cells.join(" | "))
}

/// Renders an empty line followed by a table's header.
pub(crate) fn table_head(titles: &[&str]) -> String {
    format!("\n{}{}|\n", row(titles), "|---".repeat(titles.len()))
}

fn format_of(name: &str) -> Field {
    let mut formats = explain::formats().into_iter();
    formats.find(|format| format.name == name).unwrap()
}

#[test]
fn every_field_has_a_type_and_a_description() {
    let formats = explain::formats();
    let all = formats.iter().flat_map(|format| format.tree(&format.name));
    let incomplete = all.filter(|(_, field)| field.description.is_empty() || field.kind.is_empty());
    let paths: Vec<String> = incomplete.map(|(path, _)| path).collect();
    assert!(paths.is_empty(), "add a doc comment to: {paths:#?}");
}

#[test]
fn page_of_the_manifest_is_current() {
    let head = "# Manifest reference\n\nThis page lists the fields of a manifest, the YAML or JSON file that \
        describes one cluster.\nTo look up a field in your terminal, run a command such as `quorate explain \
        spec.nodePools`.\nTo get a JSON Schema for your editor, run `quorate schema manifest`.\nFor an \
        example manifest, see the [provisioning guide](../guides/provisioning.md).\n";
    let fields = fields::sections("manifest", &format_of("manifest"));
    assert_page("manifest.md", &format!("{head}{fields}"));
}

#[test]
fn page_of_scenarios_is_current() {
    let head = "# Scenario reference\n\nThis page lists the fields of a [scenario](glossary.md). Faults are listed \
        in the [fault reference](faults.md).\nTo learn how to write a scenario, see the [scenario \
        guide](../guides/scenarios.md).\nTo look up a field in your terminal, run a command such as `quorate \
        explain scenario.phases`.\n";
    let mut scenario = format_of("scenario");
    faults::take_faults(&mut scenario);
    let fields = fields::sections("scenario", &scenario);
    assert_page("scenario.md", &format!("{head}{fields}"));
}

#[test]
fn page_of_dns_files_is_current() {
    let head = "# DNS file reference\n\nThis page lists the fields of a DNS file, the YAML or JSON configuration for \
        `quorate dns serve --config FILE`.\nTo validate the file, run `quorate check FILE`. For setup steps, \
        see the [load balancer and DNS guide](../guides/load-balancers.md).\nTo look up a field in your terminal, run a \
        command such as `quorate explain dns.zones`.\n";
    let fields = fields::sections("dns", &format_of("dns"));
    assert_page("dns.md", &format!("{head}{fields}"));
}

#[test]
fn page_of_findings_is_current() {
    let mut text = "# Findings reference\n\nThis page lists the [findings](glossary.md) that `quorate check` and other \
        commands report when they read a file.\nEach finding has a code, as in `warning[even-voters]`, and a \
        message with the location and a fix.\nTo look up a code in your terminal, run `quorate explain \
        CODE`.\n\nAn error stops the command; a warning or a note does not. Some findings are errors only if \
        the design misses an\nobjective in `spec.resilience`, and are warnings otherwise.\n"
        .to_owned();
    let mut topic = "";
    for finding in findings::all() {
        if finding.topic != topic {
            topic = finding.topic;
            text += &format!("\n## {topic}\n{}", table_head(&["Code", "Description"]));
        }
        text += &row(&[&format!("`{}`", finding.code), finding.meaning]);
    }
    assert_page("findings.md", &text);
}
