//! What `status` has to say, sorted by urgency, and how it is cut to one screen.

use crate::plan::lists::item;
use quorate_pages::terminal::{Width, wrapped};
use std::fmt::Write as _;

/// The width at which lines are counted.
const COLUMNS: usize = 100;

/// Lines for problems, warnings and fixes together. The rest of a screen is for the verdict, the next command,
/// what is fine, and the warnings about the manifest.
const LINES: usize = 16;

/// Lines for one problem, so that it does not displace all others.
const LINES_OF_ONE: usize = 4;

/// Each text is one line.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// What fails or is unknown, the most urgent first.
    pub(super) problems: Vec<String>,
    /// Risks of a cluster that works.
    pub(super) warnings: Vec<String>,
    /// What to do about problems that do not say it themselves.
    pub(super) fixes: Vec<String>,
    /// A few words for each part that works.
    pub(super) fine: Vec<String>,
    /// Facts that the summary leaves out.
    pub(super) details: Vec<String>,
}

impl Notes {
    /// Problems, warnings and fixes. Without `full`, those that do not fit are counted.
    pub(super) fn list(&self, full: bool, width: Width) -> String {
        let height = |text: &str| item(text, 2, Width::Columns(COLUMNS)).lines().count();
        let fixes: Vec<String> = self.fixes.iter().map(|it| format!("fix: {it}")).collect();
        let warnings = self.warnings.iter().map(|it| format!("warning: {it}"));
        let all: Vec<String> = self.problems.iter().cloned().chain(warnings).collect();
        let mut used: usize = fixes.iter().map(|it| height(it)).sum();
        let mut out = String::new();
        for (at, text) in all.iter().enumerate() {
            let text = if full { text.clone() } else { shortened(text) };
            used += height(&text);
            if !full && used > LINES {
                let _ = writeln!(out, "  and {} more; use --full", all.len() - at);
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
    if lines.len() <= LINES_OF_ONE {
        return text.to_owned();
    }
    let (shown, rest) = lines.split_at(LINES_OF_ONE - 1);
    let (shown, more) = (shown.join(" "), rest.len());
    format!("{shown} … and {more} more lines; use --full")
}
