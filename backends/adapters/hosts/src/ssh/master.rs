//! The command line of OpenSSH's master process, and why that process may fail to connect.

use super::SshTimeouts;
use crate::destination::{SshDestination, SshIdentity};
use crate::host_keys::{self, AcceptedKeys, InvalidHostKey};
use quorate_model::resource::ResourceId;
use std::fs;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// The file with the host key that the machine presented, if several keys were acceptable.
pub(super) const PRESENTED_KEY_FILE: &str = "shown";

/// Why a connection cannot be opened.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ConnectError {
    /// ssh failed with these messages.
    Ssh(String),
    /// The login took longer than this limit.
    Timeout(Duration),
    /// Something is wrong on this computer.
    Local(String),
    /// The private key file is missing or not readable.
    KeyFile(String),
    /// An expected host key of the machine cannot be parsed.
    HostKey(InvalidHostKey),
}

/// Returns the path of the private key for ssh. A key given as text is written to a private temporary file.
pub(super) fn key_file(key: &SshIdentity, dir: &Path) -> Result<Option<PathBuf>, ConnectError> {
    match key {
        SshIdentity::Agent => Ok(None),
        SshIdentity::File(path) => match fs::File::open(path) {
            Ok(_) => Ok(Some(path.clone())),
            Err(error) => Err(ConnectError::KeyFile(format!(
                "{}: {error}",
                path.display()
            ))),
        },
        SshIdentity::Text(text) => {
            let path = dir.join("key");
            let mut file = fs::OpenOptions::new();
            let written = file
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&path)
                .and_then(|mut file| file.write_all(format!("{}\n", text.trim()).as_bytes()));
            written.map_err(|error| ConnectError::Local(error.to_string()))?;
            Ok(Some(path))
        }
    }
}

/// The command of the master process, without key and destination. These options take precedence over the user's ssh
/// configuration, which is also read.
pub(super) fn master_command(
    machine: &ResourceId,
    destination: &SshDestination,
    keys: &AcceptedKeys,
    timeouts: SshTimeouts,
    dir: &Path,
) -> Command {
    let mut ssh = Command::new("ssh");
    ssh.env("LC_ALL", "C").kill_on_drop(true);
    ssh.stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    ssh.args(["-M", "-N", "-f", "-E"]).arg(dir.join("log"));
    ssh.arg("-S").arg(dir.join("master"));
    // ssh writes only new keys to a file, but passes the type and text of every presented key to this command.
    let record_key = || {
        let file = dir.join(PRESENTED_KEY_FILE);
        let script = "echo \"$1 $2\" >\"$0\"";
        format!("/bin/sh -c '{script}' \"{}\" %t %K", file.display())
    };
    let (strictness, command) = match keys {
        AcceptedKeys::Any => ("accept-new", "none".to_owned()),
        AcceptedKeys::Pinned(_) => ("yes", "none".to_owned()),
        AcceptedKeys::Known(_) => ("yes", record_key()),
    };
    let options = [
        // The identity of the machine.
        format!("HostKeyAlias={}", host_keys::host_key_alias(machine)),
        format!(
            "UserKnownHostsFile=\"{}\"",
            dir.join("known_hosts").display()
        ),
        format!("StrictHostKeyChecking={strictness}"),
        "GlobalKnownHostsFile=/dev/null".to_owned(),
        format!("KnownHostsCommand={command}"),
        "VerifyHostKeyDNS=no".to_owned(),
        "UpdateHostKeys=no".to_owned(),
        "HashKnownHosts=no".to_owned(),
        // Time limits.
        format!("ConnectTimeout={}", timeouts.connect.as_secs().max(1)),
        format!("ControlPersist={}", timeouts.idle.as_secs().max(1)),
        format!(
            "ServerAliveInterval={}",
            timeouts.keepalive.as_secs().max(1)
        ),
        "ServerAliveCountMax=3".to_owned(),
        // No prompts, and no features for interactive sessions.
        "BatchMode=yes".to_owned(),
        "LogLevel=INFO".to_owned(),
        "ForwardAgent=no".to_owned(),
        "ForwardX11=no".to_owned(),
        "ClearAllForwardings=yes".to_owned(),
        "PermitLocalCommand=no".to_owned(),
        "RemoteCommand=none".to_owned(),
        "RequestTTY=no".to_owned(),
    ];
    for option in options {
        ssh.arg("-o").arg(option);
    }
    if let Some(port) = destination.port {
        ssh.arg("-p").arg(port.to_string());
    }
    if let Some(user) = &destination.user {
        ssh.arg("-l").arg(user);
    }
    ssh
}
