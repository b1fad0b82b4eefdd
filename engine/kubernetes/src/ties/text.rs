//! Renders a cluster's ties to its old cloud for a terminal.

use super::Ties;
use quorate_manifest::text::count_text;
use std::collections::BTreeMap;

/// The number of lines in a summary that has every kind of tie.
const SUMMARY_LINES: usize = 13;

/// A heading and its entries, each as object, detail and action.
type Section<'a> = (&'a str, Vec<[&'a str; 3]>);

impl Ties {
    /// The verdict in one sentence.
    #[must_use]
    pub fn headline(&self) -> String {
        match self.ties.len() {
            0 => "No ties to the old cloud were found in what was checked.".to_owned(),
            count => format!("{} to the old cloud.", count_text(count, "tie")),
        }
    }

    /// Renders the verdict and all entries. Without `full`, a long list is shortened to one line per kind.
    #[must_use]
    pub fn text(&self, full: bool) -> String {
        let sections = self.sections();
        let mut lines: Vec<String> = sections.iter().flat_map(full_lines).collect();
        if !full && lines.len() + 2 > SUMMARY_LINES {
            lines = sections.iter().map(summary_line).collect();
            lines.push("  Use `--full` to list them all, with what to do about each.".to_owned());
        }
        lines.insert(0, self.headline());
        if !self.not_checked.is_empty() {
            lines.push(format!("  Not checked: {}.", self.not_checked.join("; ")));
        }
        lines.join("\n") + "\n"
    }

    fn sections(&self) -> Vec<Section<'_>> {
        let mut sections: Vec<Section<'_>> = Vec::new();
        for ties in self.ties.chunk_by(|a, b| a.kind == b.kind) {
            let entries = ties
                .iter()
                .map(|it| [it.object.as_str(), it.detail.as_str(), it.action]);
            sections.push((ties[0].kind.title(), entries.collect()));
        }
        if !self.runs_twice.is_empty() {
            let entries = self
                .runs_twice
                .iter()
                .map(|it| [it.object.as_str(), it.detail.as_str(), it.action]);
            sections.push(("Runs twice during a move", entries.collect()));
        }
        sections
    }
}

fn summary_line((title, entries): &Section<'_>) -> String {
    let [object, detail, _] = entries[0];
    match entries.len() - 1 {
        0 => format!("  {title}: {object}: {detail}"),
        more => format!("  {title}: {object}: {detail}, and {more} more"),
    }
}

fn full_lines((title, entries): &Section<'_>) -> Vec<String> {
    let mut by_action: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for &[object, detail, action] in entries {
        let lines = by_action
            .entry(action)
            .or_insert_with(|| vec![format!("  {title}: {action}")]);
        lines.push(format!("    {object}: {detail}"));
    }
    by_action.into_values().flatten().collect()
}
