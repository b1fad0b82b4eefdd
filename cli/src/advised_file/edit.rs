//! Applies one JSON Patch operation to the text of a YAML file. All other bytes stay unchanged.
//!
//! The patch refers to a manifest with all its defaults, so fields on its path may be missing from the text.

use quorate_manifest::document::resolve_aliases;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::yaml::{YamlEntry, YamlNode, YamlValue, document_text, inline_text, parse};
use quorate_planning::advice::PatchOperation;
use serde_json::{Value, json};
use std::ops::Range;

/// A byte range of the text and its replacement.
type Splice = (Range<usize>, String);

/// Applies the operation to the manifest or, with `line`, to the object that starts at that line. Returns `None` if the
/// text has no such document, or nothing at the path that can be changed.
pub(super) fn apply_to_text(
    text: &str,
    line: Option<usize>,
    operation: &PatchOperation,
) -> Option<String> {
    let documents = parse(text.as_bytes()).documents;
    let is_target = |root: &&YamlNode| match line {
        Some(line) => root.head().line == line,
        None => root.get("kind").and_then(YamlNode::text) == Some("Cluster"),
    };
    let mut root = documents.iter().find(is_target)?.clone();
    if line.is_none() {
        resolve_aliases::<Manifest>(&mut root);
    }
    let (path, value) = match operation {
        PatchOperation::Add { path, value } | PatchOperation::Replace { path, value } => {
            (path, Some(value))
        }
        PatchOperation::Remove { path } => (path, None),
    };
    let steps: Vec<&str> = path.split('/').skip(1).collect();
    let (range, mut replacement) = match value {
        Some(value) => set(text, &root, &steps, value)?,
        None => remove(text, &root, &steps)?,
    };
    if text.contains("\r\n") {
        replacement = replacement.replace('\n', "\r\n");
    }
    Some(
        [
            text.get(..range.start)?,
            &replacement,
            text.get(range.end..)?,
        ]
        .concat(),
    )
}

fn child<'a>(node: &'a YamlNode, step: &str) -> Option<&'a YamlNode> {
    match &node.value {
        YamlValue::Sequence(items) => items.get(step.parse::<usize>().ok()?),
        YamlValue::Mapping(_) | YamlValue::Scalar { .. } => {
            let entry = own_fields(node).iter().find(|entry| entry.key == step)?;
            Some(&entry.value)
        }
    }
}

/// Returns the fields that are written in the mapping itself, without those that a merge key adds after them.
fn own_fields(node: &YamlNode) -> &[YamlEntry] {
    let YamlValue::Mapping(entries) = &node.value else {
        return &[];
    };
    let is_own = |entry: &&YamlEntry| entry.key_span.start >= node.span.start;
    &entries[..entries.iter().take_while(is_own).count()]
}

/// Returns the splice that sets `value` at the path `steps` below `node`. Missing fields on the path are created.
fn set(text: &str, node: &YamlNode, steps: &[&str], value: &Value) -> Option<Splice> {
    if let Some(child) = steps.first().and_then(|step| child(node, step)) {
        return set(text, child, &steps[1..], value);
    }
    let nested = |steps: &[&str]| {
        steps
            .iter()
            .rev()
            .fold(value.clone(), |inner, step| match *step {
                "-" => json!([inner]),
                field => json!({field: inner}),
            })
    };
    match (&node.value, steps) {
        (YamlValue::Sequence(items), ["-"]) if !items.is_empty() => {
            Some(append_item(text, node, items, value))
        }
        (YamlValue::Mapping(_), [field, rest @ ..]) if !own_fields(node).is_empty() => Some(
            append_field(text, node, own_fields(node), field, nested(rest)),
        ),
        _ => {
            let is_missing = node.span.start == node.span.end;
            let space = if is_missing { " " } else { "" };
            Some((
                node.span.start..value_end(text, node),
                format!("{space}{}", inline_text(&nested(steps))),
            ))
        }
    }
}

fn append_item(text: &str, list: &YamlNode, items: &[YamlNode], value: &Value) -> Splice {
    let last = &items[items.len() - 1];
    if is_flow_style(text, list) {
        return (
            last.span.end..last.span.end,
            format!(", {}", inline_text(value)),
        );
    }
    let before = &text[..last.span.start];
    let dash = before.rfind('-').unwrap_or(0);
    let item = match value {
        Value::Object(fields) if !is_flow_style(text, last) => document_text(fields)
            .replace("\n\n", "\n")
            .trim_end()
            .replace('\n', "\n  "),
        _ => inline_text(value),
    };
    lines_after(
        text,
        last,
        dash - line_start(text, dash),
        &format!("- {item}"),
    )
}

fn append_field(
    text: &str,
    node: &YamlNode,
    entries: &[YamlEntry],
    name: &str,
    value: Value,
) -> Splice {
    let last = &entries[entries.len() - 1];
    if is_flow_style(text, node) {
        let at = last.value.span.end;
        return (at..at, format!(", {name}: {}", inline_text(&value)));
    }
    let field = document_text(&[(name.to_owned(), value)].into_iter().collect());
    lines_after(
        text,
        &last.value,
        last.key_span.column - 1,
        field.trim_end(),
    )
}

