//! A job: a shell script with its arguments and limits, and its output.
//!
//! Renders the text for the shell. Does not know how that text reaches a machine.

use crate::destination::SshDestination;
use crate::socket_directory;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::future::Future;
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The code that is prepended to every script.
const COMMON: &str = include_str!("../scripts/common.sh");

/// A script to run on a machine.
#[derive(Debug, Clone)]
pub struct MachineJob<'a> {
    /// A description for users, such as `set up the mesh peer`.
    pub title: &'static str,
    /// The fragments of POSIX sh that are concatenated to form the script.
    pub parts: Vec<&'static str>,
    /// Variables of the script; their names start with `Q_`.
    pub arguments: Vec<(&'static str, String)>,
    /// The file for the script's standard input. With `None`, the input is empty.
    pub input: Option<&'a Path>,
    /// The machine kills the job after this time.
    pub limit: Duration,
    /// Whether the job changes the machine. If so, its outcome is unknown when the connection breaks.
    pub mutates: bool,
}

impl MachineJob<'static> {
    /// A job that changes nothing.
    #[must_use]
    pub fn reading(title: &'static str, parts: &[&'static str], limit: Duration) -> Self {
        Self {
            title,
            parts: parts.to_vec(),
            arguments: Vec::new(),
            input: None,
            limit,
            mutates: false,
        }
    }

    /// A job that changes the machine.
    #[must_use]
    pub fn changing(title: &'static str, parts: &[&'static str], limit: Duration) -> Self {
        Self {
            mutates: true,
            ..Self::reading(title, parts, limit)
        }
    }
}

impl MachineJob<'_> {
    /// Adds an argument.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: String) -> Self {
        self.arguments.push((name, value));
        self
    }

    /// Renders the script as one function, which the last line calls. So a truncated script does nothing, and commands
    /// cannot read the rest of the script as their input.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = String::with_capacity(16 << 10);
        for (name, value) in &self.arguments {
            assert!(
                name.starts_with("Q_") && name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_'),
                "`{name}` is a valid name of an argument"
            );
            text.push_str(name);
            text.push('=');
            text.push_str(&shell_quoted(value));
            text.push('\n');
        }
        text.push_str("quorate_job() {\n");
        text.push_str(COMMON);
        for part in &self.parts {
            text.push('\n');
            text.push_str(part);
        }
        text.push_str("\n}\nquorate_job");
        if self.input.is_none() {
            text.push_str(" </dev/null");
        }
        text.push('\n');
        text
    }
}

/// A complete script, for storing on a machine.
pub(crate) fn standalone_script(parts: &[&str]) -> String {
    let mut text = format!("#!/bin/sh\n{COMMON}");
    for part in parts {
        text.push('\n');
        text.push_str(part);
    }
    text
}

/// Quotes a value as one word of POSIX sh.
#[must_use]
pub fn shell_quoted(value: &str) -> String {
    format!("'{}'", value.replace('\'', r"'\''"))
}

/// The output of a successful job.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct JobOutput {
    /// Standard output.
    pub stdout: String,
    /// The end of standard error, without secrets.
    pub stderr: String,
}

impl JobOutput {
    /// Returns the rest of the first line of standard output that starts with `name` and a space.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        let mut lines = self.stdout.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
    }

    /// Notes for users: the lines of standard error that start with `note: `.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let lines = self.stderr.lines();
        let notes = lines.filter_map(|line| line.strip_prefix("note: "));
        notes.map(str::to_owned).collect()
    }
}

/// Runs jobs on machines.
pub trait JobRunner: Send + Sync {
    /// Runs a job. The caller may drop the future at any time.
    ///
    /// # Errors
    /// The error's class tells the caller what to do; its message names the machine and the address.
    fn run(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        job: &MachineJob<'_>,
    ) -> impl Future<Output = Result<JobOutput, ApiError>> + Send;

    /// Makes the next job open a new connection. Running jobs keep their connection.
    fn disconnect(&self, _machine: &ResourceId) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Opens a tunnel to an address that the machine can reach.
    ///
    /// # Errors
    /// If the machine cannot be reached. A closed remote port causes an error only when the tunnel is first used.
    fn tunnel(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        to: SocketAddrV4,
    ) -> impl Future<Output = Result<SshTunnel, ApiError>> + Send;
}

/// A tunnel through a machine, open until this value is dropped.
#[derive(Debug)]
pub struct SshTunnel {
    dir: tempfile::TempDir,
}

impl SshTunnel {
    /// Creates a private directory for the socket. The caller must listen on the socket.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn new() -> std::io::Result<Self> {
        let dir = socket_directory::create("quorate-tunnel-")?;
        Ok(Self { dir })
    }

    /// The Unix socket at the local end of the tunnel.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.dir.path().join("socket")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    fn sh(text: &str) -> String {
        let output = Command::new("sh").arg("-c").arg(text).output();
        String::from_utf8(output.expect("there is a shell").stdout).expect("text")
    }

    #[test]
    fn shell_quoted_keeps_special_characters() {
        for word in [
            "",
            "a b",
            "it's",
            "$(reboot)",
            "`id`",
            "\\",
            "a\nb",
            "*",
            "'\"'",
            "-n",
        ] {
            assert_eq!(
                sh(&format!("printf %s. {}", shell_quoted(word))),
                format!("{word}.")
            );
        }
    }

    fn job(parts: Vec<&'static str>) -> MachineJob<'static> {
        MachineJob {
            title: "test",
            parts,
            arguments: vec![("Q_WORD", "it's $HOME".to_owned())],
            input: None,
            limit: Duration::from_secs(1),
            mutates: false,
        }
    }

    #[test]
    fn job_text_sets_arguments_and_closes_stdin() {
        let text = job(vec!["cat; echo \"$Q_WORD\"", "exit 0"]).text();
        assert_eq!(sh(&text), "it's $HOME\n");
    }

    #[test]
    fn truncated_job_text_runs_nothing() {
        let text = job(vec!["echo first", "echo last"]).text();
        let end = text.find("echo last").expect("the script has it");
        assert_eq!(sh(&text[..end]), "");
        assert_eq!(sh(&text), "first\nlast\n");
    }

    #[test]
    fn machine_scripts_parse_as_posix_sh() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
        let mut count = 0;
        for entry in dir.read_dir().expect("scripts are there") {
            let path = entry.expect("an entry").path();
            let status = Command::new("sh").arg("-n").arg(&path).status();
            assert!(
                status.expect("there is a shell").success(),
                "{}",
                path.display()
            );
            count += 1;
        }
        assert!(count > 8, "{count} scripts");
    }
}
