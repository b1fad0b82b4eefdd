//! The finding for a part of a scenario that this world cannot run.

use quorate_manifest::diagnostic::{Finding, Path};

/// The code of all findings of this crate.
const CODE: &str = "not-on-the-wire";

pub(crate) fn unsupported(at: &Path, message: impl Into<String>, fix: &str) -> Finding {
    Finding::error(CODE, at, message).fix(fix)
}