/// Inserts lines after the node's last line, including its trailing comment.
fn lines_after(text: &str, node: &YamlNode, indent: usize, lines: &str) -> Splice {
    let at = line_end(text, value_end(text, node));
    let lines = lines.lines().map(|line| format!("\n{:indent$}{line}", ""));
    (at..at, lines.collect())
}

/// Removes a list item that is not the only one, or a mapping's field that is not the first.
fn remove(text: &str, root: &YamlNode, steps: &[&str]) -> Option<Splice> {
    let (last, parents) = steps.split_last()?;
    let parent = parents
        .iter()
        .try_fold(root, |node, step| child(node, step))?;
    if let YamlValue::Mapping(_) = &parent.value {
        let entries = own_fields(parent);
        let at = entries.iter().position(|it| it.key == *last)?;
        let (previous, field) = (&entries[at.checked_sub(1)?], &entries[at]);
        let range = if is_flow_style(text, parent) {
            previous.value.span.end..field.value.span.end
        } else {
            text[..field.key_span.start].trim_end().len()
                ..line_end(text, value_end(text, &field.value))
        };
        return Some((range, String::new()));
    }
    let YamlValue::Sequence(items) = &parent.value else {
        return None;
    };
    let at = last
        .parse::<usize>()
        .ok()
        .filter(|at| *at < items.len() && items.len() > 1)?;
    let item = &items[at];
    let range = match (is_flow_style(text, parent), items.get(at + 1)) {
        (true, Some(next)) => item.span.start..next.span.start,
        (true, None) => items[at - 1].span.end..item.span.end,
        (false, _) => {
            let dash = text[..item.span.start].rfind('-')?;
            let rest = &text[line_end(text, value_end(text, item))..];
            line_start(text, dash)..text.len() - rest.split_once('\n').map_or(0, |(_, it)| it.len())
        }
    };
    Some((range, String::new()))
}

/// Whether a list or a mapping is written in flow style (in brackets or braces).
fn is_flow_style(text: &str, node: &YamlNode) -> bool {
    text[node.span.start..].starts_with(['{', '['])
}

/// Returns the end offset of a node's last value, excluding any trailing comment or line break.
fn value_end(text: &str, node: &YamlNode) -> usize {
    let last = match &node.value {
        YamlValue::Sequence(items) => items.last(),
        YamlValue::Mapping(_) => own_fields(node).last().map(|entry| &entry.value),
        YamlValue::Scalar { .. } => None,
    };
    match last.filter(|_| !is_flow_style(text, node)) {
        Some(last) => value_end(text, last),
        None => text[..node.span.end].trim_end().len().max(node.span.start),
    }
}

fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |it| it + 1)
}

fn line_end(text: &str, at: usize) -> usize {
    text[at..]
        .find(['\r', '\n'])
        .map_or(text.len(), |it| at + it)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(text: &str, path: &str, value: Option<Value>) -> String {
        let path = path.to_owned();
        let operation = match value {
            Some(value) => PatchOperation::Add { path, value },
            None => PatchOperation::Remove { path },
        };
        let changed =
            apply_to_text(&format!("kind: Cluster\n{text}"), None, &operation).expect("it applies");
        changed["kind: Cluster\n".len()..].to_owned()
    }

    #[test]
    fn value_is_set_in_the_surrounding_style() {
        let fields = json!({"c": 1, "d": "é"});
        for (text, path, value, expected) in [
            ("a: 1 # one\n", "/a", json!(2), "a: 2 # one\n"),
            ("a: { é: 1 }\n", "/a/c", json!(2), "a: { é: 1, c: 2 }\n"),
            (
                "a:\n  b: 1 # one\n# z\nz: 0",
                "/a/c",
                json!(2),
                "a:\n  b: 1 # one\n  c: 2\n# z\nz: 0",
            ),
            ("a: [x] # one\n", "/a/-", json!("y2"), "a: [x, y2] # one\n"),
            ("a: []\n", "/a/-", json!(1), "a: [1]\n"),
            ("a: 1", "/b/-", json!({"c": 1}), "a: 1\nb:\n  - { c: 1 }"),
            (
                "a:\n- b: 1\n",
                "/a/-",
                fields.clone(),
                "a:\n- b: 1\n- c: 1\n  d: é\n",
            ),
            (
                "a:\n  - { b: 1 }\n",
                "/a/-",
                fields,
                "a:\n  - { b: 1 }\n  - { c: 1, d: é }\n",
            ),
        ] {
            let expected = expected.replace("d: é", &format!("d: {}", inline_text(&json!("é"))));
            assert_eq!(after(text, path, Some(value)), expected);
        }
    }

    #[test]
    fn item_is_removed_with_its_lines_or_its_comma() {
        let block = "a:\n  - b: 1 # one\n    c: 2\n  # two\n  - b: 2\n";
        assert_eq!(after(block, "/a/0", None), "a:\n  # two\n  - b: 2\n");
        assert_eq!(after("a: [1, 2, 3]", "/a/1", None), "a: [1, 3]");
        assert_eq!(after("a: [1, 2, 3]", "/a/2", None), "a: [1, 2]");
    }
}
