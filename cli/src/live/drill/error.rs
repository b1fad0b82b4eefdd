//! Why `quorate drill` does not begin, or ends early.

use crate::live::STDERR;
use quorate_drill::series::SeriesError;
use quorate_operations::{LastManifestError, OperationError};
use quorate_state::StoreError;
use std::io;
use std::path::PathBuf;

/// Why `quorate drill` fails, apart from the verdict of a drill.
#[derive(Debug, thiserror::Error)]
pub(super) enum DrillError {
    /// Findings or problems were printed, and nothing is left to say.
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
    /// Prints why the cluster cannot be opened.
    pub(super) fn report(error: OperationError) -> Self {
        error.report(STDERR);
        Self::Reported
    }
}
