//! Output that several commands have in common.

use crate::exit::Exit;
use crate::terminal;
use std::path::Path;

/// Prints that a report cannot be written, and returns the exit code for that.
pub(crate) fn unwritable(path: &Path, error: &std::io::Error) -> Exit {
    terminal::unwritable(path, error);
    Exit::Invalid
}
