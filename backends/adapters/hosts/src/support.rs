//! Troubleshooting access to a machine: an SSH session, its logs, and Quorate's login settings for other programs.

use crate::scripts::LOGS;
use crate::{JumpNode, MachineAdapter, MachineJob, SshDestination, SshIdentity, shell_quoted};
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::process::ExitStatus;
use std::time::Duration;

/// Lines per log. A job's output is truncated at 8 MiB, with a notice; logs with normal lines stay far below that.
const LOG_LINES: u32 = 500;
const LOGS_LIMIT: Duration = Duration::from_secs(120);

/// The maximum number of jump nodes that another program tries.
const MAX_JUMP_NODES: usize = 3;

/// How another program logs in to a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshLogin {
    /// Address, user and key.
    pub destination: SshDestination,
    /// OpenSSH options that accept only the machine's pinned host key, and use its jump nodes.
    pub options: Vec<String>,
}

impl MachineAdapter {
    /// Runs a command on a machine, or a shell if `command` is empty, with this process's standard input and output.
    ///
    /// # Errors
    /// If the login fails.
    pub async fn session(
        &self,
        machine: &ResourceId,
        command: &[String],
        force_terminal: bool,
    ) -> Result<ExitStatus, ApiError> {
        let destination = self.machine(machine, &[])?.destination;
        self.runner
            .session(machine, &destination, command, force_terminal)
            .await
    }

    /// Returns the settings with which another program can log in to a machine as Quorate does.
    ///
    /// # Errors
    /// If the machine's address is unknown.
    pub fn login(&self, machine: &ResourceId) -> Result<SshLogin, ApiError> {
        let mut options = self.runner.pinning_options(machine);
        let routes = self.destinations.routes(machine);
        let hops = routes
            .iter()
            .filter_map(|route| Some(self.hop_command(route.jump_node.as_ref()?, route.address)));
        let hops: Vec<_> = hops.take(MAX_JUMP_NODES).collect();
        if !hops.is_empty() {
            let script = shell_quoted(&hops.join(" || "));
            options.push(format!("ProxyCommand=/bin/sh -c {script}"));
        }
        Ok(SshLogin {
            destination: self.machine(machine, &[])?.destination,
            options,
        })
    }

    /// Returns a command for `ProxyCommand` that connects to an address through a jump node.
    fn hop_command(&self, jump_node: &JumpNode, address: Ipv4Addr) -> String {
        let destination = &jump_node.destination;
        let mut options = self.runner.pinning_options(&jump_node.machine);
        // Ansible waits ten seconds for all attempts together.
        options.extend(["ConnectTimeout=3", "ForwardAgent=no"].map(str::to_owned));
        options.extend(destination.port.map(|it| format!("Port={it}")));
        options.extend(destination.user.as_ref().map(|it| format!("User={it}")));
        let mut words: Vec<_> = options.iter().map(|it| format!("-o{it}")).collect();
        if let SshIdentity::File(path) = &destination.key {
            let path = std::path::absolute(path).unwrap_or_else(|_| path.clone());
            words.extend([
                "-oIdentitiesOnly=yes".to_owned(),
                format!("-i{}", path.display()),
            ]);
        }
        words.extend(["--".to_owned(), destination.address.clone()]);
        let words: Vec<_> = words
            .iter()
            .map(|it| shell_quoted(&it.replace('%', "%%")))
            .collect();
        format!("ssh -W {address}:%p {}", words.join(" "))
    }

    /// Returns the status of a machine and the last lines of its logs. Programs may have logged secrets.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn logs(&self, machine: &ResourceId) -> Result<String, ApiError> {
        let job = MachineJob::reading("read logs", &[LOGS], LOGS_LIMIT)
            .with("Q_LINES", LOG_LINES.to_string());
        Ok(self.run(machine, &[], job).await?.stdout)
    }
}
