//! Renders findings as SARIF 2.1.0, the format in which code hosting services accept check results.

use crate::input::STDIN_NAME;
use quorate_manifest::diagnostic::{Diagnostic, Severity};
use quorate_manifest::text::plain;
use quorate_model::random::hash_name;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A finding in a file.
pub(crate) struct SarifResult {
    /// The file's path, as the user gave it.
    pub(crate) file: String,
    pub(crate) diagnostic: Diagnostic,
    /// Distinguishes this finding from others of the same rule. It does not change when lines move or figures change,
    /// so that a code hosting service can recognize the finding again.
    pub(crate) identity: String,
}

/// Renders all findings as one SARIF run, with a trailing newline.
pub(crate) fn sarif(results: &[SarifResult]) -> String {
    let codes = results.iter().map(|one| one.diagnostic.finding.code);
    let codes: BTreeSet<&str> = codes.collect();
    let mut occurrences: BTreeMap<u64, u32> = BTreeMap::new();
    let results = results.iter().map(|one| {
        let finding = &one.diagnostic.finding;
        let identity = hash_name(&format!("{}\n{}\n{}", finding.code, one.file, one.identity));
        let count = occurrences.entry(identity).or_default();
        *count += 1;
        result(one, &format!("{identity:016x}:{count}"))
    });
    let results: Vec<Value> = results.collect();
    let document = json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": { "driver": {
                "name": "quorate",
                "version": env!("CARGO_PKG_VERSION"),
                "informationUri": env!("CARGO_PKG_REPOSITORY"),
                "rules": codes.into_iter().map(rule).collect::<Vec<Value>>(),
            } },
            "columnKind": "unicodeCodePoints",
            "results": results,
        }],
    });
    format!("{document:#}\n")
}

fn rule(code: &str) -> Value {
    let words = code.replace('-', " ");
    json!({
        "id": code,
        "shortDescription": { "text": words },
        "fullDescription": { "text": words },
        "help": { "text": "The message says what is wrong, and what to do about it." },
    })
}

fn result(entry: &SarifResult, fingerprint: &str) -> Value {
    let Diagnostic { finding, span } = &entry.diagnostic;
    let level = match finding.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Note => "note",
    };
    let texts = [&finding.message, &finding.why, &finding.fix].into_iter();
    let texts = texts.filter(|text| !text.is_empty());
    let texts: Vec<String> = texts.map(|text| plain(text)).collect();
    let location = json!({ "physicalLocation": {
        "artifactLocation": { "uri": uri(&entry.file) },
        "region": { "startLine": span.line, "startColumn": span.column },
    } });
    let locations = if entry.file == STDIN_NAME {
        Vec::new()
    } else {
        vec![location]
    };
    json!({
        "ruleId": finding.code,
        "level": level,
        "message": { "text": texts.join("\n") },
        "locations": locations,
        "partialFingerprints": { "primaryLocationLineHash": fingerprint },
    })
}

/// Converts a path to an RFC 3986 URI reference, relative to the directory in which the program ran.
fn uri(path: &str) -> String {
    let path = path.strip_prefix("./").unwrap_or(path);
    let scheme = if path.starts_with('/') { "file://" } else { "" };
    let mut uri = scheme.to_owned();
    for byte in path.bytes() {
        match byte {
            b'/' | b'-' | b'.' | b'_' | b'~' => uri.push(char::from(byte)),
            _ if byte.is_ascii_alphanumeric() => uri.push(char::from(byte)),
            _ => uri.push_str(&format!("%{byte:02X}")),
        }
    }
    uri
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::diagnostic::{Finding, Path, TextSpan};

    fn finding_at(file: &str, line: usize, message: &str) -> SarifResult {
        let finding = Finding::error("failure-not-survived", &Path::root(), message);
        let span = TextSpan {
            line,
            column: 7,
            start: 0,
            end: 0,
        };
        SarifResult {
            file: file.to_owned(),
            diagnostic: Diagnostic { finding, span },
            identity: "provider-htz".to_owned(),
        }
    }

    fn results(all: &[SarifResult]) -> Vec<Value> {
        let document: Value = serde_json::from_str(&sarif(all)).unwrap();
        document["runs"][0]["results"].as_array().unwrap().clone()
    }

    #[test]
    fn fingerprint_stays_when_lines_and_figures_change() {
        let hash = |all: &[SarifResult]| {
            let last = results(all).pop().unwrap();
            last["partialFingerprints"]["primaryLocationLineHash"].clone()
        };
        let first = hash(&[finding_at("shop.yaml", 3, "after 12s")]);
        assert_eq!(first, hash(&[finding_at("shop.yaml", 40, "after 14s")]));
        assert_ne!(first, hash(&[finding_at("web.yaml", 3, "after 12s")]));
        let twice = [
            finding_at("shop.yaml", 3, "a"),
            finding_at("shop.yaml", 4, "b"),
        ];
        assert_ne!(first, hash(&twice), "two findings stay two");
    }

    #[test]
    fn result_points_at_its_line() {
        let all = results(&[
            finding_at("./my shop.yaml", 3, "a"),
            finding_at(STDIN_NAME, 1, "b"),
        ]);
        let location = &all[0]["locations"][0]["physicalLocation"];
        assert_eq!(location["artifactLocation"]["uri"], "my%20shop.yaml");
        assert_eq!(location["region"]["startLine"], 3);
        assert_eq!(all[1]["locations"], json!([]));
        assert_eq!(uri("/tmp/a:b"), "file:///tmp/a%3Ab");
    }
}
