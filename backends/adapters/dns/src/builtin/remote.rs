//! Reads and writes the configuration file on a name server's machine, over SSH.
//!
//! This module runs the user's ssh with the user's keys, agents, jump hosts and known hosts, and disables prompts. The
//! scripts need only tools that every Linux has (`sh`, `flock`, `sha256sum`). A lock held over a connection could
//! outlive the connection, so the file is replaced under a short lock, and only if it has not changed since it was
//! read.

use quorate_adapter_contract::SshAddress;
use quorate_model::call::{ApiError, ErrorClass};
use sha2::{Digest, Sha256};
use std::fmt;
use std::io::{self, Write as _};
use std::process::{Command, Output, Stdio};
use std::time::Instant;

// The exit codes of the scripts, following sysexits.h.
const NO_DIRECTORY: i32 = 66;
const NO_TOOL: i32 = 69;
const CHANGED: i32 = 75;
const NOT_ALLOWED: i32 = 77;
/// The exit code of ssh itself: the script did not start, or its result is unknown.
const NO_CONNECTION: i32 = 255;

// These scripts are passed to the remote shell in single quotes, so they must contain none. $1 is the directory.
const READ_SCRIPT: &str = "cd \"$1\" || exit 66; [ ! -e zones.json ] || cat zones.json || exit 77";
const WRITABLE_SCRIPT: &str = "cd \"$1\" || exit 66; \
    command -v flock >/dev/null && command -v sha256sum >/dev/null || exit 69; \
    : >>.zones.lock || exit 77";
/// Replaces the file with standard input. $2 is the digest of the file as it was read, and $3 is the digest of the new
/// file.
const WRITE_SCRIPT: &str = "cd \"$1\" || exit 66; umask 022; exec 9>>.zones.lock || exit 77; \
    flock -w 10 9 || exit 75; \
    sum() { sha256sum | cut -d \" \" -f 1; }; \
    now=zones.json; [ -e $now ] || now=/dev/null; \
    [ \"$(sum <$now)\" = \"$2\" ] || exit 75; \
    cat >.zones.json.new || exit 77; \
    [ \"$(sum <.zones.json.new)\" = \"$3\" ] || exit 75; \
    sync .zones.json.new && mv -f .zones.json.new zones.json && sync .";

const FORMAT_HINT: &str = "write it like `ssh://root@ns1.example.com/etc/quorate/dns`";

/// Why a string does not name a directory on another machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum RemoteDirectoryError {
    #[error("the directory is missing: {FORMAT_HINT}")]
    NoDirectory,
    #[error("`{0}` is not a host: {FORMAT_HINT}")]
    Host(String),
    /// The directory is the root, or contains a character that the remote shell might interpret.
    #[error("`{0}` is not a plain directory: {FORMAT_HINT}")]
    Directory(String),
}

#[derive(Debug, Clone)]
pub(super) struct RemoteDirectory {
    /// `user@host:port` as configured, for messages.
    host: String,
    address: SshAddress,
    directory: String,
    /// The ssh program.
    ssh: String,
}

impl RemoteDirectory {
    /// Parses `user@host:port/directory`, without the scheme.
    ///
    /// # Errors
    /// If `text` is malformed. The error shows the expected form.
    pub(super) fn parse(text: &str) -> Result<Self, RemoteDirectoryError> {
        let Some(slash) = text.find('/').filter(|_| text.len() > 1) else {
            return Err(RemoteDirectoryError::NoDirectory);
        };
        let (host, directory) = text.split_at(slash);
        let Some(address) = SshAddress::parse(host) else {
            return Err(RemoteDirectoryError::Host(host.to_owned()));
        };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-+@".contains(c);
        if !directory.chars().all(is_plain) || directory == "/" {
            return Err(RemoteDirectoryError::Directory(directory.to_owned()));
        }
        Ok(Self {
            host: host.to_owned(),
            address,
            directory: directory.to_owned(),
            ssh: "ssh".to_owned(),
        })
    }

    /// Returns the file's contents, which are empty if the file does not exist yet.
    pub(super) fn read(&self) -> Result<Vec<u8>, ApiError> {
        self.run_checked(READ_SCRIPT, &[], &[])
            .map(|output| output.stdout)
    }

    /// Replaces the file if its contents still equal `previous`.
    pub(super) fn write(&self, text: &[u8], previous: &[u8]) -> Result<(), ApiError> {
        let sums = [digest(previous), digest(text)];
        self.run_checked(WRITE_SCRIPT, &sums, text).map(drop)
    }

    pub(super) fn check_writable(&self) -> Result<(), ApiError> {
        self.run_checked(WRITABLE_SCRIPT, &[], &[]).map(drop)
    }

    fn run_checked(&self, script: &str, args: &[String], input: &[u8]) -> Result<Output, ApiError> {
        let started = Instant::now();
        let output = self.run(script, args, input).map_err(|error| {
            let text = format!("{self}: cannot run {}: {error}", self.ssh);
            ApiError::new(ErrorClass::Invalid, text)
        })?;
        let (status, ms) = (output.status.code(), started.elapsed().as_millis() as u64);
        tracing::debug!(directory = %self, script, status, ms, "answered");
        match output.status.code() {
            Some(0) => Ok(output),
            code => Err(self.api_error(code, &String::from_utf8_lossy(&output.stderr))),
        }
    }

