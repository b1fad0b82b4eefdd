//! The byte stream to libvirt: a local socket, or the standard streams of ssh.
//!
//! Over ssh, libvirt's own `virt-ssh-helper` finds the remote socket; on old versions `nc` connects
//! to it. ssh uses the user's own keys, agent, jump hosts and known hosts, and never asks for
//! input.

use super::uri::{HypervisorDriver, LibvirtHost, LibvirtUri};
use std::path::PathBuf;
use std::process::Stdio;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::UnixStream;
use tokio::process::{Child, ChildStderr, Command};

pub(super) struct LibvirtTransport {
    pub(super) input: Box<dyn AsyncRead + Send + Unpin>,
    pub(super) output: Box<dyn AsyncWrite + Send + Unpin>,
    /// Error output of the ssh process.
    pub(super) stderr: Option<ChildStderr>,
    pub(super) process: TransportProcess,
}

/// The ssh process, which is killed on drop.
pub(super) struct TransportProcess(
    #[expect(dead_code, reason = "dropping it ends the process")] Option<Child>,
);

/// libvirt cannot be reached.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}; {fix}")]
pub(super) struct LibvirtConnectError {
    /// The connection attempts and their errors.
    pub(super) message: String,
    /// How the user can fix the problem.
    pub(super) fix: String,
    /// Whether the user was denied access to libvirt's socket.
    pub(super) denied: bool,
}

/// Returns the candidate sockets, most likely first: the monolithic daemon's, then the per-driver daemon's.
pub(super) fn socket_paths(target: &LibvirtUri) -> Vec<PathBuf> {
    if let Some(socket) = &target.socket {
        return vec![PathBuf::from(socket)];
    }
    let dir = match (target.session, std::env::var_os("XDG_RUNTIME_DIR")) {
        (true, Some(runtime)) => PathBuf::from(runtime).join("libvirt"),
        (true, None) | (false, _) => PathBuf::from("/var/run/libvirt"),
    };
    let names: &[&str] = match target.driver {
        HypervisorDriver::Lxc => &["libvirt-sock", "virtlxcd-sock"],
        HypervisorDriver::Qemu => &["libvirt-sock", "virtqemud-sock"],
        HypervisorDriver::Test => &["libvirt-sock"],
    };
    names.iter().map(|name| dir.join(name)).collect()
}

/// Connects to libvirt. `ssh` is the program that is used for remote hosts.
pub(super) async fn connect(
    target: &LibvirtUri,
    ssh: &str,
) -> Result<LibvirtTransport, LibvirtConnectError> {
    tracing::debug!(uri = target.uri, host = ?target.host, "connecting to libvirt");
    match &target.host {
        LibvirtHost::Local => connect_local(target).await,
        LibvirtHost::Ssh { host, port } => connect_ssh(target, ssh, host, *port),
    }
}

async fn connect_local(target: &LibvirtUri) -> Result<LibvirtTransport, LibvirtConnectError> {
    let mut failures = Vec::new();
    let mut denied = false;
    for socket in socket_paths(target) {
        match UnixStream::connect(&socket).await {
            Ok(stream) => {
                let (input, output) = stream.into_split();
                return Ok(LibvirtTransport {
                    input: Box::new(input),
                    output: Box::new(output),
                    stderr: None,
                    process: TransportProcess(None),
                });
            }
            Err(error) => {
                denied |= error.kind() == std::io::ErrorKind::PermissionDenied;
                failures.push(format!("{}: {error}", socket.display()));
            }
        }
    }
    let fix = match (denied, target.driver) {
        _ if cfg!(not(target_os = "linux")) => {
            "use libvirt on a Linux host: set `endpoint` to `qemu+ssh://USER@HOST/system`"
        }
        (true, _) => "grant this user access: `sudo usermod -aG libvirt $USER`, then log in again",
        (false, HypervisorDriver::Lxc) => {
            "start libvirt: `sudo systemctl start libvirtd` (or `virtlxcd`), from the packages \
             libvirt-daemon-system and libvirt-daemon-driver-lxc"
        }
        (false, HypervisorDriver::Qemu) => {
            "start libvirt: `sudo systemctl start libvirtd` (or `virtqemud`), from the packages \
             libvirt-daemon-system and libvirt-daemon-driver-qemu"
        }
        (false, HypervisorDriver::Test) => {
            "start libvirt: `sudo systemctl start libvirtd`, from the package \
             libvirt-daemon-system"
        }
    };
    Err(LibvirtConnectError {
        message: format!(
            "cannot connect to libvirt at {}: {}",
            target.uri,
            failures.join("; ")
        ),
        fix: fix.to_owned(),
        denied,
    })
}

/// Returns the command to run over ssh. The URI and the socket path contain no shell metacharacters.
fn remote_command(target: &LibvirtUri) -> String {
    let uri = &target.uri;
    let attempts: Vec<_> = socket_paths(target)
        .iter()
        .map(|socket| {
            let socket = socket.display();
            format!("[ -S '{socket}' ] && exec nc -U '{socket}'; ")
        })
        .collect();
    let helper = match target.socket {
        // The helper finds the socket itself and cannot be given another path.
        Some(_) => String::new(),
        None => format!(
            "if command -v virt-ssh-helper >/dev/null 2>&1; then exec virt-ssh-helper '{uri}'; fi; "
        ),
    };
    format!(
        "{helper}{}echo no libvirt socket >&2; exit 1",
        attempts.concat()
    )
}

fn connect_ssh(
    target: &LibvirtUri,
    ssh: &str,
    host: &str,
    port: Option<u16>,
) -> Result<LibvirtTransport, LibvirtConnectError> {
    let mut command = Command::new(ssh);
    // Give up on an unresponsive host after a minute, and never prompt for a password.
    command.args(["-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=20"]);
    command.args([
        "-o",
        "ServerAliveInterval=20",
        "-o",
        "ServerAliveCountMax=3",
    ]);
    if let Some(port) = port {
        command.args(["-p", &port.to_string()]);
    }
    command.arg("--").arg(host).arg(remote_command(target));
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| LibvirtConnectError {
        message: format!("`{ssh}` to {host} cannot be run: {error}"),
        fix: "install OpenSSH's client".to_owned(),
        denied: false,
    })?;
    let input = child.stdout.take().expect("the command has a pipe");
    let output = child.stdin.take().expect("the command has a pipe");
    Ok(LibvirtTransport {
        input: Box::new(input),
        output: Box::new(output),
        stderr: child.stderr.take(),
        process: TransportProcess(Some(child)),
    })
}
