//! `quorate ssh`: opens a shell or runs a command on a machine, using the address, user and host key in the state.

use crate::args::SshArgs;
use crate::exit::Exit;
use crate::live::{context_at, fail};
use crate::read_manifest::read_manifest;
use crate::terminal;
use quorate_manifest::manifest::Manifest;
use quorate_operations::state::{self, DEFAULT_STATES_DIR};
use quorate_operations::{KnownMachines, LastManifestError, last_manifest, runtime};
use quorate_state::{StateStore, StoreError};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The exit code that ssh uses for its own failures, as opposed to those of the remote command.
const SSH_FAILURE: Exit = Exit::Remote(255);

/// Why the cluster cannot be determined from a state when no manifest is given.
#[derive(Debug, thiserror::Error)]
enum StateChoiceError {
    #[error(
        "{DEFAULT_STATES_DIR} has several clusters: name one with `--cluster`, or its manifest before the node"
    )]
    Several,
    #[error("{DEFAULT_STATES_DIR} has no state of a cluster: name one with `--state`")]
    NoState,
    #[error("the state has no runs: name the manifest before the node")]
    NoRuns,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Manifest(#[from] LastManifestError),
}

/// Runs the session, and returns the exit code of the remote command.
pub(super) fn run(args: &SshArgs) -> Exit {
    session(args).unwrap_or(SSH_FAILURE)
}

fn ssh_failure(why: impl Display) -> Exit {
    terminal::error(&why);
    SSH_FAILURE
}

fn session(args: &SshArgs) -> Result<Exit, Exit> {
    let (node, file) = args.target.split_last().expect("a node is required");
    let (manifest, state) = match file.first() {
        Some(file) => {
            let manifest = read_manifest(Path::new(file), args.cluster.as_deref(), None)?;
            (manifest, args.state.clone())
        }
        None => {
            let state_dir = find_state(args).map_err(ssh_failure)?;
            (
                last_applied_manifest(&state_dir).map_err(ssh_failure)?,
                Some(state_dir),
            )
        }
    };
    let machines =
        KnownMachines::open(&context_at(&manifest, state.as_deref(), None)).map_err(fail)?;
    let machine = machines.find(node).map_err(ssh_failure)?;
    runtime::block_on(async {
        let mut signals = runtime::signals().map_err(fail)?;
        let session = machines.hosts.session(machine, &args.command, args.tty);
        tokio::select! {
            Some(_) = signals.recv() => Ok(Exit::Stopped),
            result = session => {
                let code = result.map_err(|error| ssh_failure(error.detail))?.code();
                Ok(code.and_then(|it| it.try_into().ok()).map_or(SSH_FAILURE, Exit::Remote))
            }
        }
    })
}

/// Returns the state that the command line specifies, or else the only state in the current directory.
fn find_state(args: &SshArgs) -> Result<PathBuf, StateChoiceError> {
    if args.state.is_some() || args.cluster.is_some() {
        let cluster = args.cluster.as_deref().unwrap_or_default();
        return Ok(state::state_dir(args.state.as_deref(), cluster));
    }
    let entries = std::fs::read_dir(DEFAULT_STATES_DIR)
        .into_iter()
        .flatten()
        .flatten();
    let states = entries.filter(|it| matches!(state::read_state(&it.path()), Ok(Some(_))));
    let mut states: Vec<_> = states.map(|it| it.path()).collect();
    match (states.pop(), states.is_empty()) {
        (Some(only), true) => Ok(only),
        (Some(_), false) => Err(StateChoiceError::Several),
        (None, _) => Err(StateChoiceError::NoState),
    }
}

fn last_applied_manifest(state_dir: &Path) -> Result<Arc<Manifest>, StateChoiceError> {
    let store = StateStore::open_read_only(state_dir)?;
    let last = last_manifest(&store)?.map(Arc::new);
    last.ok_or(StateChoiceError::NoRuns)
}
