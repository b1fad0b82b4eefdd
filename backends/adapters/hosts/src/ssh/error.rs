//! Translates errors of ssh and of scripts into the engine's error classes.
//!
//! OpenSSH has only one exit code for its own errors, so they are recognized by their messages. Only this file lists
//! those messages.

use super::connection::JobOutcome;
use super::master::ConnectError;
use crate::destination::SshDestination;
use crate::host_keys::{AcceptedKeys, key_fingerprint};
use crate::job::{JobOutput, MachineJob};
use crate::known_hosts::REMOVE_OLD_KEY;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;

/// How many bytes at the end of ssh's messages go into an error.
const MESSAGE_BYTES: usize = 1 << 10;

/// Messages of OpenSSH's client (`sshconnect.c`, `sshconnect2.c`, `kex.c`) when the host key differs from the pinned
/// key.
const HOST_KEY_CHANGED: [&str; 4] = [
    "REMOTE HOST IDENTIFICATION HAS CHANGED",
    "Host key verification failed",
    "host key is known for",
    "no matching host key type found",
];

/// Messages of OpenSSH's client when the login is refused.
const LOGIN_REFUSED: [&str; 5] = [
    "Permission denied",
    "Too many authentication failures",
    "UNPROTECTED PRIVATE KEY FILE",
    "No supported authentication methods",
    "Bad owner or permissions on",
];

/// Returns whether the host presented a different key than expected.
pub(super) fn is_wrong_host_key(failure: &ConnectError) -> bool {
    matches!(failure, ConnectError::Ssh(log) if HOST_KEY_CHANGED.iter().any(|it| log.contains(it)))
}

/// Returns whether the log of a connection shows that the server does not forward connections.
pub(super) fn forbids_forwarding(log: &str) -> bool {
    log.contains("administratively prohibited")
}

pub(super) fn connect_error(
    machine: &ResourceId,
    destination: &SshDestination,
    failure: &ConnectError,
    keys: &AcceptedKeys,
) -> ApiError {
    let (class, message) = match failure {
        ConnectError::Ssh(log) if is_wrong_host_key(failure) => {
            return host_key_changed(machine, destination, log, keys);
        }
        ConnectError::Ssh(log) => classify_ssh_log(log),
        ConnectError::Timeout(limit) => {
            let message = format!("the login timed out after {} s", limit.as_secs());
            (ErrorClass::Retryable, message)
        }
        ConnectError::Local(message) => (ErrorClass::Invalid, message.clone()),
        ConnectError::HostKey(error) => (ErrorClass::Invalid, error.to_string()),
        ConnectError::KeyFile(message) => (
            ErrorClass::Auth,
            format!("cannot read the SSH key: {message}"),
        ),
    };
    let message = one_line(&message);
    ApiError::new(class, format!("{machine} ({destination}): {message}"))
}

/// Joins lines, because an error is printed as one line, where a line break would show as a replacement character.
fn one_line(text: &str) -> String {
    let lines = text.split(['\n', '\t']).map(str::trim);
    let lines: Vec<_> = lines.filter(|line| !line.is_empty()).collect();
    lines.join(" ")
}

fn classify_ssh_log(log: &str) -> (ErrorClass, String) {
    let mentions = |phrases: &[&str]| phrases.iter().any(|it| log.contains(it));
    let detail = without_keys(log);
    if mentions(&LOGIN_REFUSED) {
        let message = format!(
            "the login is refused: check the user and the key; a key with a passphrase must be \
             in the SSH agent: {detail}"
        );
        return (ErrorClass::Auth, message);
    }
    if mentions(&[
        "Bad configuration option",
        "bad configuration options",
        "Bad configuration",
    ]) {
        return (
            ErrorClass::Invalid,
            format!("`ssh` rejects your SSH configuration: {detail}"),
        );
    }
    // Refused, timed out, no route, unknown host name, or closed during key exchange: the machine may be booting.
    (ErrorClass::Retryable, format!("no connection: {detail}"))
}

fn host_key_changed(
    machine: &ResourceId,
    destination: &SshDestination,
    log: &str,
    keys: &AcceptedKeys,
) -> ApiError {
    let presented = log.find("SHA256:").map(|at| {
        let is_delimiter = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, ':' | '+' | '/'));
        log[at..].split(is_delimiter).next().unwrap_or_default()
    });
    let new = presented.unwrap_or("a key of another type");
    let (old, fix) = match keys {
        AcceptedKeys::Known(keys) => {
            let old: Vec<_> = keys.iter().filter_map(|it| key_fingerprint(it)).collect();
            (old.join(" or "), REMOVE_OLD_KEY.to_owned())
        }
        AcceptedKeys::Pinned(pin) => {
            let fix = format!(
                "run `quorate forget --host-key {machine} --state DIR`, and correct its `hostKey` if the \
                 manifest has one,"
            );
            (key_fingerprint(pin).unwrap_or_default(), fix)
        }
        AcceptedKeys::Any => (
            "none".to_owned(),
            "correct your SSH configuration".to_owned(),
        ),
    };
    let advice = format!(
        ". Either the machine was reinstalled, or another machine responds at its address. If you \
         have reinstalled it, {fix} and apply again"
    );
    let detail = format!(
        "{machine} ({destination}): its SSH host key has changed from {old} to {new}{advice}"
    );
    ApiError {
        advice_length: advice.len(),
        ..ApiError::new(ErrorClass::Auth, detail)
    }
}

