//! Tests the program on a system where nothing else is installed.

use std::path::Path;
use std::process::{Command, Output, Stdio};

/// Runs the program in a directory with an empty environment.
fn quorate(dir: &Path, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let command = command.args(args).current_dir(dir).env_clear();
    command.stdin(Stdio::null()).output().unwrap()
}

fn printed(output: &Output) -> String {
    let streams = [&output.stdout, &output.stderr];
    streams.map(|text| String::from_utf8_lossy(text)).join("")
}

#[test]
fn examples_need_nothing_but_the_program() {
    let dir = tempfile::tempdir().unwrap();
    let quorate = |args: &[&str]| quorate(dir.path(), args);
    let list = quorate(&["examples"]);
    assert!(printed(&list).contains("manifests/three-clouds.yaml"));

    let written = quorate(&["examples", "demo"]);
    assert_eq!(written.status.code(), Some(0), "{}", printed(&written));
    let scenario = "demo/one-way-partition.yaml";
    for line in [
        ["check", scenario, "demo/manifests/three-clouds.yaml"],
        ["chaos", scenario, "--seeds=1"],
    ] {
        let output = quorate(&line);
        assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    }

    let again = quorate(&["examples", "demo"]);
    assert_eq!(again.status.code(), Some(1));
    assert!(printed(&again).contains("exists already"));
}
