//! What a person needs to look into a machine: a session, its logs, and the same login for other programs.
//!
//! Does not know what is done with them.

use crate::scripts::LOGS;
use crate::{MachineAdapter, MachineJob, SshDestination};
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::process::ExitStatus;
use std::time::Duration;

/// Of each log. A job's output is cut at 8 MiB and says so; logs with usual lines stay far below that.
const LOG_LINES: u32 = 500;
const LOGS_LIMIT: Duration = Duration::from_secs(120);

/// How another program logs in to a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshLogin {
    /// Address, user and key.
    pub destination: SshDestination,
    /// Options of OpenSSH with which it accepts only the machine's pinned host key; none without a pin.
    pub options: Vec<String>,
}

impl MachineAdapter {
    /// Gives this process's standard input and output to a command on a machine, or without one to a shell.
    ///
    /// # Errors
    /// The login has failed.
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

    /// How another program logs in to a machine as Quorate does.
    ///
    /// # Errors
    /// Its address is not known.
    pub fn login(&self, machine: &ResourceId) -> Result<SshLogin, ApiError> {
        Ok(SshLogin {
            destination: self.machine(machine, &[])?.destination,
            options: self.runner.pinning_options(machine),
        })
    }

    /// The state of a machine and the ends of its logs, as text. Programs may have logged secrets.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn logs(&self, machine: &ResourceId) -> Result<String, ApiError> {
        let job = MachineJob::reading("read logs", &[LOGS], LOGS_LIMIT)
            .with("Q_LINES", LOG_LINES.to_string());
        Ok(self.run(machine, &[], job).await?.stdout)
    }
}