/// The exit code of a script that has downloaded some of its files.
const MADE_PROGRESS: i32 = 76;

/// Converts the outcome of a job into its output or an error.
pub(super) fn job_result(
    machine: &ResourceId,
    destination: &SshDestination,
    job: &MachineJob<'_>,
    outcome: JobOutcome,
) -> Result<JobOutput, ApiError> {
    let title = job.title;
    let interrupted_class = if job.mutates {
        ErrorClass::Unknown
    } else {
        ErrorClass::Retryable
    };
    let made_progress = matches!(outcome, JobOutcome::Exited(MADE_PROGRESS, _));
    let (class, message) = match outcome {
        JobOutcome::Exited(0, mut output) => {
            output.stderr = without_keys(&output.stderr);
            return Ok(output);
        }
        JobOutcome::Exited(code, output) => classify_exit(code, job, &output.stderr),
        JobOutcome::NeverStarted => {
            let message = "the connection closes immediately".to_owned();
            (ErrorClass::Retryable, message)
        }
        JobOutcome::Lost(stderr) => (
            interrupted_class,
            format!(
                "the connection was lost during the job: {}",
                without_keys(&stderr)
            ),
        ),
        JobOutcome::Timeout => {
            let limit = job.limit.as_secs();
            (
                interrupted_class,
                format!("it did not finish within {limit} s"),
            )
        }
        JobOutcome::NoProgram(stderr) => {
            let message =
                "the machine needs `sh` and `timeout`, and `sudo` for users other than root";
            (
                ErrorClass::Invalid,
                format!("{message}: {}", without_keys(&stderr)),
            )
        }
        JobOutcome::Local(message) => (
            ErrorClass::Retryable,
            format!("on this computer: {message}"),
        ),
    };
    let message = one_line(&message);
    Err(ApiError {
        made_progress: made_progress && class == ErrorClass::Busy,
        ..ApiError::new(
            class,
            format!("{machine} ({destination}): {title}: {message}"),
        )
    })
}

fn classify_exit(code: i32, job: &MachineJob<'_>, stderr: &str) -> (ErrorClass, String) {
    let mentions = |phrases: &[&str]| phrases.iter().any(|it| stderr.contains(it));
    let detail = without_keys(stderr);
    if mentions(&["No space left on device", "Disk quota exceeded"]) {
        return (ErrorClass::Quota, format!("its disk is full: {detail}"));
    }
    if mentions(&[
        "sudo: a password is required",
        "sudo: a terminal is required",
        // The message of sudo-rs.
        "interactive authentication is required",
        "sudoers",
        "run sudo",
    ]) {
        let message = format!("the user needs `sudo` without a password (NOPASSWD): {detail}");
        return (ErrorClass::Auth, message);
    }
    match code {
        // `scripts/common.sh` uses these codes from sysexits.h: EX_DATAERR, EX_CANTCREAT and EX_TEMPFAIL.
        65 => (ErrorClass::Invalid, detail),
        73 => (ErrorClass::Exists, detail),
        75 | MADE_PROGRESS => (ErrorClass::Busy, detail),
        // The exit codes of timeout(1) and of its SIGKILL. In both cases the job has certainly stopped.
        124 | 137 => {
            let limit = job.limit.as_secs();
            (
                ErrorClass::Retryable,
                format!("killed after {limit} s: {detail}"),
            )
        }
        126 => (
            ErrorClass::Invalid,
            format!("the machine cannot execute it: {detail}"),
        ),
        other => (
            ErrorClass::Retryable,
            format!("exit code {other}: {detail}"),
        ),
    }
}

/// Returns the end of a text, with anything that may be a WireGuard key redacted: 43 base64 characters and `=`. Public
/// keys are also redacted.
fn without_keys(text: &str) -> String {
    let mut start = text.len().saturating_sub(MESSAGE_BYTES);
    while !text.is_char_boundary(start) {
        start += 1;
    }
    // Start at a word boundary, because half a key would not be recognized.
    if start > 0 {
        start += text[start..]
            .find(char::is_whitespace)
            .unwrap_or(text.len() - start);
    }
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '/');
    let (mut clean, mut run) = (String::new(), String::new());
    for c in text[start..].trim().chars().filter(|c| *c != '\r') {
        if is_base64(c) {
            run.push(c);
            continue;
        }
        if c == '=' && run.len() >= 43 {
            run.replace_range(run.len() - 43.., "(key)");
            clean.push_str(&run);
        } else {
            clean.push_str(&run);
            clean.push(c);
        }
        run.clear();
    }
    clean.push_str(&run);
    clean
}

#[cfg(test)]
mod tests;
