//! Renders fields as Markdown: a section with a table for each object, and for each long list of values.

use super::{row, table_head};
use crate::explain::field::Field;

/// A field with more values than this gets its own section.
const MAX_VALUES_IN_CELL: usize = 4;

/// Renders the sections for the field at `path` and for all its descendants.
pub(super) fn sections(path: &str, top: &Field) -> String {
    let all = top.tree(path);
    // An object that occurs at several paths is described at its first occurrence.
    let section_of = |field: &Field| {
        let has_section = !field.fields.is_empty() || field.values.len() > MAX_VALUES_IN_CELL;
        let is_same = |other: &Field| other.fields == field.fields && other.values == field.values;
        let first = all.iter().find(|(_, other)| has_section && is_same(other));
        first.map(|(path, _)| path.as_str())
    };
    let mut text = String::new();
    for (path, field) in &all {
        if section_of(field) != Some(path.as_str()) {
            continue;
        }
        text += &format!("\n## `{path}`\n\n{}\n", field.description);
        if field.is_choice {
            text += "Set exactly one of these fields.\n";
        }
        if !field.values.is_empty() {
            text += &table_head(&["Value", "Description"]);
        }
        for value in &field.values {
            text += &row(&[&format!("`{}`", value.word), &value.description]);
        }
        if !field.fields.is_empty() {
            text += &table_head(&["Field", "Type", "Default", "Description"]);
        }
        for child in &field.fields {
            text += &field_row(child, section_of(child));
        }
    }
    text
}

fn field_row(field: &Field, section: Option<&str>) -> String {
    let mut kind = field.kind.clone();
    let mut meaning = field.description.clone();
    match section {
        Some(path) => kind = format!("[{kind}](#{})", path.replace('.', "").to_lowercase()),
        None => {
            for value in &field.values {
                meaning += &format!("\n`{}`: {}", value.word, value.description);
            }
        }
    }
    if let Some(example) = &field.example {
        kind += &format!(", like `{example}`");
    }
    let default = match &field.default {
        Some(default) => format!("`{default}`"),
        None if field.required => "required".to_owned(),
        None => String::new(),
    };
    row(&[&format!("`{}`", field.name), &kind, &default, &meaning])
}
