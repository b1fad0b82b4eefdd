//! Identifies processes on this host, and sends signals to them.

use crate::action::HostProcess;
use crate::action_error::ActionError;
use tokio::process::Command;

/// Returns the process with this PID, if it is running on this host.
#[must_use]
pub fn process_of(pid: u32) -> Option<HostProcess> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The process name is in parentheses and may contain any character.
    let rest = stat.rsplit_once(')')?.1;
    let start_time = rest.split_whitespace().nth(19)?.parse().ok()?;
    Some(HostProcess { pid, start_time })
}

/// Sends a signal to a process, unless its PID has been reused by another process.
pub(super) async fn signal(process: &HostProcess, name: &'static str) -> Result<(), ActionError> {
    if process_of(process.pid).as_ref() != Some(process) {
        return Err(ActionError::ProcessExited(process.pid));
    }
    kill(process.pid, name).await
}

/// Sends a signal to a PID without checking which process has it.
pub(super) async fn kill(pid: u32, name: &'static str) -> Result<(), ActionError> {
    let mut command = Command::new("kill");
    command.args([format!("-{name}"), pid.to_string()]);
    match command.status().await {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(ActionError::Signal(name, pid, status)),
        Err(error) => Err(ActionError::NotRun("kill".to_owned(), error)),
    }
}
