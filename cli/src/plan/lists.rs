//! Human-readable lists: identical texts are printed once, and omitted items are counted.

use quorate_manifest::text::plain;
use quorate_pages::terminal::{Width, wrapped};
use quorate_reconcile::plan::BlockedResource;
use std::collections::BTreeMap;

/// The maximum number of names that are listed before a shared reason.
const NAMES_SHOWN: usize = 4;

/// Groups the values by key. Keys keep the order of their first appearance.
pub(super) fn grouped<K: Ord + Clone, V>(
    pairs: impl IntoIterator<Item = (K, V)>,
) -> Vec<(K, Vec<V>)> {
    let mut positions: BTreeMap<K, usize> = BTreeMap::new();
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        let position = *positions.entry(key.clone()).or_insert(groups.len());
        if position == groups.len() {
            groups.push((key, Vec::new()));
        }
        groups[position].1.push(value);
    }
    groups
}

/// Lists at most `limit` names and counts the rest, as in `a, b and 3 more`.
pub(crate) fn first_names(names: &[String], limit: usize) -> String {
    match names.len().saturating_sub(limit) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..limit].join(", ")),
    }
}

/// Lines of the form `names: reason`, from pairs of a reason and a name. With `full`, each name has its own line.
pub(crate) fn by_reason(pairs: Vec<(String, String)>, full: bool) -> Vec<String> {
    if full {
        let line = |(reason, name): (String, String)| format!("{name}: {reason}");
        return pairs.into_iter().map(line).collect();
    }
    grouped(pairs)
        .into_iter()
        .map(|(reason, names)| format!("{}: {reason}", first_names(&names, NAMES_SHOWN)))
        .collect()
}

/// Like [`by_reason`], for the resources that a plan does not change.
pub(crate) fn unchanged_lines(resources: &[BlockedResource], full: bool) -> Vec<String> {
    let pair = |it: &BlockedResource| (it.reason.clone(), it.resource.to_string());
    by_reason(resources.iter().map(pair).collect(), full)
}

/// Renders a list item with a hanging indent and a trailing newline.
pub(crate) fn item(text: &str, indent: usize, width: Width) -> String {
    let columns = width.columns().unwrap_or(usize::MAX);
    let lines = wrapped(&plain(text), columns.saturating_sub(indent + 2));
    let margin = " ".repeat(indent);
    let separator = format!("\n{margin}  ");
    format!("{margin}{}\n", lines.join(&separator))
}
