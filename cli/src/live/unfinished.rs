//! Prints the unfinished operations at the start of a command's output.

use crate::args::ClusterArgs;
use crate::exit::Exit;
use crate::live::fail;
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_manifest::manifest::Manifest;
use quorate_model::observation::Observation;
use quorate_operations::state;
use quorate_operations::unfinished::{self, UNDO_DRILL, UnfinishedOperation};

/// Finds and prints the unfinished operations for a command that does not hold the state's lock.
pub(crate) struct UnfinishedReport<'a> {
    pub(crate) args: &'a ClusterArgs,
    pub(crate) manifest: &'a Manifest,
    /// False if stdout is reserved for machine-readable output. The text then goes to stderr.
    pub(crate) uses_stdout: bool,
}

impl UnfinishedReport<'_> {
    /// Prints the operations recorded in the state. Call this before observing, which can be slow or fail.
    pub(crate) fn recorded(&self) -> Result<Vec<UnfinishedOperation>, Exit> {
        let name = &self.manifest.metadata.name;
        let state_dir = state::state_dir(self.args.live.state.as_deref(), name);
        let store = state::read_state(&state_dir).map_err(fail)?;
        let Some(store) = store.filter(|it| it.cluster() == name) else {
            return Ok(Vec::new());
        };
        Ok(
            self.print(unfinished::recorded(&store, self.manifest, &|it| {
                command_line(self.args, it)
            })),
        )
    }

    pub(crate) fn observed(&self, observed: &Observation) -> Vec<UnfinishedOperation> {
        self.print(unfinished::observed(observed, self.manifest, &|it| {
            command_line(self.args, it)
        }))
    }

    fn print(&self, operations: Vec<UnfinishedOperation>) -> Vec<UnfinishedOperation> {
        let text = unfinished::render(&operations);
        if self.uses_stdout {
            terminal::print(&text)
        } else {
            terminal::eprint(&text)
        }
        operations
    }
}

/// Returns the command line that runs `subcommand` for the same cluster.
pub(super) fn command_line(args: &ClusterArgs, subcommand: &str) -> String {
    match &args.cluster {
        // `drill` has no `--cluster`, but it can take the manifest from the state.
        Some(name) if subcommand == UNDO_DRILL => {
            let state_dir = state::state_dir(args.live.state.as_deref(), name);
            format!(
                "quorate drill --undo --state {}",
                shell_word(&state_dir.to_string_lossy())
            )
        }
        _ => args.command(subcommand),
    }
}
