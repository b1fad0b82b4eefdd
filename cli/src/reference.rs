//! Tests that make the pages of `docs/reference` from the code, and compare them with the files.

mod advice;
mod codes;
mod faults;
mod fields;

use crate::explain::field::Field;
use crate::explain::{self, findings};
use std::path::{Path, PathBuf};

const RENEW: &str = "QUORATE_BLESS=1 cargo test -p quorate --bin quorate reference";

/// A file or folder of the repository.
pub(crate) fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

/// Compares a page with its file, or writes the file.
pub(crate) fn assert_page(name: &str, text: &str) {
    let text = format!("<!-- Generated from the code by: {RENEW} -->\n{text}");
    let file = in_repository("docs/reference").join(name);
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(&file, &text).unwrap();
    }
    let kept = std::fs::read_to_string(&file).unwrap_or_default();
    let first = text.lines().zip(kept.lines()).find(|(new, old)| new != old);
    assert!(
        text.lines().eq(kept.lines()),
        "docs/reference/{name} is out of date; `{RENEW}` renews it\nnew and old: {first:#?}"
    );
}

/// A row of a table. Outside of code, Markdown would take `<` for HTML and `*` for emphasis.
pub(crate) fn row(cells: &[&str]) -> String {
    let escaped = |cell: &&str| {
        let parts = cell.split('`').enumerate().map(|(at, part)| match at % 2 {
            0 => part.replace('<', "&lt;").replace('*', "\\*"),
            _ => part.to_owned(),
        });
        let text = parts.collect::<Vec<_>>().join("`");
        text.replace('|', "\\|").replace('\n', "<br>")
    };
    let cells: Vec<String> = cells.iter().map(escaped).collect();
    format!("| {} |\n", cells.join(" | "))
}

/// The head of a table, after an empty line.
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
    let lacking = all.filter(|(_, field)| field.description.is_empty() || field.kind.is_empty());
    let paths: Vec<String> = lacking.map(|(path, _)| path).collect();
    assert!(paths.is_empty(), "add a doc comment to: {paths:#?}");
}

#[test]
fn page_of_the_manifest_is_current() {
    let head = "# Reference: the manifest\n\n\
        A manifest describes one cluster, in YAML or JSON. `quorate explain spec.nodePools` prints a part of \
        this page,\nand `quorate schema manifest` a JSON Schema for editors. [Real machines](../guides/provisioning.md) \
        has an example.\n";
    let fields = fields::sections("manifest", &format_of("manifest"));
    assert_page("manifest.md", &format!("{head}{fields}"));
}

#[test]
fn page_of_scenarios_is_current() {
    let head = "# Reference: scenarios\n\n\
        [Scenarios](../guides/scenarios.md) says how to write one, and [faults](faults.md) have a page of their own.\n\
        `quorate explain scenario.phases` prints a part of this page.\n";
    let mut scenario = format_of("scenario");
    faults::take(&mut scenario);
    let fields = fields::sections("scenario", &scenario);
    assert_page("scenario.md", &format!("{head}{fields}"));
}

#[test]
fn page_of_dns_files_is_current() {
    let head = "# Reference: DNS files\n\n\
        The file of `quorate dns serve --config FILE`, in YAML or JSON: see [name servers](../guides/name-servers.md).\n\
        `quorate check FILE` validates it, and `quorate explain dns.zones` prints a part of this page.\n";
    let fields = fields::sections("dns", &format_of("dns"));
    assert_page("dns.md", &format!("{head}{fields}"));
}

#[test]
fn page_of_findings_is_current() {
    let mut text = "# Reference: findings\n\n\
        `quorate check`, and every other command that reads a file, reports each finding with a code, as in \
        `warning[even-voters]`.\nIts message has the place and the fix, and `quorate explain CODE` prints its \
        meaning.\n\nAn error stops the command; a warning or a note does not. Some findings are errors only \
        if the design misses an\nobjective of its own `spec.resilience`, and warnings otherwise.\n"
        .to_owned();
    let mut topic = "";
    for finding in findings::all() {
        if finding.topic != topic {
            topic = finding.topic;
            text += &format!("\n## {topic}\n{}", table_head(&["code", "meaning"]));
        }
        text += &row(&[&format!("`{}`", finding.code), finding.meaning]);
    }
    assert_page("findings.md", &text);
}
