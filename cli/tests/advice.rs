//! Follows the advice of every finding except those of the manifest rules, which `engine/validate` tests itself.
//!
//! A file in `advice/` has a command line, the files that it reads, and cases. Each part starts with a line `--- NAME`.
//! A case has four columns: a code, words from its advice, the edits that introduce the error, and the edits that
//! follow the advice. An edit, `OLD => NEW`, replaces the first match in the command line or the files; `$` matches
//! their end. `«3:text #»` repeats a text with its number, `\s` is a space, and `\_` a no-break space. If the last
//! column has no edits, the input is acceptable as it is.

use crate::harness::{bare_program, root, text};
use std::collections::BTreeSet;
use std::fs;

/// Codes whose advice is a `quorate replay` command, which the tests of `chaos` and of the search run.
const RUN_RESULT_CODES: [&str; 4] = [
    "failure-not-survived",
    "failure-not-judged",
    "expectation-failed",
    "random-run-failed",
];

/// Codes that need the output of other commands. `search.rs` and `sessions/servers.sh` follow their advice.
const OUTPUT_CODES: [&str; 2] = ["changed-manifest", "not-an-observation"];

struct Finding {
    is_error: bool,
    code: String,
    advice: String,
}

fn expanded(text: &str) -> String {
    let Some((before, rest)) = text.split_once('«') else {
        let escapes = [
            ("\\n", "\n"),
            ("\\r", "\r"),
            ("\\t", "\t"),
            ("\\s", " "),
            ("\\a", "\x07"),
            ("\\_", "\u{a0}"),
        ];
        return escapes
            .iter()
            .fold(text.to_owned(), |text, (old, new)| text.replace(old, new));
    };
    let (repetition, after) = rest.split_once('»').unwrap();
    let (times, part) = repetition.split_once(':').unwrap();
    let part = expanded(part);
    let parts = (1..=times.parse().unwrap()).map(|it: u32| part.replace('#', &it.to_string()));
    expanded(before) + &parts.collect::<String>() + &expanded(after)
}

fn edited(mut text: String, edits: &str) -> String {
    for edit in edits.split(" ;; ").filter(|it| !it.is_empty()) {
        let (old, new) = edit.split_once("=>").expect(edit);
        let (old, new) = (expanded(old.trim()), expanded(new.trim()));
        if old == "$" {
            text += &new;
        } else {
            assert!(text.contains(&old), "{edit}: no match");
            text = text.replacen(&old, &new, 1);
        }
    }
    text
}

/// Writes the files and runs the command line. Returns the findings, and whether the command refused its input.
fn run(case: &str) -> (Vec<Finding>, bool) {
    let dir = tempfile::tempdir().unwrap();
    let mut parts = case.split("\n--- ");
    let line = parts.next().unwrap();
    for (name, content) in parts.map(|it| it.split_once('\n').unwrap_or((it, ""))) {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let pieces: Vec<_> = content.split("\\xff").map(str::as_bytes).collect();
        fs::write(path, pieces.join(&0xff)).unwrap();
    }
    let (variables, arguments) = line.split_once("quorate ").unwrap();
    let output = bare_program()
        .envs(variables.split(' ').filter_map(|it| it.split_once('=')))
        .args(arguments.split_whitespace())
        .args(arguments.starts_with("check ").then_some("--full"))
        .current_dir(dir.path())
        .output()
        .unwrap();
    let mut found: Vec<Finding> = Vec::new();
    for line in text(&output).lines() {
        if let Some((severity @ ("error" | "warning" | "note"), rest)) = line.split_once('[') {
            found.push(Finding {
                is_error: severity == "error",
                code: rest.split(']').next().unwrap().to_owned(),
                advice: String::new(),
            });
        } else if let Some(advice) = line.trim().strip_prefix("= help: ") {
            advice.clone_into(&mut found.last_mut().unwrap().advice);
        }
    }
    let refusal = if line.contains(" chaos ") { 3 } else { 1 };
    (found, output.status.code() == Some(refusal))
}

/// Runs a case, and returns a description if it fails.
fn check_case(start: &str, case: &str) -> Option<String> {
    let [code, words, error_edits, fix_edits] =
        case.split('|').map(str::trim).collect::<Vec<_>>()[..]
    else {
        panic!("{case}: four columns")
    };
    let is_own = |it: &Finding| it.code == code && it.advice.contains(words);
    let listed = |found: &[Finding]| {
        let lines = found.iter().take(5);
        let lines = lines.map(|it| format!("\n  {}: {}", it.code, it.advice));
        lines.collect::<Vec<_>>().concat()
    };
    let wrong = edited(start.to_owned(), error_edits);
    let (before, _) = run(&wrong);
    if !before.iter().any(is_own) {
        return Some(format!(
            "{case}\n there is no such advice{}",
            listed(&before)
        ));
    }
    let (mut after, is_refused) = run(&edited(wrong, fix_edits));
    after.retain(|it| it.is_error || (is_own(it) && !fix_edits.is_empty()));
    (is_refused || !after.is_empty())
        .then(|| format!("{case}\n it does not help{}", listed(&after)))
}

fn assert_helps(name: &str) {
    let text = fs::read_to_string(root().join(format!("cli/tests/advice/{name}.txt"))).unwrap();
    let (start, cases) = text.split_once("--- cases\n").unwrap();
    let failures: Vec<_> = cases
        .lines()
        .filter_map(|it| check_case(start, it))
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn advice_on_files_yaml_and_fields_helps() {
    assert_helps("files");
}

#[test]
fn advice_on_extends_and_variables_helps() {
    assert_helps("extends");
}

#[test]
fn advice_on_kubernetes_objects_helps() {
    assert_helps("objects");
}

#[test]
fn advice_on_scenarios_and_options_helps() {
    assert_helps("scenarios");
}

#[test]
fn advice_on_claudie_manifests_helps() {
    assert_helps("claudie");
}

#[test]
fn advice_on_what_apply_refuses_helps() {
    assert_helps("adapters");
}

#[test]
fn advice_on_dns_files_helps() {
    assert_helps("dns");
}

#[test]
fn advice_on_measured_round_trips_helps() {
    assert_helps("round_trips");
}

#[test]
fn advice_of_every_code_is_followed() {
    let tables = fs::read_dir(root().join("cli/tests/advice")).unwrap();
    let tables = tables.map(|it| it.unwrap().path());
    let tables = tables.chain([root().join("engine/validate/src/advice.txt")]);
    let cases: String = tables.map(|it| fs::read_to_string(it).unwrap()).collect();
    let followed = cases.lines().filter_map(|it| Some(it.split_once(" | ")?.0));
    let followed: BTreeSet<_> = followed
        .chain(RUN_RESULT_CODES)
        .chain(OUTPUT_CODES)
        .collect();
    let codes = include_str!("../src/explain/findings.txt").lines();
    let codes = codes.filter_map(|it| Some(it.split_once(": ")?.0));
    let missing: Vec<_> = codes.filter(|it| !followed.contains(it)).collect();
    assert!(missing.is_empty(), "add cases for {missing:?}");
}
