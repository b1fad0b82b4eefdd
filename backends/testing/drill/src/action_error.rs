//! The errors of executing or undoing an action on a machine or a process.

use crate::undo_list::UndoListError;
use quorate_model::call::ApiError;
use std::io;
use std::process::ExitStatus;
use std::time::Duration;
use tokio::task::JoinError;

/// Why an action failed. Machines are identified by their libvirt domain names.
#[derive(Debug, thiserror::Error)]
pub enum ActionError {
    /// A job over SSH failed.
    #[error(transparent)]
    Ssh(#[from] ApiError),
    /// A command could not be run on this host.
    #[error("{0}: {1}")]
    NotRun(String, #[source] io::Error),
    /// A `virsh` command timed out.
    #[error("{0}: no response within {1:?}")]
    VirshTimeout(String, Duration),
    /// The script with this title timed out.
    #[error("{0}: it did not finish within {1:?}")]
    ScriptTimeout(String, Duration),
    /// A command or script failed. The fields are its title and its standard error output.
    #[error("{0}: {1}")]
    Command(String, String),
    /// A script found that the machine is missing a prerequisite, and wrote this to standard error.
    #[error("{0}")]
    ScriptRefused(String),
    /// `kill` failed to send this signal to this process.
    #[error("kill -{0} {1}: {2}")]
    Signal(&'static str, u32, ExitStatus),
    /// The process with this ID has exited on this host.
    #[error("process {0} has ended")]
    ProcessExited(u32),
    /// libvirt has no process for this machine.
    #[error("{0} is not running")]
    NotRunning(String),
    /// The PID file of this virtual machine cannot be read.
    #[error("the process of {0}: {1}")]
    PidFile(String, #[source] io::Error),
    /// The PID file of this virtual machine contains this text instead of a number.
    #[error("{0}: `{1}` is not a process ID")]
    InvalidPid(String, String),
    /// The processes of this container cannot be listed.
    #[error("the processes of {0}: {1}")]
    Children(String, #[source] io::Error),
    /// The controller process of this container has no child.
    #[error("{0}: libvirt_lxc {1} has no process")]
    NoChild(String, u32),
    /// The process with this ID is not the expected program of this machine.
    #[error("process {0} is not the {1} of {2}")]
    OtherProcess(u32, &'static str, String),
    /// This machine's process is still alive after SIGKILL.
    #[error("{0}: process {1} does not terminate")]
    SurvivedKill(String, u32),
    /// libvirt has not noticed that this machine was killed.
    #[error("{0}: libvirt still reports it as running")]
    StillRunning(String),
    /// This machine does not start.
    #[error("{0} does not start")]
    DoesNotStart(String),
    /// libvirt reports this other state for a machine that was suspended.
    #[error("{0}: suspended, but libvirt reports it as {1}")]
    NotPaused(String, String),
    /// The undo list cannot be changed.
    #[error(transparent)]
    UndoList(#[from] UndoListError),
    /// An injector panicked.
    #[error("bug in Quorate: {0}")]
    Panicked(#[source] JoinError),
    /// An action failed, and so did undoing the actions that were injected with it.
    #[error("{0}; then: {later}", later = join_errors(.1))]
    NotUndone(#[source] Box<ActionError>, Vec<ActionError>),
}

fn join_errors(errors: &[ActionError]) -> String {
    let texts: Vec<_> = errors.iter().map(ToString::to_string).collect();
    texts.join("; ")
}
