//! Why an action on a machine or on a process was not carried out, or not undone.

use crate::undo_list::UndoListError;
use quorate_model::call::ApiError;
use std::io;
use std::process::ExitStatus;
use std::time::Duration;
use tokio::task::JoinError;

/// Why an action failed. Machines are named as libvirt names their domains.
#[derive(Debug, thiserror::Error)]
pub enum ActionError {
    /// A job over ssh failed.
    #[error(transparent)]
    Ssh(#[from] ApiError),
    /// This command of this host cannot be run.
    #[error("{0}: {1}")]
    NotRun(String, #[source] io::Error),
    /// This command of `virsh` did not end in time.
    #[error("{0}: no response within {1:?}")]
    VirshTimeout(String, Duration),
    /// The script with this title did not end in time.
    #[error("{0}: it did not finish within {1:?}")]
    ScriptTimeout(String, Duration),
    /// This command or script failed, with this standard error.
    #[error("{0}: {1}")]
    Command(String, String),
    /// A script found that the machine lacks what it needs, and wrote this to standard error.
    #[error("{0}")]
    ScriptRefused(String),
    /// `kill` did not send this signal to this process.
    #[error("kill -{0} {1}: {2}")]
    Signal(&'static str, u32, ExitStatus),
    /// This process of this host is gone.
    #[error("process {0} has ended")]
    ProcessEnded(u32),
    /// libvirt has no process for this machine.
    #[error("{0} is not running")]
    NotRunning(String),
    /// The file with the process of this virtual machine cannot be read.
    #[error("the process of {0}: {1}")]
    PidFile(String, #[source] io::Error),
    /// The file with the process of this virtual machine has this text in place of a number.
    #[error("{0}: `{1}` is not a process ID")]
    InvalidPid(String, String),
    /// The processes of this container cannot be listed.
    #[error("the processes of {0}: {1}")]
    Children(String, #[source] io::Error),
    /// The controller of this container has no child.
    #[error("{0}: libvirt_lxc {1} has no process")]
    NoChild(String, u32),
    /// This process does not run this program for this machine.
    #[error("process {0} is not the {1} of {2}")]
    OtherProcess(u32, &'static str, String),
    /// The process of this machine outlives SIGKILL.
    #[error("{0}: process {1} does not terminate")]
    Survives(String, u32),
    /// libvirt has not noticed the death of this machine.
    #[error("{0}: libvirt still reports it as running")]
    StillRunning(String),
    /// This machine stays off.
    #[error("{0} does not start")]
    DoesNotStart(String),
    /// This machine is in this state after it was suspended.
    #[error("{0}: suspended, but libvirt reports it as {1}")]
    NotPaused(String, String),
    /// The undo list cannot be changed.
    #[error(transparent)]
    UndoList(#[from] UndoListError),
    /// An injector panicked.
    #[error("bug in Quorate: {0}")]
    Panicked(#[source] JoinError),
    /// An action failed, and then so did undoing those that were injected with it.
    #[error("{0}; then: {later}", later = listed(.1))]
    NotUndone(#[source] Box<ActionError>, Vec<ActionError>),
}

fn listed(errors: &[ActionError]) -> String {
    let texts: Vec<_> = errors.iter().map(ToString::to_string).collect();
    texts.join("; ")
}
