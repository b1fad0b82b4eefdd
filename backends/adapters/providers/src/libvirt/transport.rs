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

/// The ssh process, which ends when this is dropped.
pub(super) struct TransportProcess(
    #[expect(dead_code, reason = "dropping it ends the process")] Option<Child>,
);

/// libvirt cannot be reached.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}; {fix}")]
pub(super) struct LibvirtConnectError {
    /// What was tried, and the errors.
    pub(super) what: String,
    /// What the user can do about it.
    pub(super) fix: String,
    /// libvirt runs and refuses this user.
    pub(super) denied: bool,
}

/// Possible sockets, the most likely one first: one daemon for all drivers, or one for each.
pub(super) fn sockets(target: &LibvirtUri) -> Vec<PathBuf> {
    if let Some(socket) = &target.socket {
        return vec![PathBuf::from(socket)];
    }
    let folder = match (target.session, std::env::var_os("XDG_RUNTIME_DIR")) {
        (true, Some(runtime)) => PathBuf::from(runtime).join("libvirt"),
        (true, None) | (false, _) => PathBuf::from("/var/run/libvirt"),
    };
    let names: &[&str] = match target.driver {
        HypervisorDriver::Lxc => &["libvirt-sock", "virtlxcd-sock"],
        HypervisorDriver::Qemu => &["libvirt-sock", "virtqemud-sock"],
        HypervisorDriver::Test => &["libvirt-sock"],
    };
    names.iter().map(|name| folder.join(name)).collect()
}

/// `ssh` is the program for remote hosts.
pub(super) async fn connect(
    target: &LibvirtUri,
    ssh: &str,
) -> Result<LibvirtTransport, LibvirtConnectError> {
    tracing::debug!(uri = target.uri, host = ?target.place, "connecting to libvirt");
    match &target.place {
        LibvirtHost::Local => local(target).await,
        LibvirtHost::Ssh { host, port } => remote(target, ssh, host, *port),
    }
}

async fn local(target: &LibvirtUri) -> Result<LibvirtTransport, LibvirtConnectError> {
    let mut tried = Vec::new();
    let mut denied = false;
    for socket in sockets(target) {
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
                tried.push(format!("{}: {error}", socket.display()));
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
        what: format!(
            "cannot connect to libvirt at {}: {}",
            target.uri,
            tried.join("; ")
        ),
        fix: fix.to_owned(),
        denied,
    })
}

/// The remote command. The URI and the socket contain no characters that a shell interprets.
fn remote_command(target: &LibvirtUri) -> String {
    let uri = &target.uri;
    let tries: Vec<_> = sockets(target)
        .iter()
        .map(|socket| {
            let socket = socket.display();
            format!("[ -S '{socket}' ] && exec nc -U '{socket}'; ")
        })
        .collect();
    let helper = match target.socket {
        // The helper finds the socket itself and accepts no other.
        Some(_) => String::new(),
        None => format!(
            "if command -v virt-ssh-helper >/dev/null 2>&1; then exec virt-ssh-helper '{uri}'; fi; "
        ),
    };
    format!(
        "{helper}{}echo no libvirt socket >&2; exit 1",
        tries.concat()
    )
}

fn remote(
    target: &LibvirtUri,
    ssh: &str,
    host: &str,
    port: Option<u16>,
) -> Result<LibvirtTransport, LibvirtConnectError> {
    let mut command = Command::new(ssh);
    // Gives up on a silent host after a minute, and never asks for a password.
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
        what: format!("`{ssh}` to {host} cannot be run: {error}"),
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
