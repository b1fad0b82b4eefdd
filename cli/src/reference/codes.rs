//! Compares the finding codes that `quorate explain` knows with those in the source files.
//!
//! A code is a plain string, so it is recognized by its position: among the first arguments of a function that has a
//! parameter named `code`.

use super::in_repository;
use crate::explain::findings;
use std::collections::BTreeSet;
use std::path::Path;

/// Reads the Rust files below a directory, without their tests.
fn read_sources(dir: &Path, sources: &mut Vec<String>) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let stem = path.file_stem().unwrap().to_string_lossy();
        if ["tests", "target", "rule_cases", "reference"].contains(&&*stem) {
            continue;
        }
        if path.is_dir() {
            read_sources(&path, sources);
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            let mut text = std::fs::read_to_string(&path).unwrap();
            text.truncate(text.find("mod tests {").unwrap_or(text.len()));
            sources.push(text);
        }
    }
}

/// Returns the names of the functions that take a code, except `new`: most calls of that name are to other types.
fn functions_with_code(source: &str) -> impl Iterator<Item = &str> {
    let signatures = source.split("fn ").skip(1);
    signatures.filter_map(|text| {
        let (name, rest) = text.split_once('(')?;
        let has_code = rest.split('{').next()?.contains("code: &'static str");
        (has_code && name != "new").then_some(name)
    })
}

fn is_code(text: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    text.starts_with(|c: char| c.is_ascii_lowercase()) && text.chars().all(is_allowed)
}

/// Returns the codes passed to `functions`. For a variable or constant, every code-like string in the file counts.
fn codes_in<'a>(source: &'a str, functions: &BTreeSet<&str>) -> Vec<&'a str> {
    let mut codes = Vec::new();
    let has_findings = source.contains("diagnostic::") || source.contains("Finding::");
    for function in functions {
        for call in source.split(&format!("{function}(")).skip(1) {
            let arguments = call.split([',', ')']).take(2).map(str::trim);
            for argument in arguments.take_while(|it| !it.contains(['(', ' '])) {
                let literal = argument
                    .strip_prefix('"')
                    .and_then(|it| it.strip_suffix('"'));
                let is_upper = |c: char| c.is_ascii_uppercase() || c == '_';
                let is_constant = !argument.is_empty() && argument.chars().all(is_upper);
                if let Some(code) = literal {
                    codes.extend((code.contains('-') || has_findings).then_some(code));
                    break;
                } else if has_findings && (argument == "code" || is_constant) {
                    codes.extend(source.split('"').filter(|text| text.contains('-')));
                }
            }
        }
    }
    codes.retain(|code| is_code(code));
    codes
}

#[test]
fn every_code_has_one_meaning() {
    let mut sources = Vec::new();
    for dir in ["engine", "sim", "backends", "cli"] {
        read_sources(&in_repository(dir), &mut sources);
    }
    let functions = sources.iter().flat_map(|it| functions_with_code(it));
    let functions: BTreeSet<&str> = functions.collect();
    let found = sources.iter().flat_map(|it| codes_in(it, &functions));
    let used: BTreeSet<&str> = found
        .chain(quorate_validate::CODES.iter().copied())
        .collect();
    let known: BTreeSet<&str> = findings::all().map(|finding| finding.code).collect();
    let (missing, unused) = (&used - &known, &known - &used);
    assert!(
        missing.is_empty() && unused.is_empty(),
        "add to cli/src/explain/findings.txt: {missing:#?}\nremove from it: {unused:#?}"
    );
    assert_eq!(
        findings::all().count(),
        known.len(),
        "a code is there twice"
    );
}
