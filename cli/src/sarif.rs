//! Findings as SARIF 2.1.0, the format in which code hosts take results of checks.

use crate::input::STDIN_NAME;
use quorate_manifest::diagnostic::{Diagnostic, Severity};
use quorate_manifest::text::plain;
use quorate_model::random::hash_name;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A finding in a file.
pub(crate) struct SarifResult {
    /// Its path, as the user gave it.
    pub(crate) file: String,
    pub(crate) diagnostic: Diagnostic,
    /// What tells it from other findings of its rule. It stays the same if lines move or figures change, so
    /// that a code host knows a finding again.
    pub(crate) identity: String,
}

/// All findings as one run of this program. Ends with a line break.
pub(crate) fn sarif(results: &[SarifResult]) -> String {
    let codes = results.iter().map(|one| one.diagnostic.finding.code);
    let codes: BTreeSet<&str> = codes.collect();
    let mut known: BTreeMap<u64, u32> = BTreeMap::new();
    let results = results.iter().map(|one| {
        let finding = &one.diagnostic.finding;
        let identity = hash_name(&format!("{}\n{}\n{}", finding.code, one.file, one.identity));
        let count = known.entry(identity).or_default();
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

fn result(one: &SarifResult, fingerprint: &str) -> Value {
    let Diagnostic { finding, span } = &one.diagnostic;
    let level = match finding.severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Note => "note",
    };
    let texts = [&finding.message, &finding.why, &finding.fix].into_iter();
    let texts = texts.filter(|text| !text.is_empty());
    let texts: Vec<String> = texts.map(|text| plain(text)).collect();
    let place = json!({ "physicalLocation": {
        "artifactLocation": { "uri": uri(&one.file) },
        "region": { "startLine": span.line, "startColumn": span.column },
    } });
    let locations = if one.file == STDIN_NAME {
        Vec::new()
    } else {
        vec![place]
    };
    json!({
        "ruleId": finding.code,
        "level": level,
        "message": { "text": texts.join("\n") },
        "locations": locations,
        "partialFingerprints": { "primaryLocationLineHash": fingerprint },
    })
}

/// A path as a reference of RFC 3986, relative to the directory in which the program ran.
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

    fn found(file: &str, line: usize, message: &str) -> SarifResult {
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
        let first = hash(&[found("shop.yaml", 3, "after 12s")]);
        assert_eq!(first, hash(&[found("shop.yaml", 40, "after 14s")]));
        assert_ne!(first, hash(&[found("web.yaml", 3, "after 12s")]));
        let twice = [found("shop.yaml", 3, "a"), found("shop.yaml", 4, "b")];
        assert_ne!(first, hash(&twice), "two findings stay two");
    }

    #[test]
    fn result_points_at_its_line() {
        let all = results(&[found("./my shop.yaml", 3, "a"), found(STDIN_NAME, 1, "b")]);
        let place = &all[0]["locations"][0]["physicalLocation"];
        assert_eq!(place["artifactLocation"]["uri"], "my%20shop.yaml");
        assert_eq!(place["region"]["startLine"], 3);
        assert_eq!(all[1]["locations"], json!([]));
        assert_eq!(uri("/tmp/a:b"), "file:///tmp/a%3Ab");
    }
}
