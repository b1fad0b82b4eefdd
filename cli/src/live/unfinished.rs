//! Prints the unfinished operations with which the output of a command begins.

use crate::args::ClusterArgs;
use crate::exit::Exit;
use crate::live::fail;
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_manifest::manifest::Manifest;
use quorate_model::observation::Observation;
use quorate_operations::state;
use quorate_operations::unfinished::{self, UNDO_DRILL, UnfinishedOperation};

/// Finds and prints the unfinished operations for a command that does not hold the state.
pub(crate) struct UnfinishedReport<'a> {
    pub(crate) wanted: &'a ClusterArgs,
    pub(crate) manifest: &'a Manifest,
    /// False if the standard output is for programs. The text then goes to the standard error.
    pub(crate) uses_stdout: bool,
}

impl UnfinishedReport<'_> {
    /// Call this before observing, which can be slow or fail.
    pub(crate) fn recorded(&self) -> Result<Vec<UnfinishedOperation>, Exit> {
        let name = &self.manifest.metadata.name;
        let place = state::state_dir(self.wanted.live.state.as_deref(), name);
        let store = state::read_state(&place).map_err(fail)?;
        let Some(store) = store.filter(|it| it.cluster() == name) else {
            return Ok(Vec::new());
        };
        Ok(
            self.print(unfinished::recorded(&store, self.manifest, &|it| {
                command_line(self.wanted, it)
            })),
        )
    }

    pub(crate) fn observed(&self, seen: &Observation) -> Vec<UnfinishedOperation> {
        self.print(unfinished::observed(seen, self.manifest, &|it| {
            command_line(self.wanted, it)
        }))
    }

    fn print(&self, operations: Vec<UnfinishedOperation>) -> Vec<UnfinishedOperation> {
        let text = unfinished::text(&operations);
        if self.uses_stdout {
            terminal::print(&text)
        } else {
            terminal::eprint(&text)
        }
        operations
    }
}

/// The command line that runs a subcommand for the same cluster.
pub(super) fn command_line(wanted: &ClusterArgs, subcommand: &str) -> String {
    match &wanted.cluster {
        // `drill` has no `--cluster`, but it can take the manifest from the state.
        Some(name) if subcommand == UNDO_DRILL => {
            let place = state::state_dir(wanted.live.state.as_deref(), name);
            format!(
                "quorate drill --undo --state {}",
                shell_word(&place.to_string_lossy())
            )
        }
        _ => wanted.command(subcommand),
    }
}
