//! The only way for a test to report that it was skipped. `ci/checks/skips` counts the lines that this module prints.

use std::fmt::Display;
use std::io::Write;

/// The reason for skipping the tests that need the vendors' API descriptions.
pub const NO_SPECS: &str =
    "needs the vendors' documents in QUORATE_SPECS, which ci/vendors/specs downloads";

/// Reports that the current test, or a part of it, does not run. The caller then returns. Such a test also has
/// `#[ignore = "needs ..."]`, so that a plain `cargo test` does not list it as passed.
///
/// # Panics
/// If the standard output is closed.
pub fn skip(reason: impl Display) {
    let thread = std::thread::current();
    let line = line(thread.name().unwrap_or("test"), &reason.to_string());
    // The test harness would discard what `println!` prints in a test that passes.
    let written = std::io::stdout().write_all(line.as_bytes());
    written.expect("the skip is reported");
}

/// Like [`skip`], for a test that runs only under `command`, which sets up the test's prerequisites. `NO_SKIPS` allows
/// such a skip.
pub fn skip_outside(command: &str, reason: &str) {
    skip(format_args!("{reason} (runs in {command})"));
}

fn line(test: &str, reason: &str) -> String {
    format!("SKIPPED {test}: {}\n", reason.trim().replace('\n', " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skip_is_one_line_with_the_test_and_the_reason() {
        assert_eq!(line("a::b", "needs\nroot\n"), "SKIPPED a::b: needs root\n");
    }
}
