//! Shortens lists until they fit one screen. This module does not depend on the content of the lists.

use quorate_manifest::text::plain;
use quorate_pages::terminal::{SCREEN, SCREEN_LINES, Width, fits_screen, wrapped};

pub(super) struct ListEntry {
    /// Paragraphs, which are wrapped.
    pub(super) texts: Vec<String>,
    /// The command is never wrapped, so that it can be copied.
    pub(super) command: Option<String>,
}

impl ListEntry {
    pub(super) fn text(text: String) -> Self {
        Self {
            texts: vec![text],
            command: None,
        }
    }
}

/// A list that may be truncated to its first entries.
pub(super) struct SummaryList {
    heading: &'static str,
    bullet: char,
    entries: Vec<ListEntry>,
    /// How many of the first entries are shown.
    visible: usize,
}

impl SummaryList {
    pub(super) fn new(
        heading: &'static str,
        bullet: char,
        entries: impl Iterator<Item = ListEntry>,
    ) -> Self {
        let entries: Vec<ListEntry> = entries.collect();
        Self {
            heading,
            bullet,
            visible: entries.len().min(SCREEN_LINES),
            entries,
        }
    }

    fn lines(&self, columns: usize) -> Vec<String> {
        let mut lines = vec![String::new(), format!("{}:", self.heading)];
        for entry in &self.entries[..self.visible] {
            let texts = entry.texts.iter();
            let texts = texts.flat_map(|text| wrapped(&plain(text), columns.saturating_sub(2)));
            for (at, line) in texts.enumerate() {
                let bullet = if at == 0 { self.bullet } else { ' ' };
                lines.push(format!("{bullet} {line}"));
            }
            lines.extend(entry.command.iter().map(|it| format!("    {it}")));
        }
        match self.entries.len() - self.visible {
            0 => {}
            all if self.visible == 0 => lines.push(format!("  {all} not shown; use --full")),
            more => lines.push(format!("  and {more} more; use --full")),
        }
        lines
    }
}

/// The complete content of a summary.
pub(super) struct SummaryScreen {
    /// The first line. It is never wrapped, so that scripts can read it.
    pub(super) headline: String,
    /// The most important list comes first.
    pub(super) lists: Vec<SummaryList>,
    /// The paragraphs after the lists.
    pub(super) closing: Vec<String>,
}

impl SummaryScreen {
    /// Shortens the last lists first. Each list keeps one entry as long as possible, and the first list always does.
    pub(super) fn fitted(mut self) -> Self {
        self.lists.retain(|list| !list.entries.is_empty());
        for (first_list, min_entries) in [(0, 1), (1, 0)] {
            for at in (first_list..self.lists.len()).rev() {
                while self.lists[at].visible > min_entries && !fits_screen(&self.text(SCREEN)) {
                    self.lists[at].visible -= 1;
                }
            }
        }
        self
    }

    pub(super) fn text(&self, width: Width) -> String {
        let columns = width.columns().unwrap_or(usize::MAX);
        let mut lines = vec![self.headline.clone()];
        lines.extend(self.lists.iter().flat_map(|list| list.lines(columns)));
        lines.push(String::new());
        for text in &self.closing {
            lines.extend(wrapped(&plain(text), columns));
        }
        lines.join("\n") + "\n"
    }
}
