//! Finds every operation that has started but not finished, and says how to finish it.
//!
//! [`recorded`] reads only the state and its directory, so it works while the cluster is down. [`observed`] reads an
//! observation. Each operation keeps its own record; this is the only module that reads the records of other commands.

mod cluster;
mod local_files;
mod migration;
#[cfg(test)]
mod tests;

pub use cluster::observed;
pub(crate) use local_files::discard_restores;
pub(crate) use migration::WritableData;

use crate::state;
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_state::StateStore;
use serde::Serialize;
use std::fmt::Display;

/// Returns the command line of a subcommand for the cluster, with the manifest right after the subcommand.
pub type CommandLine<'a> = &'a dyn Fn(&str) -> String;

/// The subcommand that finishes a drill.
pub const UNDO_DRILL: &str = "drill --undo --manifest";

/// The kinds of operations. Their names are part of the JSON output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperationKind {
    /// The switchover of a data set.
    Switchover,
    /// `quorate traffic shift`.
    Shift,
    /// `quorate etcd restore`.
    Restore,
    /// `quorate recover`.
    Recovery,
    /// `quorate drill`.
    Drill,
    /// `quorate mesh rotate`.
    MeshRotation,
    /// The rotation of the cluster's CAs.
    CaRotation,
    /// The renewal of the certificates of a control plane node.
    CertificateRenewal,
    /// The installation or upgrade of an add-on, such as a Helm release.
    Addon,
    /// The move of local volumes to another node.
    VolumeMove,
    /// `quorate volume restore --in-place`.
    VolumeRestore,
}

/// An operation that is running, has failed or was interrupted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnfinishedOperation {
    /// The kind of operation.
    pub kind: OperationKind,
    /// True if the operation's record cannot be read, so it is unknown whether the operation has finished.
    pub unknown: bool,
    /// A description of the operation and its progress.
    pub what: String,
    /// The command that finishes the operation, if there is one.
    pub command: Option<String>,
    /// The remedy for the user.
    pub fix: String,
    /// Whether `apply` and `run` must be blocked, because they could destroy data before the operation is finished.
    pub blocks_changes: bool,
}

impl UnfinishedOperation {
    fn new(kind: OperationKind, what: String, command: String) -> Self {
        Self {
            kind,
            unknown: false,
            what,
            fix: format!("unless it is still running, finish it with `{command}`"),
            command: Some(command),
            blocks_changes: false,
        }
    }

    fn unknown(kind: OperationKind, description: &str, why: impl Display, fix: String) -> Self {
        Self {
            kind,
            unknown: true,
            what: format!("{description} may be unfinished, but its record cannot be read: {why}"),
            command: None,
            fix,
            blocks_changes: false,
        }
    }

    /// Returns a one-line summary without the remedy.
    pub fn summary(&self) -> String {
        let label = if self.unknown {
            "Unknown"
        } else {
            "Unfinished"
        };
        format!("{label}: {}", self.what)
    }

    fn with_advice(mut self, advice: &str) -> Self {
        self.fix = format!("{}; {advice}", self.fix);
        self
    }
}

/// The operations that the state and its local directory record, the most urgent first.
pub fn recorded(
    store: &StateStore,
    manifest: &Manifest,
    command: CommandLine<'_>,
) -> Vec<UnfinishedOperation> {
    let dir = state::local_dir_of(store);
    let mut operations = migration::operations(store, manifest, command);
    // An etcd restore is one step of a recovery, so it is not listed separately while the recovery blocks changes.
    let recovery = local_files::recovery(store, &dir, command);
    let covers_restore = recovery.as_ref().is_some_and(|it| it.blocks_changes);
    operations.extend(recovery);
    operations.extend(local_files::restore(store, &dir, command).filter(|_| !covers_restore));
    operations.extend(local_files::drill(&dir, command));
    operations.extend(local_files::mesh_rotation(store, &dir, command));
    operations
}

/// Renders two lines for each operation. They are not wrapped, so that the commands can be copied.
pub fn render(operations: &[UnfinishedOperation]) -> String {
    let lines =
        |it: &UnfinishedOperation| format!("{}\n  fix: {}\n", plain(&it.summary()), plain(&it.fix));
    operations.iter().map(lines).collect()
}

/// Returns the problem that blocks all plans, if any. `alternative` extends the advice for the calling command.
pub fn blocking_problem(
    operations: &[UnfinishedOperation],
    alternative: &str,
) -> Option<PreflightProblem> {
    operations.iter().any(|it| it.blocks_changes).then(|| PreflightProblem {
        what: "changes are blocked until etcd is restored, because they could start it with the wrong data".to_owned(),
        fix: format!("follow the advice above{alternative}"),
    })
}
