//! The fields of a line: separators and quotes, also as spreadsheets write them.

use super::COLUMNS;

/// The fields of a line, without what spreadsheets add: quotes, and empty columns at the end.
pub(super) fn fields(line: &str, separator: char) -> Vec<String> {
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

/// The first field, and what follows its separator. Inside quotes a separator is text.
fn first_field(line: &str, separator: char) -> (&str, Option<&str>) {
    let has_quotes = line.trim_start().starts_with('"');
    let mut inside = false;
    let end = line.find(|c: char| {
        inside ^= has_quotes && c == '"';
        c == separator && !inside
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

/// A field in quotes, if it needs them. Each row is one line.
pub(super) fn quoted(field: &str) -> String {
    let field = field.replace(['\n', '\r'], " ");
    if field.contains([',', '"']) {
        format!("\"{}\"", field.replace('"', "\"\""))
    } else {
        field
    }
}
