//! YAML's merge key: `<<: *defaults` adds another mapping's fields, except those that the mapping already has.

use super::keys::report;
use crate::diagnostic::{Diagnostic, TextSpan};
use crate::yaml::{YamlEntry, YamlNode, YamlValue, yaml_error};
use std::collections::BTreeSet;

/// The fields that a merge key's value provides: those of a mapping, or of a list of mappings.
pub(super) fn fields(value: YamlNode, key: TextSpan, out: &mut Vec<Diagnostic>) -> Vec<YamlEntry> {
    let sources = match value.value {
        YamlValue::Sequence(items) => items,
        YamlValue::Mapping(_) | YamlValue::Scalar { .. } => vec![value],
    };
    let mut merged = Vec::new();
    for source in sources {
        let YamlValue::Mapping(entries) = source.value else {
            let message = "`<<` merges mappings, but this value is not a mapping";
            let fix = "write `<<: *name` or `<<: [*first, *second]`, with anchors of mappings";
            report(out, yaml_error("yaml-merge-key", key, message, fix));
            break;
        };
        merged.extend(entries);
    }
    merged
}

/// A mapping's own fields, followed by the merged fields. If several have the same name, the first wins.
pub(super) fn join(mut own: Vec<YamlEntry>, merged: Vec<YamlEntry>) -> Vec<YamlEntry> {
    if !merged.is_empty() {
        let mut seen: BTreeSet<String> = own.iter().map(|entry| entry.key.clone()).collect();
        own.extend(merged.into_iter().filter(|it| seen.insert(it.key.clone())));
    }
    own
}
