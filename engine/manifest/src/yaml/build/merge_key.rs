//! YAML's merge key: `<<: *defaults` gives a mapping the fields of another one that it does not have itself.

use super::keys::report;
use crate::diagnostic::{Diagnostic, TextSpan};
use crate::yaml::{YamlEntry, YamlNode, YamlValue, mistake};
use std::collections::BTreeSet;

/// The fields that the value of a merge key stands for: those of a mapping, or of a list of them.
pub(super) fn fields(value: YamlNode, key: TextSpan, out: &mut Vec<Diagnostic>) -> Vec<YamlEntry> {
    let sources = match value.value {
        YamlValue::Sequence(items) => items,
        YamlValue::Mapping(_) | YamlValue::Scalar { .. } => vec![value],
    };
    let mut all = Vec::new();
    for source in sources {
        let YamlValue::Mapping(entries) = source.value else {
            let message = "`<<` merges mappings, but this value is not a mapping";
            let fix = "write `<<: *name` or `<<: [*first, *second]`, with anchors of mappings";
            report(out, mistake("yaml-merge-key", key, message, fix));
            break;
        };
        all.extend(entries);
    }
    all
}

/// A mapping's own fields, and behind them the merged ones. Of several with one name the first counts.
pub(super) fn joined(mut own: Vec<YamlEntry>, merged: Vec<YamlEntry>) -> Vec<YamlEntry> {
    if !merged.is_empty() {
        let mut seen: BTreeSet<String> = own.iter().map(|entry| entry.key.clone()).collect();
        own.extend(merged.into_iter().filter(|it| seen.insert(it.key.clone())));
    }
    own
}
