//! Runs scripts in a temporary directory that stands in for a machine.

use quorate_testing::write_program;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use tempfile::TempDir;

/// Creates a sandbox with these paths and contents.
pub(super) fn sandbox_with(files: &[(&str, &str)]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    dir
}

/// Writes a shell script that stands in for a program.
pub(super) fn program(path: &Path, text: &str) {
    write_program(path, &format!("#!/bin/sh\n{text}"));
}

/// Runs a script in the sandbox, whose path is in `$SANDBOX`. The programs in its bin/ take precedence.
pub(super) fn run_in(sandbox: &Path, script: &str, variables: &[(&str, &str)]) -> Output {
    let path = std::env::var("PATH").expect("there is a PATH");
    Command::new("sh")
        .args(["-c", script])
        .env("PATH", format!("{}/bin:{path}", sandbox.display()))
        .env("SANDBOX", sandbox)
        .envs(variables.iter().copied())
        .current_dir(sandbox)
        .output()
        .expect("there is a shell")
}

/// Returns the standard output of a script that has to succeed.
#[track_caller]
pub(super) fn stdout_of(output: Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

/// Returns the part of a script from one text up to another.
pub(super) fn part(script: &'static str, from: &str, to: &str) -> &'static str {
    let rest = &script[script.find(from).expect(from)..];
    &rest[..rest.find(to).expect(to)]
}
