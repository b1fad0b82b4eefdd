//! Tests the output for pull request reviewers: the Markdown summary, SARIF, and the comment on a change.

use crate::harness::{assert_contains, assert_exit, out, quorate, root};
use serde_json::Value;

const GOOD: &str = "scenarios/manifests/three-clouds.yaml";
const POOR: &str = "scenarios/manifests/two-providers.yaml";

/// Returns the only result of a SARIF file, and the line of `text` that the result points to.
fn only_result(sarif: &[u8], text: &str) -> (Value, String) {
    let document: Value = serde_json::from_slice(sarif).expect("stdout has only JSON");
    let results = document["runs"][0]["results"].as_array().unwrap();
    assert_eq!(results.len(), 1, "{document:#}");
    let region = &results[0]["locations"][0]["physicalLocation"]["region"];
    let line = region["startLine"].as_u64().unwrap();
    let line = text.lines().nth(line as usize - 1).unwrap();
    (results[0].clone(), line.trim().to_owned())
}

#[test]
fn failure_is_shown_at_its_line_and_compared_with_the_earlier_manifest() {
    let dir = tempfile::tempdir().unwrap();
    let summary = dir.path().join("summary.md");
    let summary = summary.to_str().unwrap();
    let failure = ["chaos", POOR, "--failure", "provider-htz", "--seeds", "1"];
    let reports = ["--md", summary, "--base", GOOD, "--sarif", "-"];
    let output = quorate(&[failure, reports].concat());
    assert_exit(&output, 1);

    let manifest = std::fs::read_to_string(root().join(POOR)).unwrap();
    let (result, line) = only_result(&output.stdout, &manifest);
    assert_eq!(result["ruleId"], "failure-not-survived");
    assert_eq!(line, "count: 2", "the pool with two of three members");

    let text = std::fs::read_to_string(summary).unwrap();
    for part in ["provider htz lost", "| survived |", "| monthly cost |"] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn summary_of_an_unchanged_manifest_is_one_line_that_keeps_the_verdict() {
    let failure = ["chaos", POOR, "--failure", "provider-htz", "--seeds", "1"];
    let output = quorate(&[&failure[..], &["--md", "-", "--base", POOR]].concat());
    assert_exit(&output, 1);
    assert_eq!(
        out(&output),
        "**The cluster does not survive 1 of 1 required failure. The manifest is unchanged. \
         See the job log for the causes.**\n"
    );
}

#[test]
fn files_that_cannot_run_are_reported_to_the_reviewer() {
    let dir = tempfile::tempdir().unwrap();
    let broken = dir.path().join("broken.yaml");
    let manifest = std::fs::read_to_string(root().join(GOOD)).unwrap();
    let manifest = manifest.replace("provider: htz\n      region: fsn1", "provider: hzt");
    std::fs::write(&broken, &manifest).unwrap();
    let output = quorate(&["chaos", broken.to_str().unwrap(), "--md", "-"]);
    assert_exit(&output, 3);
    let text = out(&output);
    assert!(text.starts_with("**Nothing was run: "), "{text}");
    assert_contains(text, "there is no provider `hzt`");
}

#[test]
fn comment_on_a_change_is_short() {
    let moved = "scenarios/manifests/migrate-to.yaml";
    let change = ["report", "--change", GOOD, moved, "--seeds", "0"];
    let output = quorate(&[&change[..], &["--comment", "-"]].concat());
    let text = out(&output);
    assert_contains(text, "<details>");
    let parts = text.split("</details>");
    let visible = parts.filter_map(|part| part.split("<details>").next());
    let lines = visible.flat_map(str::lines).filter(|line| !line.is_empty());
    assert!(lines.count() <= 20, "{text}");
    // A comment on GitHub has at most 65,536 characters.
    assert!(text.len() < 30_000, "{} bytes", text.len());
}
