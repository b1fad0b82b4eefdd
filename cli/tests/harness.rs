//! Runs the program, and checks its exit code and its output.

use serde_json::Value;
use std::fs;
use std::io::{BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

/// Returns a command for the program that is isolated from the user's cloud accounts, settings and terminal.
pub(crate) fn bare_program() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.env_clear().env("HOME", "/nonexistent");
    for name in ["PATH", "TMPDIR"] {
        command.envs(std::env::var_os(name).map(|value| (name, value)));
    }
    command.stdin(Stdio::null());
    command
}

/// The root of the workspace.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

pub(crate) fn command_in(dir: &Path, args: &[&str]) -> Command {
    let mut command = bare_program();
    command.args(args).current_dir(dir);
    command
}

pub(crate) fn quorate_in(dir: &Path, args: &[&str]) -> Output {
    command_in(dir, args).output().unwrap()
}

/// Runs the program at the root of the workspace.
pub(crate) fn quorate(args: &[&str]) -> Output {
    quorate_in(root(), args)
}

/// Splits a command line whose arguments contain no spaces.
pub(crate) fn split(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

pub(crate) fn code(output: &Output) -> i32 {
    output.status.code().unwrap()
}

pub(crate) fn out(output: &Output) -> &str {
    std::str::from_utf8(&output.stdout).unwrap()
}

pub(crate) fn err(output: &Output) -> &str {
    std::str::from_utf8(&output.stderr).unwrap()
}

/// Returns stdout followed by stderr.
pub(crate) fn text(output: &Output) -> String {
    [out(output), err(output)].concat()
}

/// Asserts the exit code, and returns stdout followed by stderr.
#[track_caller]
pub(crate) fn assert_exit(output: &Output, code: i32) -> String {
    let printed = text(output);
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed
}

/// Runs a command that must exit with `code`, and returns stdout followed by stderr.
#[track_caller]
pub(crate) fn exits_with(code: i32, command: &mut Command) -> String {
    assert_exit(&command.output().unwrap(), code)
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in:\n{text}");
}

/// Like [`assert_contains`], but line breaks and column padding count as one space.
#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    assert_contains(&Vec::from_iter(text.split_whitespace()).join(" "), part);
}

/// Returns the lines that a child process writes to a pipe.
pub(crate) fn lines_of<R: Read>(pipe: Option<R>) -> impl Iterator<Item = String> {
    BufReader::new(pipe.unwrap()).lines().map_while(Result::ok)
}

pub(crate) fn send_signal(child: &Child, signal: &str) {
    let id = child.id().to_string();
    let sent = Command::new("kill").args(["-s", signal, &id]).status();
    assert!(sent.unwrap().success());
}

/// Kills a child process, and waits until it has ended.
pub(crate) fn kill(child: &mut Child) {
    child.kill().unwrap();
    child.wait().unwrap();
}

/// A temporary directory in which the program runs.
pub(crate) struct WorkDir(tempfile::TempDir);

impl WorkDir {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    /// Writes a file, and creates its directory if necessary.
    pub(crate) fn write(&self, name: &str, text: &str) {
        let file = self.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.join(name)).unwrap()
    }

    pub(crate) fn json(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(name)).unwrap()
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        command_in(self.path(), &split(line))
    }

    pub(crate) fn output(&self, line: &str) -> Output {
        self.command(line).output().unwrap()
    }

    /// Runs a command line that must exit with `code`, and returns stdout followed by stderr.
    #[track_caller]
    pub(crate) fn run(&self, line: &str, code: i32) -> String {
        assert_exit(&self.output(line), code)
    }

    /// Like [`Self::run`], and asserts that the output contains `part`.
    #[track_caller]
    pub(crate) fn expect(&self, line: &str, code: i32, part: &str) {
        assert_contains(&self.run(line, code), part);
    }
}
