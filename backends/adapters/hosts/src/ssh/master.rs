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

/// The file with the host key that the machine has shown, if one of several was expected.
pub(super) const SHOWN_KEY: &str = "shown";

/// Why a connection cannot be opened.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ConnectError {
    /// ssh failed with these messages.
    Ssh(String),
    /// It took longer than this.
    Timeout(Duration),
    /// Something is wrong on this computer.
    Local(String),
    /// The private key file is missing or not readable.
    KeyFile(String),
    /// A key that the machine has to show cannot be read.
    HostKey(InvalidHostKey),
}

/// The file with the private key for ssh. The text of a key goes into a private temporary file.
pub(super) fn key_file(key: &SshIdentity, folder: &Path) -> Result<Option<PathBuf>, ConnectError> {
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
            let path = folder.join("key");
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

/// The command of the master process, without key and destination. The options here take precedence
/// over the user's ssh configuration, which is read, too.
pub(super) fn master_command(
    machine: &ResourceId,
    destination: &SshDestination,
    keys: &AcceptedKeys,
    timeouts: SshTimeouts,
    folder: &Path,
) -> Command {
    let mut ssh = Command::new("ssh");
    ssh.env("LC_ALL", "C").kill_on_drop(true);
    ssh.stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    ssh.args(["-M", "-N", "-f", "-E"]).arg(folder.join("log"));
    ssh.arg("-S").arg(folder.join("master"));
    // ssh writes only new keys to a file. This command gets the type and the text of all.
    let note = || {
        let file = folder.join(SHOWN_KEY);
        let script = "echo \"$1 $2\" >\"$0\"";
        format!("/bin/sh -c '{script}' \"{}\" %t %K", file.display())
    };
    let (check, command) = match keys {
        AcceptedKeys::Any => ("accept-new", "none".to_owned()),
        AcceptedKeys::Pinned(_) => ("yes", "none".to_owned()),
        AcceptedKeys::Known(_) => ("yes", note()),
    };
    let options = [
        // The identity of the machine.
        format!("HostKeyAlias={}", host_keys::host_key_alias(machine)),
        format!(
            "UserKnownHostsFile=\"{}\"",
            folder.join("known_hosts").display()
        ),
        format!("StrictHostKeyChecking={check}"),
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
        // No questions to a user, and no features for interactive sessions.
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
