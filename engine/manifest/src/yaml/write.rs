//! Writes values as YAML, for files that a person changes.

use super::scalar::in_yaml_1_1;
use super::{YamlScalar, YamlStyle};
use serde_json::{Map, Value};
use std::fmt::Write as _;

/// Fields that need more columns than this stand below each other.
const MOST_COLUMNS: usize = 100;

/// A document in the form in which people write manifests and scenarios: lists and large objects as blocks,
/// everything small in one line. Ends with a line break.
#[must_use]
pub fn document_text(document: &Map<String, Value>) -> String {
    let mut out = String::new();
    for (at, (name, value)) in document.iter().enumerate() {
        if at > 0 && is_block(value) {
            out.push('\n');
        }
        field(&mut out, name, value, 0);
    }
    out
}

/// A field whose name begins in this column.
fn field(out: &mut String, name: &str, value: &Value, column: usize) {
    let _ = write!(out, "{}:", scalar_text(name));
    match value {
        Value::Array(items) if is_block(value) => {
            out.push('\n');
            for item in items {
                let _ = write!(out, "{:1$}- ", "", column + 2);
                block_or_line(out, item, column + 4);
            }
        }
        Value::Object(fields) if is_block(value) => {
            out.push('\n');
            let _ = write!(out, "{:1$}", "", column + 2);
            fields_below(out, fields, column + 2);
        }
        Value::String(text) if is_literal(text) => {
            out.push_str(" |\n");
            for line in text.lines() {
                let indent = if line.is_empty() { 0 } else { column + 2 };
                let _ = writeln!(out, "{:indent$}{line}", "");
            }
        }
        _ => {
            let _ = writeln!(out, " {}", in_line(value));
        }
    }
}

fn block_or_line(out: &mut String, value: &Value, column: usize) {
    match value {
        Value::Object(fields) if is_block(value) => fields_below(out, fields, column),
        _ => {
            let _ = writeln!(out, "{}", in_line(value));
        }
    }
}

/// Fields below each other; the first one begins at the end of what is written.
fn fields_below(out: &mut String, fields: &Map<String, Value>, column: usize) {
    for (at, (name, value)) in fields.iter().enumerate() {
        if at > 0 {
            let _ = write!(out, "{:column$}", "");
        }
        field(out, name, value, column);
    }
}

/// Whether a value stands in several lines: a list of objects, and an object that has one or is long.
/// Faults, which say what to `do`, are read best in one line.
fn is_block(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(Value::is_object),
        Value::Object(fields) if fields.is_empty() || fields.contains_key("do") => false,
        Value::Object(fields) => {
            fields.values().any(is_block) || in_line(value).len() > MOST_COLUMNS
        }
        Value::String(text) => is_literal(text),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Whether a text has lines that a block can show as they are.
fn is_literal(text: &str) -> bool {
    let is_shown = |c: char| c == '\n' || !c.is_control();
    let begins = !text.starts_with([' ', '\n']);
    begins && text.ends_with('\n') && !text.ends_with("\n\n") && text.chars().all(is_shown)
}

/// A value in one line.
#[must_use]
pub fn in_line(value: &Value) -> String {
    match value {
        Value::Object(fields) if fields.is_empty() => "{}".to_owned(),
        Value::Object(fields) => {
            let fields = fields.iter();
            let fields =
                fields.map(|(name, value)| format!("{}: {}", scalar_text(name), in_line(value)));
            format!("{{ {} }}", fields.collect::<Vec<_>>().join(", "))
        }
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(in_line).collect();
            format!("[{}]", items.join(", "))
        }
        Value::String(text) if in_yaml_1_1(text).is_none() => scalar_text(text),
        // JSON's strings, numbers and Booleans mean the same in every version of YAML.
        other => other.to_string(),
    }
}

/// A text as a scalar: in quotes only where it would mean something else without them, also within a
/// list or fields in one line.
#[must_use]
pub fn scalar_text(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || " ./_%+-~".contains(c);
    let begins = text.starts_with(|c: char| c.is_ascii_alphanumeric() || "./".contains(c));
    let is_plain = begins
        && !text.ends_with(' ')
        && text.chars().all(plain)
        && matches!(YamlScalar::of(text, YamlStyle::Plain), YamlScalar::Text(_));
    if is_plain {
        text.to_owned()
    } else {
        // The texts of JSON are texts of YAML.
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
