//! The errors that prevent `quorate drill` from starting, or stop it early.

use crate::live::STDERR;
use quorate_drill::series::SeriesError;
use quorate_operations::{LastManifestError, OperationError};
use quorate_state::StoreError;
use std::io;
use std::path::PathBuf;

/// An error of `quorate drill`, as opposed to a drill's failing verdict.
#[derive(Debug, thiserror::Error)]
pub(super) enum DrillError {
    /// The findings or problems have already been printed.
    #[error("see the errors above")]
    Reported,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Manifest(#[from] LastManifestError),
    #[error(transparent)]
    Signals(io::Error),
    #[error("{0} cannot be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
    #[error("give the scenario, or the state with `--state DIR`")]
    NoScenario,
    #[error("the state in {0} has no runs: specify the manifest with `--manifest FILE`")]
    NoRuns(PathBuf),
    #[error(transparent)]
    Series(#[from] SeriesError),
}

impl DrillError {
    /// Prints the error that occurred while opening the cluster.
    pub(super) fn report(error: OperationError) -> Self {
        error.report(STDERR);
        Self::Reported
    }
}
