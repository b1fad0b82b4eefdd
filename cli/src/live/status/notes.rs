//! The notes that `status` prints, grouped by urgency and truncated to fit one screen.

use crate::plan::lists::item;
use quorate_pages::terminal::{Width, wrapped};
use std::fmt::Write as _;

/// The terminal width that is assumed when counting lines.
const COLUMNS: usize = 100;

/// The line budget for problems, warnings and fixes together. The rest of the screen is for the verdict, the next
/// command, the healthy parts, and the manifest warnings.
const MAX_LINES: usize = 16;

/// The line budget for one problem, so that it does not crowd out the others.
const MAX_LINES_PER_NOTE: usize = 4;

/// The notes of a status. Each note is a single line of text.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// Failures and unknown states, most urgent first.
    pub(super) problems: Vec<String>,
    /// Risks in a working cluster.
    pub(super) warnings: Vec<String>,
    /// Remedies for the problems whose own text includes none.
    pub(super) fixes: Vec<String>,
    /// A short label for each healthy part.
    pub(super) healthy: Vec<String>,
    /// Facts that the summary leaves out.
    pub(super) details: Vec<String>,
}

impl Notes {
    /// Renders the problems, warnings and fixes. Without `full`, notes that do not fit are only counted.
    pub(super) fn list(&self, full: bool, width: Width) -> String {
        let height = |text: &str| item(text, 2, Width::Columns(COLUMNS)).lines().count();
        let fixes: Vec<String> = self.fixes.iter().map(|it| format!("fix: {it}")).collect();
        let warnings = self.warnings.iter().map(|it| format!("warning: {it}"));
        let notes: Vec<String> = self.problems.iter().cloned().chain(warnings).collect();
        let mut lines_used: usize = fixes.iter().map(|it| height(it)).sum();
        let mut out = String::new();
        for (index, text) in notes.iter().enumerate() {
            let text = if full { text.clone() } else { shortened(text) };
            lines_used += height(&text);
            if !full && lines_used > MAX_LINES {
                let _ = writeln!(out, "  and {} more; use --full", notes.len() - index);
                break;
            }
            out.push_str(&item(&text, 2, width));
        }
        out.extend(fixes.iter().map(|fix| item(fix, 2, width)));
        out
    }
}

fn shortened(text: &str) -> String {
    let lines = wrapped(text, COLUMNS - 4);
    if lines.len() <= MAX_LINES_PER_NOTE {
        return text.to_owned();
    }
    let (shown, rest) = lines.split_at(MAX_LINES_PER_NOTE - 1);
    let (shown, more) = (shown.join(" "), rest.len());
    format!("{shown} … and {more} more lines; use --full")
}
