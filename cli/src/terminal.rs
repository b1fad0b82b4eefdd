//! Prints text. A closed pipe ends the program without a message, and only terminals get colour.

use crate::exit::{BROKEN_PIPE, UNWRITABLE};
use quorate_manifest::text::plain;
use quorate_pages::terminal::Width;
use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write};
use std::path::Path;
use std::process;
use std::sync::OnceLock;

/// Requests that the running command stop. If this is unset, a failed write exits the program immediately.
static STOP: OnceLock<fn()> = OnceLock::new();

/// The exit code for the first write that failed.
static WRITE_FAILURE: OnceLock<u8> = OnceLock::new();

/// From now on, a failed write calls `stop`, so that the command can exit at a safe point.
pub(crate) fn defer_write_failures(stop: fn()) {
    STOP.get_or_init(|| stop);
}

/// Returns the code with which the program must exit, if a write has failed.
pub(crate) fn write_failure() -> Option<u8> {
    WRITE_FAILURE.get().copied()
}

/// Prints to the standard output.
pub(crate) fn print(text: &str) {
    write(&mut io::stdout().lock(), text);
}

/// Prints to the standard error.
pub(crate) fn eprint(text: &str) {
    write(&mut io::stderr().lock(), text);
}

/// Prints an error message on one line, even if the names in it contain line breaks.
pub(crate) fn error(why: &(impl Display + ?Sized)) {
    eprint(&format!("error: {}\n", plain(&why.to_string())));
}

/// Prints that a file or directory cannot be written.
pub(crate) fn unwritable(path: &Path, why: &io::Error) {
    error(&format!("{} cannot be written: {why}", path.display()));
}

/// Stops the program if the text cannot be written. A closed pipe is not an error, so no message is
/// printed: a reader such as `head` closes it when it has enough.
fn write(out: &mut impl Write, text: &str) {
    let written = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    if let Err(error) = written {
        let closed = error.kind() == io::ErrorKind::BrokenPipe;
        let code = WRITE_FAILURE.get_or_init(|| if closed { BROKEN_PIPE } else { UNWRITABLE });
        match STOP.get() {
            Some(stop) => stop(),
            None => process::exit(i32::from(*code)),
        }
    }
}

/// The width of tables and paragraphs: the terminal's width, or 100 columns if the output is a file or a pipe. The
/// variable `COLUMNS` overrides it.
pub(crate) fn width() -> Width {
    Width::Columns(columns().unwrap_or(100))
}

/// The width of lists. Without a terminal every row stays on one line, so that `grep` finds it.
pub(crate) fn list_width() -> Width {
    columns().map_or(Width::Unlimited, Width::Columns)
}

fn columns() -> Option<usize> {
    let from_env = std::env::var("COLUMNS").ok();
    let from_env = from_env.and_then(|text| text.parse::<usize>().ok());
    let from_terminal =
        || terminal_size::terminal_size_of(io::stdout()).map(|(width, _)| width.0.into());
    from_env
        .or_else(from_terminal)
        .filter(|columns| *columns > 0)
}

/// Whether to colour the standard output.
pub(crate) fn stdout_coloured() -> bool {
    coloured(io::stdout().is_terminal(), no_color())
}

/// Whether to colour the standard error.
pub(crate) fn stderr_coloured() -> bool {
    coloured(io::stderr().is_terminal(), no_color())
}

/// Whether the standard error is a terminal, which can show progress.
pub(crate) fn is_interactive() -> bool {
    io::stderr().is_terminal()
}

fn no_color() -> Option<std::ffi::OsString> {
    std::env::var_os("NO_COLOR")
}

/// Follows <https://no-color.org>: a `NO_COLOR` variable that is set and not empty disables colour.
fn coloured(is_terminal: bool, no_color: Option<std::ffi::OsString>) -> bool {
    is_terminal && no_color.is_none_or(|value| value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colour_needs_a_terminal_and_respects_no_color() {
        assert!(coloured(true, None));
        assert!(coloured(true, Some("".into())));
        assert!(!coloured(true, Some("1".into())));
        assert!(!coloured(false, None));
    }
}
