//! The plan that a user has saved with `quorate plan --json`.

use crate::input::{self, TextError};
use std::path::{Path, PathBuf};

/// An error from reading a saved plan.
#[derive(Debug, thiserror::Error)]
pub(super) enum SavedPlanError {
    #[error(transparent)]
    File(#[from] TextError),
    #[error("{0} is not a saved plan: `quorate plan --json` prints one")]
    NotAPlan(PathBuf),
}

/// Reads the fingerprint of the plan that is saved in `file`.
pub(super) fn fingerprint(file: &Path) -> Result<u64, SavedPlanError> {
    let text = input::text(file)?;
    let value: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
    let hex = value["fingerprint"].as_str().unwrap_or_default();
    u64::from_str_radix(hex, 16).map_err(|_| SavedPlanError::NotAPlan(file.to_owned()))
}
