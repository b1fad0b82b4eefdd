//! Processes of this host, and signals to them.

use crate::action::HostProcess;
use crate::action_error::ActionError;
use tokio::process::Command;

/// A process of this host by its number, if it runs.
#[must_use]
pub fn process_of(pid: u32) -> Option<HostProcess> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name is in parentheses and may have any character in it.
    let rest = stat.rsplit_once(')')?.1;
    let began = rest.split_whitespace().nth(19)?.parse().ok()?;
    Some(HostProcess { pid, began })
}

/// Sends a signal to a process, unless its number belongs to another one by now.
pub(super) async fn signal(process: &HostProcess, name: &'static str) -> Result<(), ActionError> {
    if process_of(process.pid).as_ref() != Some(process) {
        return Err(ActionError::ProcessEnded(process.pid));
    }
    kill(process.pid, name).await
}

/// Sends a signal to whatever has this number.
pub(super) async fn kill(pid: u32, name: &'static str) -> Result<(), ActionError> {
    let mut kill = Command::new("kill");
    kill.args([format!("-{name}"), pid.to_string()]);
    match kill.status().await {
        Ok(ended) if ended.success() => Ok(()),
        Ok(ended) => Err(ActionError::Signal(name, pid, ended)),
        Err(error) => Err(ActionError::NotRun("kill".to_owned(), error)),
    }
}
