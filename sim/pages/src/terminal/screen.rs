//! The screen that a summary has to fit. Terminals of other sizes show the same content.

use super::layout::Width;

const SCREEN_COLUMNS: usize = 100;

/// The width of the screen.
pub const SCREEN: Width = Width::Columns(SCREEN_COLUMNS);

/// The height of the screen.
pub const SCREEN_LINES: usize = 30;

/// Whether a text fits the screen if the terminal wraps its long lines.
#[must_use]
pub fn fits_screen(text: &str) -> bool {
    let rows = |line: &str| line.chars().count().div_ceil(SCREEN_COLUMNS).max(1);
    text.lines().map(rows).sum::<usize>() <= SCREEN_LINES
}
