//! Runs the command that prints the access key of a profile: its `credential_process`, or the AWS CLI.
//!
//! No message quotes the output of a command or the arguments of a `credential_process`, because each
//! may contain secrets. Source of the format: `ProcessProvider` of botocore.

use super::AwsKey;
use jiff::Timestamp;
use quorate_adapter_contract::{PreflightProblem, Secret};
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::process::{Output, Stdio};
use std::thread;
use std::time::Duration;
use tokio::process::Command;
use tokio::runtime::Builder;
use tokio::time::timeout;

const INSTALL_FIX: &str = "install version 2 of the AWS CLI in a directory of PATH";

/// Lower-case phrases in a command's error output, and the causes that they indicate.
const CAUSES: [(&str, &str); 6] = [
    (
        "invalid choice",
        "it may be too old to support these arguments",
    ),
    ("expired", "the login has expired"),
    ("error loading sso token", "you are not logged in"),
    ("accessdenied", "AWS denies access"),
    ("no credentials found", "it finds no credentials"),
    ("could not connect", "it cannot reach AWS"),
];

/// A login method other than a static key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum LoginMethod {
    Role,
    WebIdentity,
    SingleSignOn,
    Console,
    Process,
}

impl LoginMethod {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Role => "a role",
            Self::WebIdentity => "a web identity",
            Self::SingleSignOn => "single sign-on",
            Self::Console => "`aws login`",
            Self::Process => "`credential_process`",
        }
    }
}

/// An access key in the JSON form that the commands print.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct KeyFields {
    pub(super) access_key_id: String,
    pub(super) secret_access_key: String,
    pub(super) session_token: Option<String>,
}

