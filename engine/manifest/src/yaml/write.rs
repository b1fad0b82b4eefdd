//! Writes values as YAML, for files that people edit.

use super::scalar::in_yaml_1_1;
use super::{YamlScalar, YamlStyle};
use serde_json::{Map, Value};
use std::fmt::Write as _;

/// An object that needs more columns than this is written with one field per line.
const MAX_COLUMNS: usize = 100;

/// Formats a document as people write manifests and scenarios: lists and large objects as blocks, and small values on
/// one line. Ends with a line break.
#[must_use]
pub fn document_text(document: &Map<String, Value>) -> String {
    let mut out = String::new();
    for (at, (name, value)) in document.iter().enumerate() {
        if at > 0 && is_block(value) {
            out.push('\n');
        }
        write_field(&mut out, name, value, 0);
    }
    out
}

/// Writes a field whose name starts at `column`.
fn write_field(out: &mut String, name: &str, value: &Value, column: usize) {
    let _ = write!(out, "{}:", scalar_text(name));
    match value {
        Value::Array(items) if is_block(value) => {
            out.push('\n');
            for item in items {
                let _ = write!(out, "{:1$}- ", "", column + 2);
                write_item(out, item, column + 4);
            }
        }
        Value::Object(fields) if is_block(value) => {
            out.push('\n');
            let _ = write!(out, "{:1$}", "", column + 2);
            write_fields(out, fields, column + 2);
        }
        Value::String(text) if is_literal(text) => {
            out.push_str(" |\n");
            for line in text.lines() {
                let indent = if line.is_empty() { 0 } else { column + 2 };
                let _ = writeln!(out, "{:indent$}{line}", "");
            }
        }
        _ => {
            let _ = writeln!(out, " {}", inline_text(value));
        }
    }
}

fn write_item(out: &mut String, value: &Value, column: usize) {
    match value {
        Value::Object(fields) if is_block(value) => write_fields(out, fields, column),
        _ => {
            let _ = writeln!(out, "{}", inline_text(value));
        }
    }
}

/// Writes one field per line. The first field continues the current line.
fn write_fields(out: &mut String, fields: &Map<String, Value>, column: usize) {
    for (at, (name, value)) in fields.iter().enumerate() {
        if at > 0 {
            let _ = write!(out, "{:column$}", "");
        }
        write_field(out, name, value, column);
    }
}

/// Whether a value spans several lines: a list of objects, or an object that contains such a list or is long. The
/// faults of a scenario, which have the field `do`, are easier to read on one line.
fn is_block(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(Value::is_object),
        Value::Object(fields) if fields.is_empty() || fields.contains_key("do") => false,
        Value::Object(fields) => {
            fields.values().any(is_block) || inline_text(value).len() > MAX_COLUMNS
        }
        Value::String(text) => is_literal(text),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Whether a text can be written unchanged as a literal block scalar.
fn is_literal(text: &str) -> bool {
    let is_printable = |c: char| c == '\n' || !c.is_control();
    let starts_ok = !text.starts_with([' ', '\n']);
    starts_ok && text.ends_with('\n') && !text.ends_with("\n\n") && text.chars().all(is_printable)
}

/// Formats a value on one line, in flow style.
#[must_use]
pub fn inline_text(value: &Value) -> String {
    match value {
        Value::Object(fields) if fields.is_empty() => "{}".to_owned(),
        Value::Object(fields) => {
            let fields = fields.iter();
            let fields = fields
                .map(|(name, value)| format!("{}: {}", scalar_text(name), inline_text(value)));
            format!("{{ {} }}", fields.collect::<Vec<_>>().join(", "))
        }
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(inline_text).collect();
            format!("[{}]", items.join(", "))
        }
        Value::String(text) if in_yaml_1_1(text).is_none() => scalar_text(text),
        // JSON's strings, numbers and Booleans mean the same in every version of YAML.
        other => other.to_string(),
    }
}

/// Formats a string as a scalar. It is quoted only if it would otherwise have another meaning, in block style or in
/// flow style.
#[must_use]
pub fn scalar_text(text: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || " ./_%+-~".contains(c);
    let starts_ok = text.starts_with(|c: char| c.is_ascii_alphanumeric() || "./".contains(c));
    let is_plain = starts_ok
        && !text.ends_with(' ')
        && text.chars().all(is_safe)
        && matches!(YamlScalar::of(text, YamlStyle::Plain), YamlScalar::Text(_));
    if is_plain {
        text.to_owned()
    } else {
        // JSON strings are valid YAML strings.
        serde_json::Value::from(text).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::{YamlNode, decode, parse};
    use serde_json::json;

    const WRITTEN: &str = r#"kind: Cluster
metadata: { name: shop, labels: {} }

spec:
  kubernetes: { version: 1.35.2 }
  pools:
    - { name: a, count: 1, roles: [worker] }
    - name: b
      disks:
        - { size: 1Gi }
  files:
    a.yaml: |
      kind: A

      b: [1]
    b: " odd\n"

phases:
  - for: 1m
    faults:
      - { do: x, between: [{ name: a/1 }, {}] }
none: []
"#;

    #[test]
    fn document_is_written_as_people_write_and_reads_the_same() {
        let document = json!({
            "kind": "Cluster",
            "metadata": {"name": "shop", "labels": {}},
            "spec": {
                "kubernetes": {"version": "1.35.2"},
                "pools": [
                    {"name": "a", "count": 1, "roles": ["worker"]},
                    {"name": "b", "disks": [{"size": "1Gi"}]},
                ],
                "files": {"a.yaml": "kind: A\n\nb: [1]\n", "b": " odd\n"},
            },
            "phases": [{"for": "1m", "faults": [{"do": "x", "between": [{"name": "a/1"}, {}]}]}],
            "none": [],
        });
        let text = document_text(document.as_object().unwrap());
        assert_eq!(text, WRITTEN);
        let parsed = parse(text.as_bytes());
        assert!(parsed.diagnostics.is_empty(), "{:#?}", parsed.diagnostics);
        assert_eq!(decode::<Value>(&parsed.documents[0]).unwrap(), document);
    }

    #[test]
    fn scalar_text_is_read_as_the_same_text() {
        let plain = ["web users", "../shop.yaml", "1.35.3", "5/s", "99%", "fsn1"];
        let quoted = [
            "", "1.35", "0x1f", "true", "~", "- a", "a: b", "a, b", "it's", "a #b", " a", "a ",
            "ü\n\"", "{a}", "~/key",
        ];
        for text in plain.into_iter().chain(quoted) {
            let written = scalar_text(text);
            assert_eq!(written == text, plain.contains(&text), "{written}");
            for document in [
                format!("a: {written}"),
                format!("{{ a: {written}, b: [c] }}"),
            ] {
                let parsed = parse(document.as_bytes());
                assert!(parsed.diagnostics.is_empty(), "{document}");
                let read = parsed.documents[0].get("a").and_then(YamlNode::text);
                assert_eq!(read, Some(text), "{document}");
            }
        }
    }
}
