//! `quorate ssh`: a shell or a command on a machine, with the address, the user and the host key of the state.

use crate::args::SshArgs;
use crate::exit::Exit;
use crate::live::{context_at, fail};
use crate::read_manifest::read_manifest;
use crate::terminal;
use quorate_manifest::manifest::Manifest;
use quorate_operations::state::{self, STATES};
use quorate_operations::{KnownMachines, LastManifestError, last_manifest, runtime};
use quorate_state::{StateStore, StoreError};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// As ssh itself says that it has failed, and not the command.
const NOT_RUN: Exit = Exit::Remote(255);

/// Why no state tells the cluster, if no manifest is named.
#[derive(Debug, thiserror::Error)]
enum StateChoiceError {
    #[error(
        "{STATES} has several clusters: name one with `--cluster`, or its manifest before the node"
    )]
    Several,
    #[error("{STATES} has no state of a cluster: name one with `--state`")]
    NoState,
    #[error("the state has no runs: name the manifest before the node")]
    NoRuns,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Manifest(#[from] LastManifestError),
}

/// Ends with the exit code of the command.
pub(super) fn run(args: &SshArgs) -> Exit {
    session(args).unwrap_or(NOT_RUN)
}

fn not_run(why: impl Display) -> Exit {
    terminal::error(&why);
    NOT_RUN
}

fn session(args: &SshArgs) -> Result<Exit, Exit> {
    let (node, file) = args.target.split_last().expect("a node is required");
    let (manifest, state) = match file.first() {
        Some(file) => {
            let manifest = read_manifest(Path::new(file), args.cluster.as_deref(), None)?;
            (manifest, args.state.clone())
        }
        None => {
            let place = only_state(args).map_err(not_run)?;
            (applied(&place).map_err(not_run)?, Some(place))
        }
    };
    let machines =
        KnownMachines::open(&context_at(&manifest, state.as_deref(), None)).map_err(fail)?;
    let machine = machines.named(node).map_err(not_run)?;
    runtime::block_on(async {
        let mut signals = runtime::signals().map_err(fail)?;
        let session = machines.hosts.session(machine, &args.command, args.tty);
        tokio::select! {
            Some(_) = signals.recv() => Ok(Exit::Stopped),
            ended = session => {
                let code = ended.map_err(|error| not_run(error.detail))?.code();
                Ok(code.and_then(|it| it.try_into().ok()).map_or(NOT_RUN, Exit::Remote))
            }
        }
    })
}

/// The state that the command line names, or the only one in this directory.
fn only_state(args: &SshArgs) -> Result<PathBuf, StateChoiceError> {
    if args.state.is_some() || args.cluster.is_some() {
        let cluster = args.cluster.as_deref().unwrap_or_default();
        return Ok(state::state_dir(args.state.as_deref(), cluster));
    }
    let places = std::fs::read_dir(STATES).into_iter().flatten().flatten();
    let states = places.filter(|it| matches!(state::read_state(&it.path()), Ok(Some(_))));
    let mut states: Vec<_> = states.map(|it| it.path()).collect();
    match (states.pop(), states.is_empty()) {
        (Some(only), true) => Ok(only),
        (Some(_), false) => Err(StateChoiceError::Several),
        (None, _) => Err(StateChoiceError::NoState),
    }
}

/// The manifest that was applied last.
fn applied(place: &Path) -> Result<Arc<Manifest>, StateChoiceError> {
    let store = StateStore::open_read_only(place)?;
    let last = last_manifest(&store)?.map(Arc::new);
    last.ok_or(StateChoiceError::NoRuns)
}