impl From<KeyFields> for AwsKey {
    fn from(fields: KeyFields) -> Self {
        let session = fields.session_token.filter(|token| !token.is_empty());
        Self {
            id: fields.access_key_id,
            secret: Secret::new(fields.secret_access_key),
            session_token: session.map(Secret::new),
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CommandOutput {
    version: u32,
    #[serde(flatten)]
    key: KeyFields,
    expiration: Option<String>,
}

/// An access key with its expiry time.
#[derive(Debug)]
pub(super) struct ExpiringKey {
    pub(super) key: AwsKey,
    /// A Unix timestamp in seconds, or `None` if the key does not expire.
    pub(super) expires: Option<i64>,
}

/// A command that prints an access key. It inherits the environment of this process.
#[derive(Serialize, Deserialize)]
pub(super) struct KeyCommand {
    pub(super) profile: String,
    pub(super) method: LoginMethod,
    pub(super) program: String,
    pub(super) arguments: Vec<String>,
    /// The user's PATH.
    pub(super) path: Option<String>,
}

impl KeyCommand {
    /// Runs the command and blocks until it exits. Kills it after `time_limit`.
    pub(super) fn run(&self, time_limit: Duration) -> Result<ExpiringKey, PreflightProblem> {
        let started = Timestamp::now().as_second();
        let output = self.output(time_limit);
        let output = output.map_err(|error| self.io_problem(&error, time_limit))?;
        if !output.status.success() {
            let stderr = String::from_utf8_lossy(&output.stderr).to_lowercase();
            let matched = CAUSES.iter().find(|(phrase, _)| stderr.contains(*phrase));
            let cause = matched.map_or_else(String::new, |(_, cause)| format!(": {cause}"));
            return Err(self.problem(&format!("fails ({}){cause}", output.status)));
        }
        let key = parse_key(&output.stdout);
        let key =
            key.ok_or_else(|| self.problem("does not print an access key in format version 1"))?;
        if key.expires.is_some_and(|expiry| expiry <= started) {
            return Err(
                self.problem("prints a key that has expired according to this machine's clock")
            );
        }
        Ok(key)
    }

    fn output(&self, time_limit: Duration) -> io::Result<Output> {
        let run = || -> io::Result<Output> {
            let mut command = Command::new(&self.program);
            command.args(&self.arguments);
            command.stdin(Stdio::null()).kill_on_drop(true);
            if let Some(path) = &self.path {
                command.env("PATH", path);
            }
            if self.method != LoginMethod::Process {
                command.env("AWS_EC2_METADATA_DISABLED", "true");
            }
            let runtime = Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async { timeout(time_limit, command.output()).await })?
        };
        // The caller may be inside another runtime, whose threads cannot start a second one.
        let joined = thread::scope(|scope| scope.spawn(run).join());
        joined.expect("running a command does not panic")
    }

    fn io_problem(&self, error: &io::Error, time_limit: Duration) -> PreflightProblem {
        match error.kind() {
            ErrorKind::TimedOut => self.problem(&format!(
                "does not finish within {} s",
                time_limit.as_secs()
            )),
            ErrorKind::NotFound if self.method != LoginMethod::Process => PreflightProblem {
                fix: INSTALL_FIX.to_owned(),
                ..self.problem("is not installed")
            },
            _ => self.problem(&format!("cannot start: {error}")),
        }
    }

    fn problem(&self, cause: &str) -> PreflightProblem {
        let (profile, method) = (&self.profile, self.method.name());
        let details_hint = || format!("run `aws {}` to see the details", self.arguments.join(" "));
        let login = |verb: &str| {
            format!(
                "run `aws {verb} --profile {profile}`, or {}",
                details_hint()
            )
        };
        let fix = match self.method {
            LoginMethod::Role | LoginMethod::WebIdentity => details_hint(),
            LoginMethod::SingleSignOn => login("sso login"),
            LoginMethod::Console => login("login"),
            LoginMethod::Process => "run that command yourself to see the details".to_owned(),
        };
        let program = match self.method {
            LoginMethod::Process => "its command",
            _ => "the AWS CLI",
        };
        PreflightProblem {
            what: format!("the AWS profile `{profile}` uses {method}, and {program} {cause}"),
            fix,
        }
    }
}

/// Parses a command's output. Returns `None` instead of the parser's error, which might quote part of the key.
fn parse_key(output: &[u8]) -> Option<ExpiringKey> {
    let parsed: CommandOutput = serde_json::from_slice(output).ok()?;
    let expiry = parsed.expiration.map(|text| text.parse::<Timestamp>());
    let expires = expiry.transpose().ok()?.map(|expiry| expiry.as_second());
    let key = AwsKey::from(parsed.key);
    (parsed.version == 1).then_some(ExpiringKey { key, expires })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(script: &str, time_limit: Duration) -> String {
        let command = KeyCommand {
            profile: "ops".to_owned(),
            method: LoginMethod::Process,
            program: "sh".to_owned(),
            arguments: vec!["-c".to_owned(), script.to_owned()],
            path: None,
        };
        let PreflightProblem { what, fix } = command.run(time_limit).unwrap_err();
        format!("{what}; {fix}")
    }

    #[test]
    fn failure_names_the_profile_and_the_cause_but_no_secret() {
        let print = |rest: &str| {
            format!(r#"echo '{{"AccessKeyId": "a", "SecretAccessKey": "hunter2", {rest}}}'"#)
        };
        let cases = [
            (
                "echo hunter2; echo hunter2 has expired >&2; exit 3".to_owned(),
                "3): the login has expired",
            ),
            ("echo hunter2".to_owned(), "does not print an access key"),
            (print(r#""Version": 2"#), "does not print an access key"),
            (
                print(r#""Version": 1, "Expiration": "hunter2""#),
                "does not print an access key",
            ),
            (
                print(r#""Version": 1, "Expiration": "2001-01-01T00:00:00+00:00""#),
                "a key that has expired",
            ),
        ];
        for (script, cause) in cases {
            let text = failure(&script, Duration::from_secs(180));
            assert!(text.contains("`ops`") && text.contains(cause), "{text}");
            assert!(!text.contains("hunter2"), "{text}");
        }
    }

    #[test]
    fn command_that_hangs_is_killed() {
        let text = failure("exec sleep 600", Duration::from_millis(50));
        assert!(text.contains("does not finish within"), "{text}");
    }
}
