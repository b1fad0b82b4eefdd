//! Why `quorate drill` does not begin, or ends early.

use quorate_drill::series::SeriesError;
use quorate_model::topology::MeshFull;
use quorate_operations::LastManifestError;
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
    Topology(#[from] MeshFull),
    #[error(transparent)]
    Signals(io::Error),
    #[error("{0} cannot be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
    #[error("give the scenario, or the state with `--state DIR`")]
    NoScenario,
    #[error("there is no state in {0}: run `quorate apply` first")]
    NoState(PathBuf),
    #[error("the state in {0} has no runs: specify the manifest with `--manifest FILE`")]
    NoRuns(PathBuf),
    #[error(
        "phase `{0}` skips time, which is not possible on real machines: remove `skipQuietTime`"
    )]
    SkipsTime(String),
    #[error(transparent)]
    Series(#[from] SeriesError),
}
