//! Splits a CSV line into fields and quotes fields, including the variants that spreadsheets write.

use super::COLUMNS;

/// Splits a line into fields, and strips the quotes and empty trailing columns that spreadsheets add.
pub(super) fn split_fields(line: &str, separator: char) -> Vec<String> {
    let mut fields = Vec::new();
    let mut rest = Some(line);
    while let Some(line) = rest {
        let (field, after) = first_field(line, separator);
        fields.push(unquoted(field));
        rest = after;
    }
    let columns = COLUMNS.split(',').count();
    while fields.len() > columns && fields.last().is_some_and(|last| last.is_empty()) {
        fields.pop();
    }
    fields
}

/// Returns the first field and the text after its separator. A separator inside quotes is part of the field.
fn first_field(line: &str, separator: char) -> (&str, Option<&str>) {
    let has_quotes = line.trim_start().starts_with('"');
    let mut in_quotes = false;
    let end = line.find(|c: char| {
        in_quotes ^= has_quotes && c == '"';
        c == separator && !in_quotes
    });
    match end {
        Some(end) => (&line[..end], Some(&line[end + separator.len_utf8()..])),
        None => (line, None),
    }
}

fn unquoted(field: &str) -> String {
    let field = field.trim();
    let inside = field.strip_prefix('"');
    let inside = inside.and_then(|rest| rest.strip_suffix('"'));
    inside.map_or_else(
        || field.to_owned(),
        |text| text.trim().replace("\"\"", "\""),
    )
}

/// Quotes a field if necessary. Line breaks become spaces, because each row must be one line.
pub(super) fn quoted(field: &str) -> String {
    let field = field.replace(['\n', '\r'], " ");
    if field.contains([',', '"']) {
        format!("\"{}\"", field.replace('"', "\"\""))
    } else {
        field
    }
}
