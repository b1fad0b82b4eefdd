//! Compares the output of `quorate replay` with the golden transcript of each scenario.
//!
//! `quorate replay` runs its seed twice and reports if the two runs differ. Review a changed
//! transcript (`cargo insta review`, or the `.snap.new` beside it) before you accept it.

use crate::harness::{code, err, quorate, root};
use std::path::PathBuf;

/// The longest transcript that is still easy to read.
const LINES_MAX: usize = 80;

/// Returns all scenarios except `ten-years`, whose two runs take minutes in an unoptimized build. A simulation test
/// runs its first weeks.
fn scenarios() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(root().join("scenarios")).unwrap();
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|ending| ending == "yaml"));
    files.retain(|path| path.file_stem().is_some_and(|name| name != "ten-years"));
    files.sort();
    files
}

fn replay(file: &str, seed: u64) -> String {
    let output = quorate(&["replay", file, "--seed", &seed.to_string(), "--lines", "60"]);
    assert_eq!(code(&output), 0, "{file}, seed {seed}: {}", err(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// The seed of a golden transcript. Its run must show what the scenario is about.
fn seed(name: &str) -> u64 {
    match name {
        // The outage takes down the leader, and the crash happens while the cluster is being built.
        "provider-outage" => 1,
        "crash-every-entry" => 101,
        _ => 1,
    }
}

#[test]
fn replay_matches_the_recorded_transcripts() {
    let files = scenarios();
    assert!(files.len() >= 12, "{} scenarios", files.len());
    for path in files {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let text = replay(&format!("scenarios/{name}.yaml"), seed(name));
        let lines = text.lines().count();
        assert!(lines <= LINES_MAX, "{name} has {lines} lines:\n{text}");
        insta::with_settings!({
            snapshot_path => root().join("scenarios/golden"),
            prepend_module_to_snapshot => false,
            omit_expression => true,
            description => format!("quorate replay scenarios/{name}.yaml --seed {}", seed(name)),
        }, {
            insta::assert_snapshot!(name, text);
        });
    }
}
