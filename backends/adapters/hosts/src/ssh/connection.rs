//! One ssh connection to one machine, which all its jobs share.
//!
//! This file starts OpenSSH's master process itself, so that it can kill the process while it connects. The `openssh`
//! crate runs commands over it. `error.rs` classifies the errors.

use super::SshTimeouts;
use super::key_exchange::fast_option;
use super::master::{ConnectError, PRESENTED_KEY_FILE, key_file, master_command};
use crate::destination::{SshDestination, SshIdentity};
use crate::host_keys::{self, AcceptedKeys};
use crate::job::{JobOutput, MachineJob, shell_quoted};
use crate::socket_directory;
use openssh::{Error, Session, Stdio};
use quorate_model::resource::ResourceId;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};

/// How many bytes of an upload are read at once. Each read is handed to another thread and back.
const UPLOAD_BUFFER: usize = 512 << 10;

/// How many bytes at the end of standard error are kept.
const STDERR_TAIL: usize = 4 << 10;

/// How many bytes of standard output are kept. A probe with 1000 peers has 300 KiB.
const MAX_STDOUT_BYTES: u64 = 8 << 20;

/// Extra time after a job's limit, for the machine to kill the job and report it.
const GRACE: Duration = Duration::from_secs(15);

#[derive(Debug, thiserror::Error)]
pub(super) enum ForwardError {
    #[error(transparent)]
    Ssh(#[from] Error),
    #[error("no response")]
    NoResponse,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum JobOutcome {
    /// The job exited with this code.
    Exited(i32, JobOutput),
    /// The job did not start, because the connection was dead.
    NeverStarted,
    /// The connection broke during the job, or a signal killed the job. Contains the standard error so far.
    Lost(String),
    /// The job did not finish within its limit.
    Timeout,
    /// The machine has no `sh`, `timeout` or `sudo`.
    NoProgram(String),
    /// This computer cannot read the input or start ssh.
    Local(String),
}

/// The last hop to a private machine: a channel in the connection to a jump node. All private machines share that
/// connection, so they count toward neither the jump node's `MaxStartups` nor its `MaxSessions`.
pub(super) struct JumpHop {
    pub(super) connection: Arc<SshConnection>,
    pub(super) address: Ipv4Addr,
}

impl JumpHop {
    /// Makes `ssh` connect through the jump node, whatever the user's configuration says about the private address.
    fn configure(&self, ssh: &mut tokio::process::Command) {
        let socket = self.connection.session.control_socket().to_string_lossy();
        // Both ssh processes expand `%`.
        let socket = shell_quoted(&socket.replace('%', "%%%%"));
        // If the shared connection has died, ssh must not open its own connection without the pinned key.
        let proxy = format!(
            "ProxyCommand=ssh -F /dev/null -o ProxyCommand=false -S {socket} -W {}:%p jump-node",
            self.address
        );
        // ssh runs the command with the user's shell, which is `nologin` for many service accounts.
        ssh.env("SHELL", "/bin/sh");
        ssh.args(["-o", "ProxyUseFdpass=no", "-o", &proxy]);
    }
}

pub(super) struct SshConnection {
    session: Session,
    destination: SshDestination,
    new_host_key: Option<String>,
    /// Keeps the connection to the jump node open.
    _hop: Option<JumpHop>,
}

impl SshConnection {
    /// Starts the master process, and waits until it has logged in.
    pub(super) async fn open(
        machine: &ResourceId,
        destination: &SshDestination,
        keys: &AcceptedKeys,
        timeouts: SshTimeouts,
        fast_login: bool,
        hop: Option<JumpHop>,
    ) -> Result<Self, ConnectError> {
        let local_error = |error: io::Error| ConnectError::Local(error.to_string());
        let dir = socket_directory::create("quorate-ssh-").map_err(local_error)?;
        let known_hosts_path = dir.path().join("known_hosts");
        let known_hosts = keys.known_hosts(machine).map_err(ConnectError::HostKey)?;
        fs::write(&known_hosts_path, known_hosts).map_err(local_error)?;
        let key_file = key_file(&destination.key, dir.path())?;

        let command = || master_command(machine, destination, keys, timeouts, dir.path());
        let mut ssh = command();
        if fast_login && let Some(option) = fast_option(command(), &destination.address).await {
            ssh.arg("-o").arg(option);
        }
        if let Some(hop) = &hop {
            hop.configure(&mut ssh);
        }
        if let Some(path) = &key_file {
            ssh.args(["-o", "IdentitiesOnly=yes", "-i"]).arg(path);
        }
        ssh.arg("--").arg(&destination.address);
        let limit = timeouts.connect * 2;
        let status = tokio::time::timeout(limit, ssh.status()).await;
        if let (SshIdentity::Text(_), Some(path)) = (&destination.key, &key_file) {
            fs::remove_file(path).map_err(local_error)?;
        }
        let status = status
            .map_err(|_| ConnectError::Timeout(limit))?
            .map_err(|error| {
                ConnectError::Local(format!(
                    "`ssh` does not start ({error}): install an OpenSSH client"
                ))
            })?;
        if !status.success() {
            let log = fs::read(dir.path().join("log")).map_err(local_error)?;
            return Err(ConnectError::Ssh(
                String::from_utf8_lossy(&log).into_owned(),
            ));
        }
        let missing = || ConnectError::Local("ssh did not write its host key".to_owned());
        let new_host_key = match keys {
            AcceptedKeys::Pinned(_) => None,
            AcceptedKeys::Any => {
                let known_hosts = fs::read_to_string(&known_hosts_path).map_err(local_error)?;
                Some(host_keys::learned_key(machine, &known_hosts).ok_or_else(missing)?)
            }
            AcceptedKeys::Known(_) => {
                let presented =
                    fs::read_to_string(dir.path().join(PRESENTED_KEY_FILE)).map_err(local_error)?;
                Some(host_keys::plain_key(&presented).ok_or_else(missing)?)
            }
        };
        Ok(Self {
            session: Session::new_process_mux(dir),
            destination: destination.clone(),
            new_host_key,
            _hop: hop,
        })
    }

    /// The messages of the master process so far.
    pub(super) fn log(&self) -> String {
        let path = self.session.control_socket().with_file_name("log");
        String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
    }

    /// The host key, if the machine had no pinned key.
    pub(super) fn new_host_key(&self) -> Option<&str> {
        self.new_host_key.as_deref()
    }

    /// Whether this is a connection to `destination`. The connection may be dead.
    pub(super) fn leads_to(&self, destination: &SshDestination) -> bool {
        self.destination == *destination && self.session.control_socket().exists()
    }

    /// Forwards a local socket to an address that the machine can reach, for as long as the connection lives.
    pub(super) async fn forward(
        &self,
        socket: &Path,
        to: SocketAddrV4,
    ) -> Result<(), ForwardError> {
        let local = openssh::ForwardType::Local;
        let request = self
            .session
            .request_port_forward(local, socket, SocketAddr::from(to));
        match tokio::time::timeout(GRACE, request).await {
            Ok(response) => Ok(response?),
            Err(_) => Err(ForwardError::NoResponse),
        }
    }

    /// Runs a command or a shell as the login user, with this process's standard input and output.
    pub(super) async fn attach(
        &self,
        command: &[String],
        force_terminal: bool,
    ) -> io::Result<ExitStatus> {
        let mut ssh = tokio::process::Command::new("ssh");
        // If the shared connection has died, ssh must not open its own connection without the pinned key.
        ssh.args(["-F", "/dev/null", "-o", "ProxyCommand=false", "-S"])
            .arg(self.session.control_socket())
            .args(force_terminal.then_some("-t"))
            .args(["--", &self.destination.address])
            .args(command);
        ssh.kill_on_drop(true).status().await
    }

    /// Runs a job as root.
    pub(super) async fn run(
        &self,
        destination: &SshDestination,
        job: &MachineJob<'_>,
    ) -> JobOutcome {
        if !self.session.control_socket().exists() {
            return JobOutcome::NeverStarted;
        }
        let text = job.text();
        // The machine kills the job at its limit, so that it does not continue unnoticed.
        let limit = job.limit.as_secs().max(1).to_string();
        let mut words = vec!["timeout", "-k", "5", &limit, "sh"];
        // Only the machine knows whether the user is root.
        let elevate = "if [ \"$(id -u)\" = 0 ]; then exec \"$@\"; else exec sudo -n \"$@\"; fi";
        match job.input {
            Some(_) => words.extend(["-c", &text]),
            None => words.push("-s"),
        }
        let mut command = self.session.command("sh");
        command.args(["-c", elevate, "sh"]).args(words);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let input = match job.input {
            Some(path) => JobInput::File(path.to_owned()),
            None => JobInput::Text(text.clone()),
        };
        assert_eq!(
            self.destination, *destination,
            "a connection is used for its own destination"
        );
        match tokio::time::timeout(job.limit + GRACE, run_command(command, input)).await {
            Ok(outcome) => outcome,
            Err(_) => JobOutcome::Timeout,
        }
    }
}

enum JobInput {
    Text(String),
    File(PathBuf),
}

type RemoteCommand<'a> = openssh::OwningCommand<&'a Session>;

async fn run_command(mut command: RemoteCommand<'_>, input: JobInput) -> JobOutcome {
    let mut child = match command.spawn().await {
        Ok(child) => child,
        Err(error) => return JobOutcome::Local(error.to_string()),
    };
    let (Some(mut stdin), Some(stdout), Some(stderr)) = (
        child.stdin().take(),
        child.stdout().take(),
        child.stderr().take(),
    ) else {
        unreachable!("all three are pipes");
    };
    let write_input = async move {
        // A job that exits early does not read all its input. Its exit code gives the reason.
        match input {
            JobInput::Text(text) => drop(stdin.write_all(text.as_bytes()).await),
            JobInput::File(path) => {
                let file = tokio::fs::File::open(path).await?;
                let mut file = BufReader::with_capacity(UPLOAD_BUFFER, file);
                drop(tokio::io::copy_buf(&mut file, &mut stdin).await);
            }
        }
        io::Result::Ok(())
    };
    let (input_result, stdout, stderr) =
        tokio::join!(write_input, read_head(stdout), read_tail(stderr));
    let exit = child.wait().await;
    if let Err(error) = input_result {
        return JobOutcome::Local(error.to_string());
    }
    match exit {
        Ok(status) => match status.code() {
            Some(code) => JobOutcome::Exited(code, JobOutput { stdout, stderr }),
            None => JobOutcome::Lost(stderr),
        },
        Err(Error::Remote(error)) if error.kind() == io::ErrorKind::NotFound => {
            JobOutcome::NoProgram(stderr)
        }
        Err(Error::RemoteProcessTerminated | Error::Disconnected) if never_started(&stderr) => {
            JobOutcome::NeverStarted
        }
        Err(_) => JobOutcome::Lost(stderr),
    }
}

/// Whether the job never started: either the command found no master process and tried to connect to a host called
/// `none`, or the server allows the master no more channels.
fn never_started(stderr: &str) -> bool {
    [
        "Could not resolve hostname none",
        "Control socket connect",
        "Session open refused",
    ]
    .iter()
    .any(|sign| stderr.contains(sign))
}

/// Reads a stream to its end, and keeps the first [`MAX_STDOUT_BYTES`].
async fn read_head(stream: impl AsyncRead + Unpin) -> String {
    let mut bytes = Vec::new();
    let mut limited = stream.take(MAX_STDOUT_BYTES);
    // An error here means that the connection has closed, which the command's exit status also shows.
    drop(limited.read_to_end(&mut bytes).await);
    // The rest is read and dropped, so that the other side is not blocked.
    let rest = tokio::io::copy(&mut limited.into_inner(), &mut tokio::io::sink()).await;
    if let Ok(dropped @ 1..) = rest {
        bytes.extend(format!("\n(truncated: {dropped} more bytes were discarded)\n").bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Reads a stream to its end, and keeps the last [`STDERR_TAIL`] bytes.
async fn read_tail(mut stream: impl AsyncRead + Unpin) -> String {
    let (mut bytes, mut chunk) = (Vec::new(), vec![0; STDERR_TAIL]);
    while let Ok(count @ 1..) = stream.read(&mut chunk).await {
        bytes.extend_from_slice(&chunk[..count]);
        let excess = bytes.len().saturating_sub(STDERR_TAIL);
        bytes.drain(..excess);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