    fn run(&self, script: &str, args: &[String], input: &[u8]) -> io::Result<Output> {
        let mut ssh = Command::new(&self.ssh);
        ssh.args(["-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10"]);
        ssh.args(["-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3"]);
        let args = args.join(" ");
        if let Some(port) = self.address.port {
            ssh.args(["-p", &port.to_string()]);
        }
        ssh.args(["--", &self.address.host])
            .arg(format!("sh -c '{script}' sh '{}' {args}", self.directory));
        ssh.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = ssh.stderr(Stdio::piped()).spawn()?;
        // The file is small, so writing it cannot block on the output. If the script ends early,
        // its exit code says why.
        drop(child.stdin.take().map(|mut stdin| stdin.write_all(input)));
        child.wait_with_output()
    }

    fn api_error(&self, code: Option<i32>, stderr: &str) -> ApiError {
        let stderr = stderr.trim();
        let login_errors = ["Permission denied", "Host key verification failed"];
        let (class, what) = match code {
            Some(NO_DIRECTORY) => (ErrorClass::Invalid, "the directory does not exist"),
            Some(NO_TOOL) => (ErrorClass::Invalid, "the machine needs flock and sha256sum"),
            Some(CHANGED) => (
                ErrorClass::Retryable,
                "another program is changing the file",
            ),
            Some(NOT_ALLOWED) => (ErrorClass::Auth, "this user has no write permission there"),
            Some(NO_CONNECTION) if login_errors.iter().any(|it| stderr.contains(it)) => {
                (ErrorClass::Auth, "the SSH login failed")
            }
            Some(NO_CONNECTION) => (ErrorClass::Retryable, "no connection"),
            Some(_) | None => (ErrorClass::Retryable, "the command failed"),
        };
        let stderr = if stderr.is_empty() {
            String::new()
        } else {
            format!(": {stderr}")
        };
        ApiError::new(class, format!("{self}: {what}{stderr}"))
    }
}

impl fmt::Display for RemoteDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ssh://{}{}", self.host, self.directory)
    }
}

fn digest(bytes: &[u8]) -> String {
    format!("{:x}", Sha256::digest(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_testing::write_program;
    use std::fs;

    /// Returns a "remote" directory on this machine, with a fake ssh that runs the command in a local shell.
    fn local_remote() -> (tempfile::TempDir, RemoteDirectory) {
        let dir = tempfile::tempdir().unwrap();
        let ssh = dir.path().join("ssh");
        let stand_in =
            "#!/bin/sh\nwhile [ \"$1\" != -- ]; do shift; done\nshift 2\nexec sh -c \"$*\"";
        write_program(&ssh, stand_in);
        fs::create_dir(dir.path().join("dns")).unwrap();
        let directory = dir.path().join("dns").display().to_string();
        let mut remote = RemoteDirectory::parse(&format!("root@ns1{directory}")).unwrap();
        remote.ssh = ssh.display().to_string();
        (dir, remote)
    }

    #[test]
    fn parse_accepts_ssh_endpoints_and_refuses_others() {
        for good in [
            "admin@ns1.example.com:2222/etc/quorate/dns",
            "ns1/etc/quorate/dns",
            "root@[2001:db8::1]:2222/srv",
        ] {
            assert_eq!(
                RemoteDirectory::parse(good).unwrap().to_string(),
                format!("ssh://{good}")
            );
        }
        for bad in [
            "ns1",
            "ns1/",
            "-oProxyCommand=x/dns",
            "root@-oProxyCommand/dns",
            "a@b@c/dns",
            "ns1:x/dns",
            "ns1/it's",
            "/dns",
        ] {
            assert!(RemoteDirectory::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn write_replaces_only_the_content_that_was_read() {
        let (dir, remote) = local_remote();
        remote.check_writable().unwrap();
        assert_eq!(remote.read().unwrap(), b"");
        remote.write(b"{\"one\": 1}\n", b"").unwrap();
        assert_eq!(remote.read().unwrap(), b"{\"one\": 1}\n");
        // The file has changed meanwhile.
        let error = remote.write(b"{}\n", b"").unwrap_err();
        assert_eq!(error.class, ErrorClass::Retryable);
        remote.write(b"{}\n", b"{\"one\": 1}\n").unwrap();
        let file = dir.path().join("dns").join("zones.json");
        assert_eq!(fs::read(file).unwrap(), b"{}\n");
    }

    #[test]
    fn read_classifies_errors_of_ssh_and_the_directory() {
        let (dir, mut remote) = local_remote();
        let class = |remote: &RemoteDirectory| remote.read().unwrap_err().class;
        fs::remove_dir_all(dir.path().join("dns")).unwrap();
        assert_eq!(class(&remote), ErrorClass::Invalid);
        for (stderr, expected) in [
            ("Permission denied (publickey).", ErrorClass::Auth),
            (
                "connect to host ns1 port 22: Connection refused",
                ErrorClass::Retryable,
            ),
        ] {
            let script = format!("#!/bin/sh\necho '{stderr}' >&2\nexit 255");
            write_program(remote.ssh.as_ref(), &script);
            assert_eq!(class(&remote), expected, "{stderr}");
            assert!(
                remote
                    .read()
                    .unwrap_err()
                    .detail
                    .contains("ssh://root@ns1/")
            );
        }
        "/nowhere/ssh".clone_into(&mut remote.ssh);
        assert_eq!(class(&remote), ErrorClass::Invalid);
    }
}
