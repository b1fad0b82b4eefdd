//! Descriptions of fields and findings for a terminal.

use super::field::Field;
use super::findings::FindingMeaning;
use quorate_pages::terminal::wrapped;

pub(super) fn render_finding(finding: &FindingMeaning, columns: usize) -> String {
    let meaning = paragraph(finding.meaning, 2, columns);
    let (code, topic) = (finding.code, finding.topic);
    format!("FINDING: {code}\nTOPIC:   {topic}\n\nDESCRIPTION:\n{meaning}")
}

/// Renders a field with its values and its child fields, or with all descendants if `recursive` is set.
pub(super) fn render_field(path: &str, field: &Field, recursive: bool, columns: usize) -> String {
    let mut text = format!("FIELD: {path} {}\n\nDESCRIPTION:\n", summary(field));
    text += &paragraph(&field.description, 2, columns);
    if !field.values.is_empty() {
        text += "\nVALUES:\n";
        for value in &field.values {
            text += &format!("  {}\n", value.word);
            text += &paragraph(&value.description, 6, columns);
        }
    }
    if field.fields.is_empty() {
        return text;
    }
    text += if field.is_choice {
        "\nFIELDS, exactly one of:\n"
    } else {
        "\nFIELDS:\n"
    };
    if recursive {
        return text + &tree(&field.fields, 2);
    }
    let entries = field.fields.iter().map(|child| entry(child, columns));
    text + &entries.collect::<Vec<_>>().join("\n")
}

fn entry(field: &Field, columns: usize) -> String {
    let mut text = format!("  {} {}\n", field.name, summary(field));
    text += &paragraph(&field.description, 6, columns);
    if !field.values.is_empty() {
        let words: Vec<&str> = field.values.iter().map(|it| it.word.as_str()).collect();
        text += &paragraph(&format!("Values: {}", words.join(", ")), 6, columns);
    }
    text
}

fn tree(fields: &[Field], indent: usize) -> String {
    let lines = fields.iter().map(|field| {
        let children = tree(&field.fields, indent + 2);
        format!(
            "{:indent$}{} {}\n{children}",
            "",
            field.name,
            summary(field)
        )
    });
    lines.collect()
}

/// Returns a field's type and default, such as `<Duration, like 60s> default: 25s`.
fn summary(field: &Field) -> String {
    let mut text = match &field.example {
        Some(example) => format!("<{}, like {example}>", field.kind),
        None => format!("<{}>", field.kind),
    };
    if field.required {
        text += " required";
    }
    if let Some(default) = &field.default {
        text += &format!(" default: {default}");
    }
    text
}

fn paragraph(text: &str, indent: usize, columns: usize) -> String {
    let lines = wrapped(text, columns.saturating_sub(indent));
    let lines = lines.iter().filter(|line| !line.is_empty());
    lines
        .map(|line| format!("{:indent$}{line}\n", ""))
        .collect()
}
