//! Follows the advice of every finding: afterwards the finding is gone, and no new error has taken its place.
//!
//! A line of `advice.txt` has a code, words of its advice, and the edits that follow them. Words after `=` are the whole
//! advice. An edit sets a path below `spec` to JSON, to a text, or to `@` and a path of the shipped manifest; `null` removes
//! it. A line without edits is for advice that allows the manifest to stay as it is.

use super::rule_cases::{all_cases, edit, shipped_manifest};
use super::validate;
use quorate_engine::diagnostic::{Finding, Severity};
use serde_json::Value;
use std::collections::BTreeSet;

const ADVICE: &str = include_str!("advice.txt");

fn findings(document: &Value) -> Vec<Finding> {
    validate(&serde_json::from_value(document.clone()).expect("it is a manifest"))
}

/// The advice without its names and numbers.
fn kind_of(finding: &Finding) -> (&'static str, String) {
    let words: String = finding.fix.split('`').step_by(2).collect();
    let words = words.replace(|c: char| c.is_ascii_digit() || c == '.', "");
    (finding.code, words)
}

fn follow(mut document: Value, edits: &str, shipped: &Value) -> Value {
    let pointer = |path: &str| match path.starts_with('/') {
        true => path.to_owned(),
        false => format!("/spec/{path}"),
    };
    for (path, text) in edits.split("; ").filter_map(|it| it.split_once('=')) {
        let value = match text.strip_prefix('@') {
            Some(from) => shipped.pointer(&pointer(from)).expect("it exists").clone(),
            None => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
        };
        edit(&mut document, &pointer(path), value);
    }
    document
}

#[test]
fn every_advice_helps() {
    let shipped = shipped_manifest("three-clouds.yaml");
    let mut advised = Vec::new();
    for case in all_cases() {
        let document = case.document(&shipped);
        let found = findings(&document);
        let own = found.iter().find(|it| Some(it.code) == case.first).cloned();
        advised.extend(own.map(|own| (own, found, document)));
    }
    let shipped = serde_json::to_value(shipped).expect("manifests are data");
    let mut unfollowed: BTreeSet<_> = advised.iter().map(|it| kind_of(&it.0)).collect();
    let mut useless = Vec::new();
    for line in ADVICE.lines() {
        let [code, words, edits] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{line}: three columns")
        };
        let says = |fix: &str| {
            words
                .strip_prefix('=')
                .map_or(fix.contains(words), |all| fix == all)
        };
        let case = advised
            .iter()
            .find(|it| it.0.code == code && says(&it.0.fix));
        let (own, before, document) = case.unwrap_or_else(|| panic!("{line}: no such advice"));
        unfollowed.remove(&kind_of(own));
        let mut after = findings(&follow(document.clone(), edits, &shipped));
        after.retain(|it| {
            let is_own = (it.code, &it.path) == (own.code, &own.path);
            let is_new = before.iter().all(|old| old.code != it.code);
            (is_own && !edits.is_empty()) || (it.severity == Severity::Error && (is_own || is_new))
        });
        useless.extend(
            after
                .iter()
                .map(|it| format!("{line}\n  {}: {}", it.code, it.message)),
        );
    }
    assert!(useless.is_empty(), "{}", useless.join("\n"));
    assert_eq!(unfollowed, BTreeSet::new(), "add them to advice.txt");
}
